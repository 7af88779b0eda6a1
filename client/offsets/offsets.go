// Package offsets looks up where partitions start and end, and turns a position, such as a time,
// into an offset for each. It has no state.
package offsets

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
)

// Isolation selects which offset counts as a partition's end.
type Isolation int8

// The isolation levels, numbered as on the wire.
const (
	HighWatermark    Isolation = 0
	LastStableOffset Isolation = 1
)

// Range is the start (inclusive) and end (exclusive) offset of a partition.
type Range struct{ Start, End int64 }

// Log is a partition's range, or the reason why it is unknown.
type Log struct {
	Range
	Err error
}

// Topic has a Log for each partition of a topic, or the reason why the partitions are unknown.
type Topic struct {
	Partitions map[int32]Log
	Err        error
}

// Selection names partitions by topic. An empty list selects the whole topic.
type Selection map[string][]int32

// A Sender divides a ListOffsets request among the partitions' leaders, as *kgo.Client does.
type Sender interface {
	RequestSharded(context.Context, kmsg.Request) []kgo.ResponseShard
}

// Read returns what can be found out now about each of the topics, without waiting for elections.
func Read(ctx context.Context, cl *kgo.Client, names []string) map[string]Topic {
	topics := map[string]Topic{}
	wanted := Selection{}
	layouts, err := layoutsOf(ctx, cl, names)
	for _, name := range names {
		topics[name] = Topic{Err: cmp.Or(err, layouts[name].err)}
		if topics[name].Err == nil {
			wanted[name] = layouts[name].partitions
		}
	}
	for name, logs := range logsOf(ctx, cl, wanted, HighWatermark) {
		topics[name] = Topic{Partitions: logs}
	}
	return topics
}

type layout struct {
	partitions []int32
	err        error
}

// layoutsOf returns an entry for each name. It neither creates topics nor uses the client's cache.
func layoutsOf(ctx context.Context, cl *kgo.Client, names []string) (map[string]layout, error) {
	topics, err := client.DescribeTopics(ctx, cl, names...)
	if err != nil {
		return nil, err
	}
	layouts := map[string]layout{}
	for _, name := range names {
		layouts[name] = layout{err: kerr.UnknownTopicOrPartition}
	}
	for _, t := range topics {
		l := layout{err: kerr.ErrorForCode(t.ErrorCode)}
		for _, p := range t.Partitions {
			l.partitions = append(l.partitions, p.Partition)
		}
		if t.Topic != nil {
			layouts[*t.Topic] = l
		}
	}
	return layouts, nil
}

// logsOf returns an entry for each listed partition. It reads the starts first, so that Start does
// not exceed End while retention deletes records.
func logsOf(ctx context.Context, cl Sender, wanted Selection, isolation Isolation) map[string]map[int32]Log {
	starts := lookUp(ctx, cl, wanted, logread.Earliest, HighWatermark)
	ends := lookUp(ctx, cl, wanted, logread.Latest, isolation)
	logs := map[string]map[int32]Log{}
	for topic, partitions := range wanted {
		logs[topic] = map[int32]Log{}
		for _, p := range partitions {
			start, end := starts[topicpartition.Of(topic, p)], ends[topicpartition.Of(topic, p)]
			logs[topic][p] = Log{Range{start.offset, end.offset}, cmp.Or(start.err, end.err)}
		}
	}
	return logs
}

type found struct {
	offset int64
	err    error
}

var errOmitted = errors.New("the ListOffsets response omits the partition")

// lookUp sends ListOffsets to the leaders, and returns an entry for each listed partition. A failed
// leader affects only its own partitions.
func lookUp(ctx context.Context, cl Sender, wanted Selection, timestamp int64, isolation Isolation) map[topicpartition.Name]found {
	results := map[topicpartition.Name]found{}
	var lookups logread.Lookups
	for _, topic := range slices.Sorted(maps.Keys(wanted)) {
		for _, partition := range slices.Compact(slices.Sorted(slices.Values(wanted[topic]))) {
			lookups = append(lookups, logread.Lookup{Topic: topic, Partition: partition, Timestamp: timestamp, Committed: isolation == LastStableOffset})
			results[topicpartition.Of(topic, partition)] = found{err: errOmitted}
		}
	}
	if len(lookups) == 0 {
		return nil
	}
	for _, shard := range cl.RequestSharded(ctx, lookups.Request()) {
		if shard.Err != nil {
			for _, t := range shard.Req.(*kmsg.ListOffsetsRequest).Topics {
				for _, p := range t.Partitions {
					results[topicpartition.Of(t.Topic, p.Partition)] = found{err: shard.Err}
				}
			}
			continue
		}
		for _, p := range logread.FoundIn(shard.Resp.(*kmsg.ListOffsetsResponse)) {
			results[topicpartition.Of(p.Topic, p.Partition)] = found{p.Offset, p.Err}
		}
	}
	return results
}
