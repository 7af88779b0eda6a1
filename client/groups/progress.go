package groups

import (
	"time"

	"sluice/protocol/topicpartition"
)

// Sample has Committed, End and Lag of a group's partitions at one time in the past.
type Sample struct {
	Ago        time.Duration
	Partitions map[topicpartition.Name]Partition
}

// stall returns how long the group has left records waiting in a partition without a commit, or 0
// if that is not unusual. Consumers commit at any interval, so a wait is unusual only if it is more
// than twice as long as every earlier one in the samples.
func (e Evidence) stall(now Partition) time.Duration {
	var (
		longest time.Duration // of the waits that a commit has ended
		began   time.Duration // how long ago the current wait began; 0 if there is none
		offset  int64         // the committed offset throughout the current wait
	)
	for _, s := range e.Samples {
		then, known := s.Partitions[now.Name()]
		if !known {
			continue
		}
		if began > 0 && then.Committed != offset {
			longest = max(longest, began-s.Ago)
			began = 0
		}
		if began == 0 && then.Lag > markerLag {
			began = s.Ago
			offset = then.Committed
		}
	}
	if now.Committed != offset || began < MinPeriod || began <= 2*longest {
		return 0
	}
	return began
}

// looksReset reports whether the group has no members, and has advanced in a single step within the
// period. An offset reset sends the same request as a consumer that assigns its own partitions, but
// such a consumer commits repeatedly.
func (g *Group) looksReset(e Evidence) bool {
	if len(g.Members) > 0 {
		return false
	}
	steps := 0
	for i, s := range e.Samples {
		var next map[topicpartition.Name]Partition
		if i+1 < len(e.Samples) {
			next = e.Samples[i+1].Partitions
		} else {
			next = g.byName()
		}
		if s.Ago <= e.Period && advanced(s.Partitions, next) {
			steps++
		}
	}
	return steps == 1
}

// advanced reports whether the group has put more records behind it in any partition.
func advanced(before, after map[topicpartition.Name]Partition) bool {
	for place, then := range before {
		if p, known := after[place]; known && p.Lag >= 0 && p.End-p.Lag > then.End-then.Lag {
			return true
		}
	}
	return false
}

func (g *Group) byName() map[topicpartition.Name]Partition {
	partitions := map[topicpartition.Name]Partition{}
	for _, p := range g.Partitions {
		partitions[p.Name()] = p
	}
	return partitions
}
