package api

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest/apitest"
	"sluice/internal/memory"
	"sluice/protocol/logrecord"
)

func TestCreateTopics_RefusesOnlyWhatTheMemoryCannotHold(t *testing.T) {
	h := adminHandlers(t, nil)
	h.Memory = memory.NewAccountant(0)
	h.Memory.Pool(memory.Partitions).SetLimit(10 * memory.ReplicaBytes)
	c := apitest.ServeOn(t, h, "PLAINTEXT")()
	create := func(name string, partitions int32, want int16) {
		t.Helper()
		request := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 60_000, Topics: []kmsg.CreateTopicsRequestTopic{
			{Topic: name, NumPartitions: partitions, ReplicationFactor: 1},
		}}
		for _, request.ValidateOnly = range []bool{true, false} {
			if got := apitest.Ask[*kmsg.CreateTopicsResponse](c, request).Topics[0]; got.ErrorCode != want {
				t.Errorf("%s with %d partitions, dry run %t: error %d, want %d", name, partitions, request.ValidateOnly, got.ErrorCode, want)
			}
		}
	}
	create("a", 6, 0)
	create("b", 5, kerr.PolicyViolation.Code)
	create("b", 4, 0)
	h.Memory.Pool(memory.Partitions).SetLimit(1)
	create("a", 6, kerr.TopicAlreadyExists.Code)
	more := &kmsg.CreatePartitionsRequest{Version: 3, TimeoutMillis: 60_000, Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: "a", Count: 7}}}
	for _, more.ValidateOnly = range []bool{true, false} {
		if got := apitest.Ask[*kmsg.CreatePartitionsResponse](c, more).Topics[0]; got.ErrorCode != kerr.PolicyViolation.Code {
			t.Errorf("another partition, dry run %t: error %d", more.ValidateOnly, got.ErrorCode)
		}
	}
}

func TestAddedReplicas_AreThisNodesOfUsersTopics(t *testing.T) {
	h := adminHandlers(t, nil)
	own, other := &logrecord.PartitionRecord{Replicas: []int32{99, int32(h.NodeID)}}, &logrecord.PartitionRecord{Replicas: []int32{99}}
	records := []logrecord.ClusterRecord{&logrecord.TopicRecord{Name: "__consumer_offsets"}, own, &logrecord.TopicRecord{Name: "t"}, own, other}
	if got := h.addedReplicas(records); got != 1 {
		t.Errorf("got %d", got)
	}
}
