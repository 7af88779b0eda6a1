package brokertest

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// RecordFact describes a record and its place, so that a test can compare what it wrote and read.
func RecordFact(r *kgo.Record) string {
	return fmt.Sprintf("record %s@%d %s=%s", r.Topic, r.Offset, r.Key, r.Value)
}

// WriteKeys produces one batch for each key, and returns the RecordFact of each. The records differ in
// their times, which are also their values. It needs virtual time.
func (c *Cluster) WriteKeys(client *kgo.Client, topic string, keys ...string) (facts []string) {
	c.Helper()
	for _, key := range keys {
		c.Pass(time.Millisecond)
		r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(time.Now().UTC().Format(time.StampMilli))}
		c.Must(client.ProduceSync(c.Context(), r).FirstErr())
		facts = append(facts, RecordFact(r))
	}
	return facts
}

// FetchCommitted reads the committed records of a topic's partition 0 in small fetches, up to the first
// error. It is for logs that may be damaged: a kgo consumer would retry CORRUPT_MESSAGE without a
// backoff, which stops virtual time. It retries KAFKA_STORAGE_ERROR a few times, because a leader gives
// that error until it has read the list of the segments that a restore has just found.
func FetchCommitted(ctx context.Context, client *kgo.Client, topic string) (records []*kgo.Record) {
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx, topic)
	if err != nil || topics[topic].Err != nil || topics[topic].Partitions[0].Leader < 0 {
		return nil
	}
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err != nil {
		return nil
	}
	retries := 5
	for offset := starts[topic][0].Offset; ; {
		request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		request.IsolationLevel, partition.FetchOffset, partition.PartitionMaxBytes = 1, offset, 300
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		response, err := request.RequestWith(ctx, client.Broker(int(topics[topic].Partitions[0].Leader)))
		if err != nil || len(response.Topics) == 0 {
			return records
		}
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Offset: offset, IsolationLevel: kgo.ReadCommitted()},
			&response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		if errors.Is(fetched.Err, kerr.KafkaStorageError) && retries > 0 {
			retries--
			time.Sleep(200 * time.Millisecond)
			continue
		}
		records = append(records, fetched.Records...)
		if next <= offset {
			return records
		}
		offset = next
	}
}
