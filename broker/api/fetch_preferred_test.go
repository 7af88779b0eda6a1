package api_test

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// A consumer that names its rack is redirected, without records, to an ISR member in that rack that
// has the offset (KIP-392).
func TestFetch_PreferredReplica(t *testing.T) {
	const rackAware = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	for _, test := range []struct {
		name, selector string
		rack           string
		offset         int64
		version        int16
		isr            []int32
		want           int32
	}{
		{"in the rack", rackAware, "b", 0, 12, []int32{1, 2, 3}, 3}, // both have the same, and 3 is the higher id
		{"one of them out of sync", rackAware, "b", 0, 12, []int32{1, 2}, 2},
		{"none has the offset", rackAware, "b", 2, 12, []int32{1, 2, 3}, -1},
		{"the leader's own rack", rackAware, "a", 0, 12, []int32{1, 2, 3}, -1},
		{"a rack without replicas", rackAware, "z", 0, 12, []int32{1, 2, 3}, -1},
		{"no rack", rackAware, "", 0, 12, []int32{1, 2, 3}, -1},
		{"the oldest version with racks", rackAware, "b", 0, 11, []int32{1, 2, 3}, 3},
		{"no selector", "", "b", 0, 12, []int32{1, 2, 3}, -1},
	} {
		t.Run(test.name, func(t *testing.T) {
			world(t, map[string]string{"replica.selector.class": test.selector}, func(w *partitionsWorld) {
				for id, rack := range map[int32]string{1: "a", 2: "b", 3: "b"} {
					w.replay(&logrecord.RegisterBrokerRecord{
						BrokerID: id, BrokerEpoch: w.machine.NextOffset(), Rack: &rack, EndPoints: []logrecord.Endpoint{{Name: "PLAINTEXT", Host: "other", Port: 9090}},
					})
				}
				w.create("t", 0)
				p := logrecord.NewPartitionRecord()
				p.PartitionID, p.TopicID, p.Replicas, p.ISR, p.Leader, p.LeaderEpoch, p.PartitionEpoch = 0, w.topicIDs["t"], []int32{1, 2, 3}, test.isr, 1, 0, 0
				p.Directories = []uuid.UUID{metadata.DirectoryUnassigned, metadata.DirectoryUnassigned, metadata.DirectoryUnassigned}
				w.apply(p)
				c := w.dial()
				ask[*kmsg.ProduceResponse](c, produceRequest(9, 1, "t", newBatch(t, "a", "b")))
				c.follow(2, 1, 0)
				c.follow(3, 1, 0)
				q := fetchRequest(test.version, "t", uuid.UUID{}, test.offset)
				q.Rack = test.rack
				q.MaxWaitMillis = 500
				q.MinBytes = 1000 // more than the log has
				sentMs := nowMs() // in virtual time
				got := ask[*kmsg.FetchResponse](c, q).Topics[0].Partitions[0]
				if got.PreferredReadReplica != test.want || got.ErrorCode != 0 {
					t.Errorf("preferred replica %d, error %d; want %d", got.PreferredReadReplica, got.ErrorCode, test.want)
				}
				if test.want >= 0 && nowMs() != sentMs {
					t.Error("the redirect has waited for records")
				}
				if test.want >= 0 && len(got.RecordBatches) > 0 {
					t.Error("records come although another broker is to be asked")
				}
			})
		})
	}
}
