package sweep

import (
	"cmp"
	"slices"
	"time"

	"go.uber.org/zap"

	"sluice/broker/share"
	"sluice/protocol/topicpartition"
)

// patience is how long a group may stand still before it is reported as holding up delete on ack.
const patience = time.Minute

// laggard is the group that is furthest behind in a partition, while another is ahead of it.
type laggard struct {
	share.Hold
	since    time.Duration // on the leader's clock, the first sweep that saw it at this offset
	reported bool          // it has been logged; cleared when it advances
}

func findLaggard(topic string, positions []position) (last laggard, found bool) {
	if len(positions) == 0 {
		return last, false
	}
	byStart := func(a, b position) int {
		return cmp.Or(cmp.Compare(a.start, b.start), slices.Compare(a.Group, b.Group))
	}
	behind, ahead := slices.MinFunc(positions, byStart), slices.MaxFunc(positions, byStart)
	hold := share.Hold{Group: string(behind.Group), Topic: topic, Offset: behind.start, Records: ahead.start - behind.start}
	hold.Stray = behind.Idle && !behind.isQueue
	return laggard{Hold: hold}, hold.Records > 0
}

// noteLaggards compares a sweep's laggards with the last one's, and reports those that stand still.
func (s *Sweeper) noteLaggards(current map[topicpartition.Key]laggard) {
	l := s.leader
	now := l.Clock.Elapsed()
	holds := map[topicpartition.Key]share.Hold{}
	logged := map[[2]string]bool{} // by group and topic, as a topic may have thousands of partitions
	for id, g := range current {
		g.since = now
		if before, ok := s.laggards[id]; ok && before.Group == g.Group && before.Offset == g.Offset {
			g.since = before.since
			g.reported = before.reported
		}
		if g.Stray || now-g.since >= patience {
			holds[id] = g.Hold
			if pair := [2]string{g.Group, g.Topic}; !g.reported && !logged[pair] {
				l.Log.Warn("delete on ack waits for a group that makes no progress; run its consumers, or delete its offsets",
					zap.String("group", g.Group), zap.String("topic", g.Topic), zap.Int32("partition", id.Index), zap.Int64("offset", g.Offset))
				logged[pair] = true
			}
			g.reported = true
		}
		current[id] = g
	}
	s.laggards = current
	l.SetHolds(holds)
}
