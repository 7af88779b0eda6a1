package logread_test

import (
	"cmp"
	"errors"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logread"
	"sluice/protocol/record"
)

func TestLookups_Request(t *testing.T) {
	type partitions = []kmsg.ListOffsetsRequestTopicPartition
	asked := func(partition int32, timestamp int64, leaderEpoch int32) kmsg.ListOffsetsRequestTopicPartition {
		return kmsg.ListOffsetsRequestTopicPartition{Partition: partition, Timestamp: timestamp, CurrentLeaderEpoch: leaderEpoch, MaxNumOffsets: 1}
	}
	timeoutMs := kmsg.NewListOffsetsRequest().TimeoutMillis
	for name, c := range map[string]struct {
		lookups logread.Lookups
		want    kmsg.ListOffsetsRequest
	}{
		"no lookups": {nil, kmsg.ListOffsetsRequest{ReplicaID: -1, TimeoutMillis: timeoutMs}},
		"the defaults are a consumer's, and check no epoch": {
			logread.Lookups{{Topic: "a", Partition: 2, Timestamp: logread.Latest}},
			kmsg.ListOffsetsRequest{
				ReplicaID: -1, TimeoutMillis: timeoutMs,
				Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "a", Partitions: partitions{asked(2, -1, -1)}}},
			},
		},
		"the first lookup configures the request, and a topic is named once": {
			logread.Lookups{
				{Topic: "a", Timestamp: logread.Earliest, LeaderEpoch: new(record.LeaderEpoch(0)), Committed: true, AnyReplica: true, Version: 5},
				{Topic: "a", Partition: 1, Timestamp: logread.EarliestLocal},
				{Topic: "b", Timestamp: 1000, LeaderEpoch: new(record.LeaderEpoch(3))},
			},
			kmsg.ListOffsetsRequest{
				ReplicaID: -2, TimeoutMillis: timeoutMs, IsolationLevel: 1, Version: 5,
				Topics: []kmsg.ListOffsetsRequestTopic{
					{Topic: "a", Partitions: partitions{asked(0, -2, 0), asked(1, -4, -1)}},
					{Topic: "b", Partitions: partitions{asked(0, 1000, 3)}},
				},
			},
		},
	} {
		if diff := diffRequests(&c.want, c.lookups.Request()); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func listResponse(topic string, partitions ...kmsg.ListOffsetsResponseTopicPartition) *kmsg.ListOffsetsResponse {
	return &kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: topic, Partitions: partitions}}}
}

var (
	atTen     = kmsg.ListOffsetsResponseTopicPartition{Partition: 1, Offset: 10}
	notLeader = kmsg.ListOffsetsResponseTopicPartition{Partition: 2, Offset: -1, ErrorCode: kerr.NotLeaderForPartition.Code}
)

func TestLookup_SendAndOffset(t *testing.T) {
	for name, c := range map[string]struct {
		response        kmsg.Response
		offset          int64
		send, partition error
	}{
		"an offset":            {response: listResponse("a", atTen), offset: 10},
		"a partition's error":  {response: listResponse("a", notLeader), offset: -1, partition: kerr.NotLeaderForPartition},
		"no partition":         {response: listResponse("a"), send: logread.ErrOmitted},
		"a partition too many": {response: listResponse("a", atTen, atTen), send: logread.ErrOmitted},
		"no response":          {send: errConnection},
	} {
		found, err := logread.Lookup{}.Send(t.Context(), responding(c.response))
		if !errors.Is(err, c.send) || found.Err != c.partition || found.Offset != c.offset {
			t.Errorf("%s: Send returns %+v, %v", name, found, err)
		}
		offset, err := logread.Lookup{}.Offset(t.Context(), responding(c.response))
		if !errors.Is(err, cmp.Or(c.send, c.partition)) || offset != c.offset {
			t.Errorf("%s: Offset returns %d, %v", name, offset, err)
		}
	}
}

func TestLookups_Send_KeepsAnErrorToItsPartition(t *testing.T) {
	response := listResponse("a", notLeader, atTen)
	response.Topics = append(response.Topics, listResponse("b", atTen).Topics...)
	lookups := logread.Lookups{{Topic: "a", Partition: 2}, {Topic: "a", Partition: 1}, {Topic: "b", Partition: 1}, {Topic: "omitted"}}
	want := []logread.Found{
		{Topic: "a", Partition: 2, Offset: -1, Err: kerr.NotLeaderForPartition},
		{Topic: "a", Partition: 1, Offset: 10},
		{Topic: "b", Partition: 1, Offset: 10},
	}
	if found, err := lookups.Send(t.Context(), responding(response)); err != nil || !slices.Equal(found, want) {
		t.Errorf("got %+v, %v; want %+v", found, err, want)
	}
}
