// Package partitions deletes the records of partitions, elects their leaders, and warns of adding more. It has no state.
package partitions

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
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
	return sorted(results)
}

// PreviewDeleteRecords returns what DeleteRecords would for offsets within the logs. It foresees the
// refusal of a topic that is only compacted, if the caller may read the topic's configs.
func PreviewDeleteRecords(ctx context.Context, cl *kgo.Client, before map[string]map[int32]int64) []Deletion {
	var results []Deletion
	for topic, offsets := range before {
		refusal := deletionRefusal(ctx, cl, topic)
		for partition, offset := range offsets {
			results = append(results, Deletion{topic, partition, offset, refusal})
		}
	}
	return sorted(results)
}

func deletionRefusal(ctx context.Context, cl *kgo.Client, topic string) error {
	described, err := kadm.NewClient(cl).DescribeTopicConfigs(ctx, topic)
	if errors.As(err, new(*kadm.AuthError)) {
		return nil
	}
	for _, resource := range described {
		for _, config := range resource.Configs {
			if policy := config.MaybeValue(); config.Key == "cleanup.policy" && policy != "" && !strings.Contains(policy, "delete") {
				return kerr.PolicyViolation
			}
		}
	}
	return err
}

func sorted(results []Deletion) []Deletion {
	slices.SortFunc(results, func(a, b Deletion) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return results
}
