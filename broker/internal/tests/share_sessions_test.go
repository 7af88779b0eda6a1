package tests

import (
	"context"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/share/delivery"
)

// KAFKA-21344: a consumer that acknowledges after each poll advances the session epoch by two.
func TestShareGroups_NoPartitionStarves(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(brokertest.Start(t, 1, shareConfig()))
		_, err := q.Admin.CreatePartitions(q.Context(), 1, "t")
		q.Must(err)
		q.awaitPartitions(2)
		producer := q.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for i := range int32(60) {
			q.Must(producer.ProduceSync(q.Context(), &kgo.Record{Topic: "t", Partition: i % 2}).FirstErr())
		}

		served, epoch := map[int32]int{}, int32(0)
		fetch := func(records int32) {
			req := kmsg.ShareFetchRequest{
				GroupID: new("g"), MemberID: new("m"), ShareSessionEpoch: epoch, MaxBytes: 1 << 20, MaxRecords: records, ShareAcquireMode: 1,
				Topics: []kmsg.ShareFetchRequestTopic{{TopicID: q.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{}, {Partition: 1}}}},
			}
			req.MaxWaitMillis = 9000 * records
			resp, err := req.RequestWith(q.Context(), q.Kafka.Broker(1))
			q.Must(err)
			epoch++
			for _, topic := range resp.Topics {
				for _, p := range topic.Partitions {
					served[p.Partition] += len(p.AcquiredRecords)
				}
			}
		}
		// The partitions load their state separately, and one that is loading is passed over.
		q.Eventually("records of both partitions", func() bool {
			fetch(1)
			fetch(0)
			return served[0] > 0 && served[1] > 0
		})
		clear(served)
		for range 6 {
			fetch(1)
			fetch(0)
		}
		if served[0] != 3 || served[1] != 3 {
			t.Errorf("records by partition: %v", served)
		}
	})
}

// KAFKA-20910: the session of a member that has left still holds the state from before the reset.
func TestShareGroups_ResetFencesALeaderWithTheOldState(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(brokertest.Start(t, 1, shareConfig()))
		q.produce(q.Kafka, 10)
		q.resetTo(4)
		q.fetch("a", 2, "4-5x1")
		synctest.Wait() // a reset that overtakes the fetch's save closes the partition, which has other errors
		q.resetTo(0)
		q.fetch("a", 0, "NOT_LEADER_FOR_PARTITION", acked(4, 5, delivery.Accept))
		q.closeSession("a")
		q.fetch("b", 10, "0-9x1")
	})
}

func (q *shareGroup) resetTo(startOffset int64) {
	req := kmsg.AlterShareGroupOffsetsRequest{GroupID: "g", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "t", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: startOffset}}},
	}}
	resp, err := req.RequestWith(q.Context(), q.Kafka)
	q.Must(err)
	q.Must(kerr.ErrorForCode(resp.ErrorCode))
	q.Must(kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode))
}

func (q *shareGroup) awaitPartitions(n int) {
	brokertest.Until(q.T, "an assignment", func(context.Context) (bool, error) {
		resp, err := q.beat(0)
		assigned := err == nil && resp.Assignment != nil && len(resp.Assignment.TopicPartitions) > 0
		return assigned && len(resp.Assignment.TopicPartitions[0].Partitions) == n, err
	})
}
