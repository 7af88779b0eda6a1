// Package partitions deletes the records of partitions and elects their leaders. It has no state.
package partitions

import (
	"cmp"
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Deletion is the result of deleting one partition's records.
type Deletion struct {
	Topic          string
	Partition      int32
	LogStartOffset int64 // meaningless with an error
	Err            error
}

// DeleteRecords deletes each partition's records before an offset, where -1 is the high watermark.
// It returns a sorted result for every partition: a failed leader affects only its own.
func DeleteRecords(ctx context.Context, cl *kgo.Client, before map[string]map[int32]int64) []Deletion {
	request := kmsg.NewPtrDeleteRecordsRequest()
	for topic, offsets := range before {
		t := kmsg.DeleteRecordsRequestTopic{Topic: topic}
		for partition, offset := range offsets {
			t.Partitions = append(t.Partitions, kmsg.DeleteRecordsRequestTopicPartition{Partition: partition, Offset: offset})
		}
		request.Topics = append(request.Topics, t)
	}
	var results []Deletion
	for _, shard := range cl.RequestSharded(ctx, request) {
		if shard.Err != nil {
			for _, t := range shard.Req.(*kmsg.DeleteRecordsRequest).Topics {
				for _, p := range t.Partitions {
					results = append(results, Deletion{Topic: t.Topic, Partition: p.Partition, Err: shard.Err})
				}
			}
			continue
		}
		for _, t := range shard.Resp.(*kmsg.DeleteRecordsResponse).Topics {
			for _, p := range t.Partitions {
				results = append(results, Deletion{t.Topic, p.Partition, p.LowWatermark, kerr.ErrorForCode(p.ErrorCode)})
			}
		}
	}
	slices.SortFunc(results, func(a, b Deletion) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return results
}
