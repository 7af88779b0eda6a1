package delayed

import (
	"sync/atomic"
	"testing"
	"time"
)

func TestWatcher_ReportsEachChangedKeyOnce(t *testing.T) {
	p := New()
	w, abandoned := p.NewWatcher(), p.NewWatcher()
	abandoned.Add(1, nil)
	busy, removed := w.Add(1, nil), w.Add(2, nil)
	w.Add(3, nil)
	p.Changed(2)
	w.Remove(removed)
	for range 2 {
		p.Changed(1)
		p.Changed(1)
		if changed, open := w.Changes(); !open || len(changed) != 1 || changed[0] != busy {
			t.Fatalf("changes %v, open %v", changed, open)
		}
	}
	w.Close()
	w.Add(4, nil)
	if _, open := w.Changes(); open {
		t.Error("the watcher is open after Close")
	}
	for i := range p.armed {
		if n := len(p.armed[i].mu.first); n != 0 {
			t.Errorf("shard %d still watches %d keys", i, n)
		}
	}
}

// summing is ready once the counters that it was told about add up to want.
type summing struct {
	watcher   *Watcher
	sum, want int64
	done      chan Outcome
}

func (s *summing) Finish(o Outcome) { s.done <- o }

func (s *summing) Ready(Key) bool {
	changed, _ := s.watcher.Changes()
	for _, watch := range changed {
		s.sum += watch.Value.(*atomic.Int64).Swap(0)
	}
	return s.sum >= s.want
}

func TestWatcher_MissesNoConcurrentChange(t *testing.T) {
	const writers, changes = 8, 20
	p := New()
	op := &summing{watcher: p.NewWatcher(), done: make(chan Outcome, 1)}
	var counters [3]atomic.Int64
	for i := range counters {
		op.watcher.Add(Key(i+1), &counters[i])
	}
	for range 200 {
		for writer := range writers {
			go func() {
				for range changes {
					counters[writer%3].Add(1)
					p.Changed(Key(writer%3 + 1))
				}
			}()
		}
		op.want += writers * changes
		p.Park(t.Context(), op, []Key{op.watcher.Key()}, time.Minute)
		if <-op.done != Satisfied {
			t.Fatalf("saw %d of %d changes", op.sum, op.want)
		}
	}
}
