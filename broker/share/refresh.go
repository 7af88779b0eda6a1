package share

// The periodic visits of loaded partitions. One in which nothing happens costs a few loads.

import (
	"cmp"
	"slices"
	"time"

	"sluice/broker/share/delivery"
	"sluice/protocol/topicpartition"
)

// IdleInterval is how often periodic work visits a queue in which nothing happens.
const IdleInterval = time.Minute

// maxRechecks limits the reads of the share coordinator in one Refresh. They only keep the counts of
// unused queues current, because a session, a receive and an inspection each make their own.
const maxRechecks = 64

// Backlog is what a loaded share partition has not finished.
type Backlog struct {
	Group, Topic string
	Partition    int32
	Lag          int64
	IsQueue      bool
	// For a queue, its unfinished records and the age of the first.
	Records, OldestAgeMs int64
}

// A visit is a Backlog with what it was computed from.
type visit struct {
	Backlog
	changes                 uint64 // sharePartition.changes, which is never 0 once there is a window
	logStart, highWatermark int64
	atMs                    int64 // on the leader's wall clock
}

// backlog brings a queue up to date with its log, unless both are as they were at the last call. It
// returns false if the partition is not loaded.
func (p *sharePartition) backlog() (Backlog, bool) {
	highWatermark, err := p.replica.Readable(p.query(0, 0, false))
	if err != nil {
		return Backlog{}, false // Apply handles it
	}
	now := visit{logStart: p.replica.LogStartOffset(), highWatermark: highWatermark, atMs: p.leader.Clock.NowMs()}
	if last, same := p.unchangedSinceVisit(now); same {
		return last, true
	}
	_, _ = p.withQueue(func(q *delivery.Queue) { q.ForgetIdle(now.atMs, p.highWatermark) }) // Apply handles a failure
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return Backlog{}, false
	}
	_, finished := p.window.Counts()
	now.changes = p.changes
	now.Backlog = Backlog{Group: p.key.Group, Topic: p.topic, Partition: p.key.Partition, Lag: max(0, highWatermark-p.window.StartOffset()-finished)}
	if p.queue != nil {
		counts := p.countsLocked(now.atMs, 0).Counts
		now.IsQueue, now.Records, now.OldestAgeMs = true, counts.Total(), counts.OldestAgeMs
	}
	p.visited = now
	return now.Backlog, true
}

func (p *sharePartition) unchangedSinceVisit(now visit) (Backlog, bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	last := p.visited
	sinceMs := now.atMs - last.atMs
	same := p.window != nil && last.changes == p.changes && last.logStart == now.logStart && last.highWatermark == now.highWatermark
	recent := 0 <= sinceMs && sinceMs < IdleInterval.Milliseconds()
	// An age of 0 may stand for a timestamp in the future, so it cannot be continued.
	ageKnown := last.OldestAgeMs > 0 || last.Records == 0
	if last.OldestAgeMs > 0 {
		last.OldestAgeMs += sinceMs
	}
	return last.Backlog, same && recent && ageKnown
}

// AppendBacklogs appends the backlog of each loaded share partition.
func (l *Leader) AppendBacklogs(all []Backlog) []Backlog {
	for _, p := range l.loaded() {
		if b, ok := p.backlog(); ok {
			all = append(all, b)
		}
	}
	return all
}

// manyGroups is the number of loaded groups from which a Lull lets jobs skip turns.
const manyGroups = 500

// A Lull lets a job that visits every share partition skip its turns while there are many and nothing
// happens in any. It is for one goroutine.
type Lull struct {
	Leader   *Leader
	LogsIdle func() bool // as replica.Watch.Idle, which bounds the turns that are skipped

	settled int64 // the sum of the leader's counters at the last call
}

// Lasts reports whether no record has arrived or been settled since the last call. It is false for nil.
func (w *Lull) Lasts() bool {
	if w == nil {
		return false
	}
	l, before := w.Leader, w.settled
	w.settled = l.expired.Load() + l.duplicates.Load() + l.deadLetters.Load() + l.lockTimeouts.Load()
	for i := range l.acknowledged {
		w.settled += l.acknowledged[i].Load()
	}
	logsIdle := w.LogsIdle()
	l.mu.Lock()
	defer l.mu.Unlock()
	return logsIdle && w.settled == before && len(l.groups) >= manyGroups
}

// StartsBy reports whether a group's partition is loaded, and has finished nothing from an offset on.
func (l *Leader) StartsBy(groupID string, id topicpartition.Key, offset int64) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	g := l.groups[groupID]
	if g == nil || g.partitions[id] == nil {
		return false
	}
	p := g.partitions[id]
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.window != nil && p.window.StartOffset() <= offset
}

// Refresh makes the loaded queues notice new records, and offsets that an administrator has changed.
func (l *Leader) Refresh() {
	type candidate struct {
		*sharePartition
		atMs int64
	}
	loaded, nowMs := l.loaded(), l.nowMs()
	due := make([]candidate, 0, len(loaded))
	for _, p := range loaded {
		if b, ok := p.backlog(); !ok || !b.IsQueue {
			continue
		}
		p.mu.Lock()
		if p.window != nil && p.window.StartOffset() < p.highWatermark || nowMs >= p.recheckAtMs {
			due = append(due, candidate{p, p.recheckAtMs})
		}
		p.recheckSkipped = true // until recheck below
		p.mu.Unlock()
	}
	slices.SortFunc(due, func(a, b candidate) int { return cmp.Compare(a.atMs, b.atMs) })
	rechecks := 0
	for _, c := range due {
		if rechecks < maxRechecks && l.recheck(c.sharePartition) {
			rechecks++
		}
	}
}

// recheckIfSkipped lets a receive find the records of a queue that an administrator has rewound.
func (l *Leader) recheckIfSkipped(p *sharePartition) {
	p.mu.Lock()
	skipped := p.recheckSkipped
	p.mu.Unlock()
	if skipped {
		l.recheck(p)
	}
}

// recheck compares a partition with its saved state, unless a session uses it. It reports whether it does.
func (l *Leader) recheck(p *sharePartition) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if g := l.groups[p.key.Group]; g == nil || g.users[topicpartition.Key{TopicID: p.key.Topic, Index: p.key.Partition}] > 0 {
		return false
	}
	return p.update(func(*delivery.Window) {
		p.stale = true
		p.recheckAtMs = l.nowMs() + IdleInterval.Milliseconds()
		p.recheckSkipped = false
	})
}
