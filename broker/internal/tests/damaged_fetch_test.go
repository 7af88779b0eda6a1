package tests

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	queues "sluice/client/queue"
	"sluice/protocol/record"
)

// fetchOnce asks the leader for the batches from an offset on, without a client's retries and checks.
func (c *lossCluster) fetchOnce(cl *kgo.Client, replicaID int32, offset int64) (batches []byte, err error) {
	topic, _ := c.Internals(1).Image().Topic("t")
	p := kmsg.NewFetchRequestTopicPartition()
	p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
	request := kmsg.NewPtrFetchRequest()
	request.ReplicaID, request.ReplicaState.ID = replicaID, replicaID
	request.Topics = []kmsg.FetchRequestTopic{{Topic: "t", TopicID: topic.ID, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
	response, err := request.RequestWith(c.Context(), cl.Broker(int(topic.Partitions[0].Leader)))
	c.Must(err)
	got := response.Topics[0].Partitions[0]
	return got.RecordBatches, kerr.ErrorForCode(got.ErrorCode)
}

// consumeUntilCorrupt returns the offset at which a consumer gets CORRUPT_MESSAGE, or the log's end.
func (c *lossCluster) consumeUntilCorrupt() (next int64) {
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		for ; next < int64(c.written); time.Sleep(100 * time.Millisecond) {
			c.Must(ctx.Err())
			batches, err := c.fetchOnce(cl, -1, next)
			if err == kerr.CorruptMessage {
				return
			}
			if err != nil && err != kerr.NotLeaderForPartition {
				c.Fatalf("offset %d: %v", next, err)
			}
			for ; len(batches) > 0; next++ {
				var b record.Batch
				b, batches, err = record.Split(batches)
				if err != nil || !b.ValidCRC() || b.BaseOffset() != next || b.LeaderEpoch() != 0 {
					c.Fatalf("the batch for offset %d is damaged: %x", next, []byte(b))
				}
			}
		}
	})
	return next
}

func TestFetch_AHealthyReplicaSuppliesADamagedBatch(t *testing.T) {
	t.Parallel()
	for field, at := range map[string]int64{"base offset": 6, "length": 10, "leader epoch": 14, "value": valueAt} {
		t.Run(field, func(t *testing.T) {
			runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
				awaitFirstPass() // the next one is hours away
				c.flipInBatch(1, 13, at)
				c.Equal(c.consumeUntilCorrupt(), "30")
				time.Sleep(10 * time.Second)
				c.expectRepaired(1)
			})
		})
	}
}

func TestFetch_WithoutAHealthyCopyTheConsumerLearnsOfTheDamage(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{1}, {1, 2, 3}} {
		t.Run(fmt.Sprint(replicas), func(t *testing.T) {
			runLossCluster(t, "1", replicas, func(c *lossCluster) {
				awaitFirstPass()
				for _, id := range replicas {
					c.flipInBatch(id, 13, valueAt)
				}
				c.Equal(c.consumeUntilCorrupt(), "13")
			})
		})
	}
}

func TestFetch_APeerThatLooksForACopyLearnsOfTheDamageAtOnce(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		awaitFirstPass()
		c.flipInBatch(1, 13, valueAt)
		c.withClient(func(_ context.Context, cl *kgo.Client) {
			if _, err := c.fetchOnce(cl, -2, 13); err != kerr.CorruptMessage {
				c.Errorf("got %v", err)
			}
		})
	})
}

func TestShareFetch_AHealthyReplicaSuppliesADamagedBatch(t *testing.T) {
	t.Parallel()
	for name, create := range map[string]func(*lossCluster){
		"share group": func(c *lossCluster) {
			c.Set(kmsg.ConfigResourceTypeGroupConfig, "q", "share.auto.offset.reset", "earliest")
		},
		"queue": func(c *lossCluster) {
			c.CreateQueue(queues.Spec{Name: "q", Topic: "t", FromBeginning: true})
		},
	} {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
				create(c)
				awaitFirstPass()
				c.flipInBatch(1, 13, valueAt)
				c.withClient(func(ctx context.Context, cl *kgo.Client) {
					var offsets []int64
					for len(offsets) < c.written {
						fetches := cl.PollFetches(ctx)
						c.Must(fetches.Err())
						for _, r := range fetches.Records() {
							c.Equal(string(r.Value), fmt.Sprint(r.Offset))
							r.Ack(kgo.AckAccept)
							if !slices.Contains(offsets, r.Offset) {
								offsets = append(offsets, r.Offset)
							}
						}
					}
				}, kgo.ShareGroup("q"), kgo.ConsumeTopics("t"), kgo.DisableFetchCRCValidation())
			})
		})
	}
}
