package fetchsession

import (
	"cmp"
	"math"
	"slices"
	"sync/atomic"

	"sluice/broker/delayed"
)

// A partition of a session is pending or idle, and an incremental fetch reads only the pending
// ones. A partition becomes idle when a response reports it as settled. It is pending again once
// its watched key changes, a request names it, or the session's view changes.

// tracker detects the changes of a session's partitions while one view is in effect.
type tracker struct {
	view    any
	watcher *delayed.Watcher
	roundMs atomic.Int64 // time of the latest call to Pending
}

// Presence reports how long a fetcher kept requesting an idle partition. It is safe for concurrent
// use.
type Presence struct {
	tracker *tracker
	watch   *delayed.Watch
	untilMs atomic.Int64 // the last round that skipped the partition; math.MaxInt64 while it is idle
}

// LastFetchMs returns the time of the last round in which the partition was settled, or 0.
func (p *Presence) LastFetchMs() int64 {
	roundMs := p.tracker.roundMs.Load() // first: a round updates untilMs before roundMs
	return min(roundMs, p.untilMs.Load())
}

// Incremental reports whether the fetch continues a session. Call it before Finish.
func (f *Fetch) Incremental() bool { return f.session != nil }

// Len returns the number of partitions, idle ones included. The caller has entered the fetch.
func (f *Fetch) Len() int {
	if f.session == nil {
		return len(f.partitions)
	}
	return len(f.session.state.index)
}

// Pending starts a round of reading and returns the partitions to read, in order. view is a
// comparable value of everything, other than the watched keys, that the result for an idle
// partition depends on. The caller has entered the fetch.
func (f *Fetch) Pending(changes *delayed.Purgatory, view any, nowMs int64) []*Partition {
	s := f.session
	if s == nil {
		return f.partitions
	}
	if s.tracker == nil || s.tracker.view != view || !f.Changed(func(*Partition) {}) {
		f.cache.trackLocked(s, &tracker{view: view, watcher: changes.NewWatcher()})
	}
	s.tracker.roundMs.Store(nowMs)
	slices.SortFunc(s.state.pending, byRank)
	return s.state.pending
}

// Watch makes each change of key mark p as pending. Call it before reading a partition that Pending
// returned. It returns nil in a full fetch.
func (f *Fetch) Watch(p *Partition, key delayed.Key) *Presence {
	if f.session == nil {
		return nil
	}
	if p.presence == nil || p.presence.watch.Key() != key {
		p.unwatch()
		t := f.session.tracker
		p.presence = &Presence{tracker: t, watch: t.watcher.Add(key, p)}
	}
	return p.presence
}

// WaitKey returns the key on which an incremental fetch waits after a call to Pending. The caller
// has entered the fetch.
func (f *Fetch) WaitKey() delayed.Key { return f.session.tracker.watcher.Key() }

// Changed visits the partitions that have changed since the last call to Changed or Pending. It
// returns false if the session was closed or evicted, after which changes are unknown. The caller
// has entered the fetch, which is incremental.
func (f *Fetch) Changed(visit func(*Partition)) bool {
	changed, open := f.session.tracker.watcher.Changes()
	for _, watch := range changed {
		p := watch.Value.(*Partition)
		f.session.wake(p)
		visit(p)
	}
	return open
}

// trackLocked replaces the session's tracker, possibly with nil, and makes every partition pending.
// The caller holds s.state.
func (c *Cache) trackLocked(s *session, next *tracker) {
	for _, p := range s.state.index {
		s.wake(p)
		p.presence = nil
	}
	s.tracker.close()
	c.mu.Lock()
	defer c.mu.Unlock()
	s.tracker = next
	if c.mu.sessions[s.id] != s { // already evicted
		next.close()
	}
}

func (t *tracker) close() {
	if t != nil {
		t.watcher.Close()
	}
}

// wake makes p pending.
func (s *session) wake(p *Partition) {
	if p.idle {
		p.endIdle()
		s.state.pending = append(s.state.pending, p)
	}
}

func (p *Partition) endIdle() {
	p.idle = false
	p.presence.untilMs.Store(p.presence.tracker.roundMs.Load())
}

func (p *Partition) unwatch() {
	if p.idle {
		p.endIdle()
	}
	if p.presence != nil {
		p.presence.tracker.watcher.Remove(p.presence.watch)
		p.presence = nil
	}
}

// endRound moves the partitions that returned records to the end, and makes the settled ones idle.
func (s *session) endRound() {
	s.state.pending = slices.DeleteFunc(s.state.pending, func(p *Partition) bool {
		if p.served {
			s.moveToEnd(p)
		}
		p.idle = p.settled && p.presence != nil
		if p.idle {
			p.presence.untilMs.Store(math.MaxInt64)
		}
		p.served, p.settled = false, false
		return p.idle
	})
}

func (s *session) moveToEnd(p *Partition) {
	s.state.lastRank++
	p.rank = s.state.lastRank
}

func byRank(a, b *Partition) int { return cmp.Compare(a.rank, b.rank) }
