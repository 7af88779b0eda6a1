package balance

import (
	"slices"

	"sluice/protocol/topicpartition"
)

// lostAfterMs is how long a command waits for a new replica's broker to restart.
const lostAfterMs = 5 * 60_000

// Watch gives a command's waits an end. It follows the readings of a cluster, and says which copies to
// give up and when to give up altogether. Its times start at 0 with the command.
type Watch struct {
	// Drain limits the watch to the partitions that have a replica on these brokers, if any are given.
	Drain []int32
	// LimitMs is the longest time without progress, or 0 for no limit.
	LimitMs int64

	downMs     map[int32]int64 // for each broker that was not Up in the last reading, since when
	copies     copies          // in the last reading
	progressMs int64           // when copies last changed, or the command last started moves
}

// copies sums up the copies that are not stalled. Any progress changes it.
type copies struct {
	partitions int
	bytes      int64 // of the new replicas that are not in sync yet
}

// Update takes a reading, and returns the stalls that concern the command.
func (w *Watch) Update(c Cluster, nowMs int64) []Stall {
	downMs := map[int32]int64{}
	for _, b := range c.Brokers {
		if sinceMs, known := w.downMs[b.ID]; b.State != Up && known {
			downMs[b.ID] = sinceMs
		} else if b.State != Up {
			downMs[b.ID] = nowMs
		}
	}
	w.downMs = downMs

	watched, copying := map[topicpartition.Name]*Partition{}, c.Copying()
	for i := range c.Partitions {
		if p := &c.Partitions[i]; copying[p.ID] && (len(w.Drain) == 0 || slices.ContainsFunc(p.Replicas, w.drains)) {
			watched[p.ID] = p
		}
	}
	stalls := slices.DeleteFunc(Stalls(c, func(b Broker) bool { return w.lost(b, nowMs) }), func(s Stall) bool { return watched[s.ID] == nil })
	for _, s := range stalls {
		delete(watched, s.ID)
	}
	if now := sumCopies(c, watched); now != w.copies {
		w.copies = now
		w.progressMs = nowMs
	}
	return stalls
}

func (w *Watch) drains(id int32) bool { return slices.Contains(w.Drain, id) }

// lost gives up on a broker well before LimitMs, so that the command has time to plan again.
func (w *Watch) lost(b Broker, nowMs int64) bool {
	afterMs := int64(lostAfterMs)
	if w.LimitMs > 0 {
		afterMs = min(afterMs, w.LimitMs/2)
	}
	return b.State == Gone || w.drains(b.ID) || nowMs-w.downMs[b.ID] >= afterMs
}

func sumCopies(c Cluster, partitions map[topicpartition.Name]*Partition) copies {
	sum := copies{partitions: len(partitions)}
	for _, b := range c.Brokers {
		for _, d := range b.Disks {
			for _, log := range d.Logs {
				p := partitions[log.ID]
				if p != nil && (log.Future || slices.Contains(p.Adding, b.ID) && !slices.Contains(p.ISR, b.ID)) {
					sum.bytes += log.Bytes
				}
			}
		}
	}
	return sum
}

// Started notes that the command has started or cancelled moves.
func (w *Watch) Started(nowMs int64) { w.progressMs = nowMs }

// Expired reports whether nothing has progressed for LimitMs.
func (w *Watch) Expired(nowMs int64) bool { return w.LimitMs > 0 && nowMs-w.progressMs >= w.LimitMs }

// MayClear reports whether the obstacles of a drain may clear without an operator: a broker that
// matters may return, or space is about to be freed.
func (w *Watch) MayClear(c Cluster) bool {
	leaderless := slices.ContainsFunc(c.Partitions, func(p Partition) bool { return !p.HasLeader })
	return len(c.Copying()) > 0 || slices.ContainsFunc(c.Brokers, func(b Broker) bool {
		if w.drains(b.ID) {
			return b.State == Down && leaderless
		}
		return b.State == Down || slices.ContainsFunc(b.Disks, func(d Disk) bool { return d.FreeingBytes > 0 })
	})
}
