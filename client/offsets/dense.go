package offsets

// In most partitions each of the last N offsets holds a record. One fetch shows that for many of them.

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/progress"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
)

const (
	// maxDenseRecords is the N up to which a partition's last records are likely to fit denseFetchBytes.
	maxDenseRecords    = 1000
	denseFetchBytes    = 64 << 10
	partitionsPerFetch = 200
)

// denseEnds returns partitions that have a record at each of their last n offsets. It leaves out any that
// one small fetch does not prove so, also after a failure; startOfLast reads those.
func denseEnds(ctx context.Context, cl *kgo.Client, ranges Ranges, n int64, view View) map[topicpartition.Name]bool {
	count := 0
	for _, partitions := range ranges {
		count += len(partitions)
	}
	if count < client.Many || n == 0 || n > maxDenseRecords {
		return nil
	}
	topics, _ := client.DescribeTopics(ctx, cl, slices.Collect(maps.Keys(ranges))...)
	byLeader := map[int32]logread.Fetches{}
	for _, t := range topics {
		name := client.Text(t.Topic)
		for _, p := range t.Partitions {
			if r := ranges[name][p.Partition]; r.End-r.Start > n && p.Leader >= 0 {
				byLeader[p.Leader] = append(byLeader[p.Leader], logread.Fetch{
					Topic: name, TopicID: t.TopicID, Partition: p.Partition, Offset: r.End - n, MaxBytes: denseFetchBytes, Committed: view != Uncommitted,
				})
			}
		}
	}
	dense := map[topicpartition.Name]bool{}
	for leader, all := range byLeader {
		for fetches := range slices.Chunk(all, partitionsPerFetch) {
			if !markDense(ctx, cl.Broker(int(leader)), fetches, n, dense) {
				break
			}
			progress.Made(ctx)
		}
	}
	return dense
}

// markDense reports whether the leader has responded. The fetches of a topic must be adjacent.
func markDense(ctx context.Context, leader kmsg.Requestor, fetches logread.Fetches, n int64, dense map[topicpartition.Name]bool) bool {
	ctx, cancel := client.WithHalfTheTime(ctx) // the other half is for a read that follows a new leader
	defer cancel()
	asked, names := map[topicpartition.Name]logread.Fetch{}, map[[16]byte]string{}
	for _, f := range fetches {
		asked[topicpartition.Of(f.Topic, f.Partition)] = f
		names[f.TopicID] = f.Topic
	}
	response, err := fetches.Request().RequestWith(ctx, leader)
	if err != nil {
		return false
	}
	for _, t := range response.Topics {
		if t.Topic == "" { // from version 13, a response has only the ID
			t.Topic = names[t.TopicID]
		}
		for _, p := range t.Partitions {
			f, wanted := asked[topicpartition.Of(t.Topic, p.Partition)]
			if !wanted {
				continue
			}
			records, _, err := client.DecodeBatches(f.Options(), &p)
			// The offsets ascend from f.Offset, so the nth record is the last of the range only if none is missing.
			dense[topicpartition.Of(f.Topic, f.Partition)] = err == nil && int64(len(records)) >= n && records[n-1].Offset == f.Offset+n-1
		}
	}
	return true
}
