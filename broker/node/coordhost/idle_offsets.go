package coordhost

// A group that loses its offset skips its unread records, because clients then start at the end. So unless
// somebody has set offsets.retention.minutes, an idle offset expires only once it is below its partition's
// start, where it is of no use, or once the idle offsets of this broker exceed their memory.

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/service"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

const (
	startsPerRequest = 10_000
	startsTimeout    = 10 * time.Second
)

// IdleOffsetsStep is the step of the service that expires idle offsets.
func (g *Groups) IdleOffsetsStep(ctx context.Context) (service.Due, error) {
	interval := time.Duration(g.leadership.Settings.Broker().OffsetsRetentionCheckIntervalMs) * time.Millisecond
	return service.After(interval), g.expireIdle(ctx)
}

func (g *Groups) expireIdle(ctx context.Context) error {
	var idle []group.IdleOffset
	coordinators := map[string]int32{} // by group, its partition of the offsets topic
	nowMs := g.leadership.Clock.NowMs()
	err := g.Each(ctx, func(partition int32, m *group.Machine) {
		for o := range m.IdleOffsets(nowMs) {
			idle = append(idle, o)
			coordinators[o.Group] = partition
		}
	})
	if err != nil {
		return err
	}
	starts, limit := g.logStarts(ctx, idle), g.leadership.Settings.Broker().IdleOffsetsMaxBytes()
	useless := func(o group.IdleOffset) bool {
		start, known := starts[topicpartition.Of(o.Topic, o.Partition)]
		return known && o.Offset < start
	}
	evicted := oldestBeyond(slices.DeleteFunc(slices.Clone(idle), useless), limit)
	expires := func(o group.IdleOffset) bool { return useless(o) || evicted[o.Group] }
	due := map[int32][]string{} // the partitions with such offsets, and the groups evicted from each
	for _, o := range idle {
		if expires(o) {
			due[coordinators[o.Group]] = nil
		}
	}
	for id := range evicted {
		due[coordinators[id]] = append(due[coordinators[id]], id)
	}
	for partition, ids := range due {
		err := run(ctx, g.Runtime, []int32{partition},
			func(m *group.Machine, nowMs int64) (machine.Effects, error) { return m.ExpireIdle(nowMs, expires), nil })
		if errors.Is(err, kerr.NotCoordinator) {
			continue
		}
		if err != nil {
			return err
		}
		for _, id := range ids {
			g.log.Warn("expired the offsets of an idle group, because such groups exceed their memory; delete those that are unused",
				zap.String("group", id), zap.Int64("limit_bytes", limit))
		}
	}
	return nil
}

// oldestBeyond keeps the most recently used groups that fit into limitBytes, and returns the others. The
// offsets of one group and topic must be adjacent.
func oldestBeyond(offsets []group.IdleOffset, limitBytes int64) map[string]bool {
	type use struct{ sinceMs, bytes int64 }
	groups := map[string]use{}
	for i, o := range offsets {
		u, seen := groups[o.Group]
		if !seen {
			u.bytes = group.GroupBytes + int64(len(o.Group))
		}
		if !seen || offsets[i-1].Topic != o.Topic {
			u.bytes += group.TopicBytes + int64(len(o.Topic))
		}
		groups[o.Group] = use{max(u.sinceMs, o.SinceMs), u.bytes + group.OffsetBytes + int64(o.MetadataBytes)}
	}
	newestFirst := func(a, b string) int {
		return cmp.Or(cmp.Compare(groups[b].sinceMs, groups[a].sinceMs), cmp.Compare(a, b))
	}
	beyond := map[string]bool{}
	for _, id := range slices.SortedFunc(maps.Keys(groups), newestFirst) {
		if bytes := groups[id].bytes; bytes > limitBytes { // one huge group must not push out all older ones
			beyond[id] = true
		} else {
			limitBytes -= bytes
		}
	}
	return beyond
}

// logStarts returns the log start offsets of the offsets' partitions. One whose leader does not respond is
// missing, so that its offsets stay until a later check.
func (g *Groups) logStarts(ctx context.Context, offsets []group.IdleOffset) map[topicpartition.Name]int64 {
	n, image := g.leadership, g.leadership.Image()
	starts, seen := map[topicpartition.Name]int64{}, map[topicpartition.Name]bool{}
	remote := map[metadata.BrokerID]logread.Lookups{}
	for _, o := range offsets {
		name := topicpartition.Of(o.Topic, o.Partition)
		t, exists := image.Topic(o.Topic)
		if seen[name] || !exists || o.Partition < 0 || int(o.Partition) >= len(t.Partitions) {
			continue
		}
		seen[name] = true
		if leader := t.Partitions[o.Partition].Leader; leader != metadata.BrokerID(n.Settings.Static().NodeID) {
			remote[leader] = append(remote[leader], logread.Lookup{Topic: o.Topic, Partition: o.Partition, Timestamp: logread.Earliest})
		} else if local, err := n.Replicas.Get(o.Topic, o.Partition); err == nil {
			starts[name] = local.LogStartOffset()
		}
	}
	for leader, all := range remote {
		slices.SortFunc(all, func(a, b logread.Lookup) int { return cmp.Compare(a.Topic, b.Topic) })
		bounded, cancel := context.WithTimeout(ctx, startsTimeout)
		for lookups := range slices.Chunk(all, startsPerRequest) {
			found, _ := lookups.Send(bounded, logread.Broker(n.Peers.Request, leader))
			for _, f := range found {
				if f.Err == nil {
					starts[topicpartition.Of(f.Topic, f.Partition)] = f.Offset
				}
			}
		}
		cancel()
	}
	return starts
}
