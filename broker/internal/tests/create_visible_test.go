package tests

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

// Once CreateTopics has returned, every broker knows the topic and every partition has a leader
// that serves it. The requests go to single brokers, so the client does not retry them.
func TestCluster_CreatedTopicIsServedEverywhere(t *testing.T) {
	t.Parallel()
	cl := brokertest.StartOnLoopback(t, 3, broker.Config{}).Client()
	const partitions = 6
	for i := range 15 {
		name := fmt.Sprint("t", i)
		create := kmsg.NewPtrCreateTopicsRequest()
		create.Topics = []kmsg.CreateTopicsRequestTopic{{Topic: name, NumPartitions: partitions, ReplicationFactor: 1}}
		if _, err := create.RequestWith(t.Context(), cl); err != nil {
			t.Fatal(err)
		}
		list := kmsg.NewPtrListOffsetsRequest()
		list.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: name}}
		for p := range int32(partitions) {
			list.Topics[0].Partitions = append(list.Topics[0].Partitions, kmsg.ListOffsetsRequestTopicPartition{Partition: p, CurrentLeaderEpoch: -1, Timestamp: -1})
		}
		served := 0
		for node := range 3 {
			response, err := list.RequestWith(t.Context(), cl.Broker(1+(node+i)%3))
			if err != nil {
				t.Fatal(err)
			}
			for _, p := range response.Topics[0].Partitions {
				if p.ErrorCode == 0 {
					served++
				} else if p.ErrorCode != kerr.NotLeaderForPartition.Code {
					t.Fatalf("%s: %v", name, kerr.ErrorForCode(p.ErrorCode))
				}
			}
		}
		if served != partitions {
			t.Fatalf("%s: %d of %d partitions are served", name, served, partitions)
		}
	}
}
