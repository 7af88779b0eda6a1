package vfs

import (
	"sync"
	"time"

	"sluice/internal/wake"
)

// operation tells what the end of a call proves.
type operation uint8

const (
	change      operation = iota // may end in the page cache
	anySync                      // may have had nothing to write, and then ends even on a stalled disk
	syncOfBytes                  // has reached the disk
)

// Progress is what a directory's disk has done since the last call of Timer.Progress.
type Progress struct {
	Running bool          // a write or sync has not ended
	Oldest  time.Duration // the age of the oldest of those
	Synced  bool          // a sync has brought bytes to the disk
	Fastest time.Duration // of those syncs
}

// A Timer has the times of one directory of a Timed. It is safe for concurrent use, and never waits
// for the disk.
type Timer struct {
	dir     string
	created time.Time
	begun   wake.Signal
	observe func(time.Duration) // gets the duration of each sync

	mu      sync.Mutex
	running []time.Duration // when each operation began, after created; or noOperation
	free    []int           // the indexes of running that have noOperation
	recent  Progress
}

const noOperation = -1

// Dir returns the directory.
func (t *Timer) Dir() string { return t.dir }

func (t *Timer) run(kind operation, op func() error) error {
	slot := t.begin()
	err := op()
	if err != nil {
		kind = change // a disk that fails quickly is not a quick disk
	}
	t.end(slot, kind)
	return err
}

func (t *Timer) begin() (slot int) {
	now := time.Since(t.created)
	t.mu.Lock()
	if last := len(t.free) - 1; last >= 0 {
		slot, t.free = t.free[last], t.free[:last]
		t.running[slot] = now
	} else {
		slot, t.running = len(t.running), append(t.running, now)
	}
	t.mu.Unlock()
	t.begun.Notify()
	return slot
}

func (t *Timer) end(slot int, kind operation) {
	t.mu.Lock()
	defer t.mu.Unlock()
	began := t.running[slot]
	t.running[slot], t.free = noOperation, append(t.free, slot)
	if kind == change {
		return
	}
	took := time.Since(t.created) - began
	t.observe(took)
	if kind == syncOfBytes && (!t.recent.Synced || took < t.recent.Fastest) {
		t.recent.Synced, t.recent.Fastest = true, took
	}
}

func (t *Timer) oldestLocked() (oldest time.Duration) {
	now := time.Since(t.created)
	for _, began := range t.running {
		if began != noOperation {
			oldest = max(oldest, now-began)
		}
	}
	return oldest
}

// Oldest returns the age of the oldest write or sync that is running, or 0.
func (t *Timer) Oldest() time.Duration {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.oldestLocked()
}

// Progress returns what has happened since its last call, so it is for one observer.
func (t *Timer) Progress() Progress {
	t.mu.Lock()
	defer t.mu.Unlock()
	p := t.recent
	p.Running, p.Oldest = len(t.free) < len(t.running), t.oldestLocked()
	t.recent = Progress{}
	return p
}
