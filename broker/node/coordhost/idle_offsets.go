package coordhost

// A group that loses its offset skips its unread records, because clients then start at the end. So unless
// somebody has set offsets.retention.minutes, an idle offset expires only once it is below its partition's
// start, where it is of no use, or once the idle offsets of this broker exceed their memory.
// A new group that cannot commit skips records too. So when all groups approach their memory, those that
// have been without members for longest expire, however short that is.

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
	"sluice/internal/memory"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
)

const (
	startsPerRequest = 10_000
	startsTimeout    = 10 * time.Second
	// crowdedPause follows a search that has found no group to expire, or each new group would cause another.
	crowdedPause = 5 * time.Second
)

// IdleOffsetsStep is the step of the service that expires idle offsets.
func (g *Groups) IdleOffsetsStep(ctx context.Context) (service.Due, error) {
	interval := time.Duration(g.leadership.Settings.Broker().OffsetsRetentionCheckIntervalMs) * time.Millisecond
	var err error
	var stuck bool
	if g.crowded.Swap(false) {
		stuck, err = g.makeRoom(ctx)
	}
	g.stuck.Store(stuck)
	due := service.After(interval).OrOn(g.roomWanted)
	if stuck {
		due = service.After(min(interval, crowdedPause))
	}
	return due, errors.Join(err, g.expireIdle(ctx))
}

// admission returns group.Environment.Admit. It asks for room early, so that a new group seldom waits.
func (g *Groups) admission(n Node) func() error {
	pool, refuseIfFull := n.Memory.Pool(memory.Groups), n.admission(memory.Groups, "groups")
	if !n.Settings.Static().KeepsIdleOffsets() { // the operator's retention is a promise
		return refuseIfFull
	}
	return func() error {
		used, limit := pool.Used(), pool.Limit()
		if used < limit-limit/8 {
			return nil
		}
		g.crowded.Store(true)
		g.roomWanted.Notify()
		if used >= limit && !g.stuck.Load() {
			return kerr.CoordinatorLoadInProgress // clients retry
		}
		return refuseIfFull()
	}
}

// makeRoom expires unused groups until a fifth of the groups' memory is free. stuck means that it has found
// none. It goes by groups, because a list of all their offsets would not fit into the memory.
func (g *Groups) makeRoom(ctx context.Context) (stuck bool, err error) {
	pool := g.leadership.Memory.Pool(memory.Groups)
	limit := pool.Limit() * bytesPerCharge
	excess := pool.Used()*bytesPerCharge - (limit - limit/5)
	var unused []group.UnusedGroup
	var unusedBytes int64
	coordinators := map[string]int32{}
	err = g.Each(ctx, func(partition int32, m *group.Machine) {
		for u := range m.UnusedGroups() {
			unused, unusedBytes = append(unused, u), unusedBytes+u.Bytes
			coordinators[u.ID] = partition
		}
	})
	if err != nil || excess <= 0 {
		return false, err
	}
	// Among groups that are nearly all in use, the few without members are restarting, not abandoned.
	keptBytes := max(unusedBytes-excess, limit/8)
	evicted := leastRecentBeyond(unused, keptBytes)
	due := map[int32][]group.UnusedGroup{}
	for _, u := range unused {
		if evicted[u.ID] {
			due[coordinators[u.ID]] = append(due[coordinators[u.ID]], u)
		}
	}
	for partition, groups := range due {
		err := g.expire(ctx, partition, keptBytes, func(m *group.Machine, nowMs int64) ([]string, machine.Effects) {
			return m.ExpireUnused(nowMs, groups)
		})
		if err != nil {
			return false, err
		}
	}
	return len(due) == 0, nil
}

// expire runs an operation on a partition, and logs the groups that it has expired for lack of memory.
func (g *Groups) expire(ctx context.Context, partition int32, limitBytes int64, op func(*group.Machine, int64) ([]string, machine.Effects)) error {
	var ids []string
	err := run(ctx, g.Runtime, []int32{partition}, func(m *group.Machine, nowMs int64) (effects machine.Effects, _ error) {
		ids, effects = op(m, nowMs)
		return effects, nil
	})
	if errors.Is(err, kerr.NotCoordinator) {
		return nil
	}
	if err != nil {
		return err
	}
	for _, id := range ids {
		g.log.Warn("expired the offsets of an idle group, because such groups exceed their memory; delete those that are unused",
			zap.String("group", id), zap.Int64("limit_bytes", limitBytes))
	}
	return nil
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
		err := g.expire(ctx, partition, limit, func(m *group.Machine, nowMs int64) ([]string, machine.Effects) {
			return ids, m.ExpireIdle(nowMs, expires)
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// oldestBeyond is leastRecentBeyond for the groups of offsets. Those of one group and topic must be adjacent.
func oldestBeyond(offsets []group.IdleOffset, limitBytes int64) map[string]bool {
	groups := map[string]group.UnusedGroup{}
	for i, o := range offsets {
		u, seen := groups[o.Group]
		if !seen {
			u.Bytes = group.GroupBytes + int64(len(o.Group))
		}
		if !seen || offsets[i-1].Topic != o.Topic {
			u.Bytes += group.TopicBytes + int64(len(o.Topic))
		}
		groups[o.Group] = group.UnusedGroup{ID: o.Group, SinceMs: max(u.SinceMs, o.SinceMs), Bytes: u.Bytes + group.OffsetBytes + int64(o.MetadataBytes)}
	}
	return leastRecentBeyond(slices.Collect(maps.Values(groups)), limitBytes)
}

// leastRecentBeyond keeps the most recently used groups that fit into limitBytes, and returns the others. It
// sorts groups.
func leastRecentBeyond(groups []group.UnusedGroup, limitBytes int64) map[string]bool {
	slices.SortFunc(groups, func(a, b group.UnusedGroup) int {
		return cmp.Or(cmp.Compare(b.SinceMs, a.SinceMs), cmp.Compare(a.ID, b.ID))
	})
	beyond := map[string]bool{}
	for _, u := range groups {
		if u.Bytes > limitBytes { // one huge group must not push out all older ones
			beyond[u.ID] = true
		} else {
			limitBytes -= u.Bytes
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
