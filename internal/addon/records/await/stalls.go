package await

// When a handler keeps failing, KafkaJS leaves its group, backs off and joins again. To a broker, that
// looks like a consumer that was closed. A back-off that doubles lasts about as long as all before it, so
// a group that leaves counts for twice as long as it was stuck. One that was advancing delays no wait.

import (
	"context"
	"maps"
	"slices"
	"time"

	"sluice/internal/client/groups"
	"sluice/internal/contract/topicpartition"
)

// maxRestart covers KafkaJS's longest back-off, of 30 seconds, and a join.
const maxRestart = 35 * time.Second

// stalls has the latest stall of each group that one wait has seen lagging, by ID.
type stalls map[string]stall

type stall struct {
	topics       []string            // that the members subscribed to
	partition    topicpartition.Name // the first with a lag
	committed    int64               // in partition
	since, until time.Time           // the first sight of that offset, and the last one with members
}

func (all stalls) note(r reader, p groups.Partition) {
	now := time.Now()
	partition := topicpartition.Of(p.Topic, p.Partition)
	s := all[r.ID]
	if s.partition != partition || s.committed != p.Committed {
		s = stall{partition: partition, committed: p.Committed, since: now, until: now}
	}
	if len(r.Members) > 0 {
		s.until = now
	}
	s.topics = r.topics
	all[r.ID] = s
}

// restarting returns the groups that are no longer active, but may be about to return.
func (all stalls) restarting(ctx context.Context, c cluster, active []*groups.Group) (readers []reader, _ error) {
	for _, id := range slices.Sorted(maps.Keys(all)) {
		s := all[id]
		overdue := time.Since(s.until) >= min(2*s.until.Sub(s.since), maxRestart)
		if overdue || slices.ContainsFunc(active, func(g *groups.Group) bool { return g.ID == id }) {
			continue
		}
		g, err := c.group(ctx, id) // it may have committed as it left
		if err != nil {
			return nil, err
		}
		readers = append(readers, reader{Group: g, topics: s.topics, stalls: all})
	}
	return readers, nil
}
