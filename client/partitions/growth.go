package partitions

import (
	"context"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client"
	"sluice/client/offsets"
	"sluice/protocol/logread"
)

// The sample in which GrowthWarning seeks a key: the last records of a few partitions.
const (
	sampledPartitions = 8
	sampledOffsets    = 20
	sampledBytes      = 64 << 10
)

// GrowthWarning returns the warning for adding partitions to a topic whose records have keys, or "".
func GrowthWarning(ctx context.Context, cl *kgo.Client, topic string) string {
	const effect = "producers send most keys to another partition, so a consumer may get a key's new records before its old ones"
	logs := offsets.Read(ctx, cl, []string{topic})[topic].Partitions
	var filled []int32
	for partition, log := range logs {
		if log.Err != nil || log.End > log.Start {
			filled = append(filled, partition)
		}
	}
	if len(filled) == 0 {
		return ""
	}
	if client.IsCompacted(client.VisibleConfigs(ctx, cl, topic)) {
		return fmt.Sprintf("topic %s is compacted: with more partitions, %s, and compaction never removes the old ones", topic, effect)
	}
	slices.Sort(filled)
	for _, partition := range filled[:min(len(filled), sampledPartitions)] {
		switch keyed, err := hasKeys(ctx, cl, topic, partition, logs[partition].Range); {
		case err != nil: // adding partitions needs no right to read
			return fmt.Sprintf("the records of topic %s could not be read, and may have keys: with more partitions, %s", topic, effect)
		case keyed:
			return fmt.Sprintf("the records of topic %s have keys: with more partitions, %s", topic, effect)
		}
	}
	return ""
}

func hasKeys(ctx context.Context, cl *kgo.Client, topic string, partition int32, log offsets.Range) (bool, error) {
	described, err := client.DescribeTopics(ctx, cl, topic)
	if err != nil || len(described) == 0 {
		return false, err
	}
	leader, err := client.LeaderOf(cl, &described[0], partition)
	if err != nil {
		return false, err
	}
	chunk, err := client.ReadNext(ctx, leader, logread.Fetch{
		Topic: topic, TopicID: described[0].TopicID, Partition: partition, Offset: max(log.Start, log.End-sampledOffsets), MaxBytes: sampledBytes,
	})
	return slices.ContainsFunc(chunk.Records, func(r *kgo.Record) bool { return r.Key != nil }), err
}
