package share

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/delayed"
	"sluice/broker/share/delivery"
	"sluice/internal/clock"
	"sluice/protocol/record"
)

// sharePartition drives one delivery window for one leader epoch.
//
// The problem: fetches, acknowledgements and timers change the window in microseconds, and often
// run on a goroutine that must not block, such as a producer's. What follows from a change is slow:
// a write to the share coordinator, a write to the dead-letter topic, a read of the log. And a broker
// may lead many thousands of share partitions, most of them idle, so none can own a goroutine.
//
// Every change therefore goes through update, which ends with scheduleLocked. That function compares
// the state with what is running, and starts up to one goroutine of each kind:
//
//	sync         loads the saved state, or saves all changes so far     sync.go
//	dead letter  writes dead letters and then archives their records    deadletter.go
//	scan         reads ahead in the log and indexes a queue's records   lookahead.go
//
// Each does one step without the lock, applies the result, and calls scheduleLocked as it ends.
// No work is queued: changes that arrive during a save go out together in the next one, and a failed
// step is retried because its cause is still there.
//
// Ordering rules:
//
//  1. Loads and saves never overlap, and a save goes first. A load compares the coordinator's state
//     with the last save, so it must know how that save ended.
//  2. An acknowledgement succeeds only once its revision is saved.
//  3. A dead letter is written only once its record is saved as archiving, and the record is
//     archived only after that. A crash can thus repeat a dead letter, but not lose one.
//  4. A load can replace the window, and a config change the queue, while another goroutine works.
//     That goroutine remembers which one it started from, and discards its result if that has gone.
//  5. Fetches are woken after mu is released, because a woken fetch takes it.
type sharePartition struct {
	leader      *Leader
	key         sharestate.Key
	topic       string
	leaderEpoch record.LeaderEpoch
	replica     backend.Replica
	wakeKey     delayed.Key
	// groupIndexBytes is shareGroup.indexBytes.
	groupIndexBytes *atomic.Int64
	ctx             context.Context // ends with close
	cancel          context.CancelCauseFunc

	// users mirrors shareGroup.users for fetches, which acquire without Leader.mu.
	users atomic.Int64

	// What the coordinator held after the last load or save. Only the sync goroutine uses them.
	stateEpoch int32
	savedStart int64
	lostFrom   int64 // LostFrom of the last load

	// Counts of records since it was opened.
	deadLetters, lockTimeouts, lost atomic.Int64
	// A job had a malformed delay or TTL header; a worker's connection closed while it had jobs.
	badHeader, disconnection incident

	mu sync.Mutex
	// window is nil before the first load and after close. A later load replaces it only if the
	// saved state is no longer its own.
	window *delivery.Window
	// stale means that the window may not match the saved state, so nothing is acquired from it.
	// An administrator can reset an empty group's offsets without telling the leader. reload and
	// Leader.recheck set it, and load clears it.
	stale bool
	// needsLogEpoch starts a save without a change. load sets it by lacksLogEpoch, and save clears it.
	needsLogEpoch bool
	// reloads counts the calls of reload. A load leaves stale set if the count has changed since it
	// began, because it may have read the state before the reset. recheck does not count, so that
	// frequent inspections cannot keep the partition stale; a reset that it misses is found by the
	// next one, or fences the next save.
	reloads int
	// Whether the sync and dead-letter goroutines are running. spawnLocked sets and clears them.
	syncing, deadLettering bool
	// syncErr is why the last load or save failed and is being retried. handleSyncError sets and
	// clears it.
	syncErr error
	// waiters holds the acknowledgements of unsaved changes, by ascending revision. settleLocked
	// answers each once: after its save, after a failure, or when the window goes.
	waiters []waiter
	// timer fires at timerAtMs, no later than the next lock timeout or the queue's next wake time.
	// It may be early, since a released lock does not move it. It is nil while nothing is armed.
	timer     clock.Timer
	timerAtMs int64
	// changes counts the calls of scheduleLocked, which follows every change. visited is the last
	// result of backlog, and holds while the count is the same.
	changes uint64
	visited visit
	queueState
	leaseState
}

// waiter is an acknowledgement that waits for its revision to be saved.
type waiter struct {
	revision delivery.Revision
	outcome  chan<- error
}

func (p *sharePartition) wake() { p.leader.Waiting.Changed(p.wakeKey) }

func (p *sharePartition) logger() *zap.Logger {
	return p.leader.Log.With(zap.String("group", p.key.Group), zap.String("topic", p.topic), zap.Int32("partition", p.key.Partition))
}

// update calls f under the lock and starts the work that results. It reports whether there was a
// window to call f with.
func (p *sharePartition) update(f func(*delivery.Window)) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.window == nil {
		return false
	}
	f(p.window)
	p.scheduleLocked()
	return true
}

// reload stops acquisitions until the saved state has been read again.
func (p *sharePartition) reload() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stale = true
	p.reloads++
	p.scheduleLocked()
}

func (p *sharePartition) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.syncing && !p.deadLettering && p.queue == nil
}

func (p *sharePartition) close(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancel(cause)
	p.window = nil
	p.queue = nil
	p.accountLocked()
	p.settleLocked(math.MaxUint64, cause)
	p.disarmLocked()
}

// failure returns why the share partition was closed, or nil.
func (p *sharePartition) failure() error {
	if err := context.Cause(p.ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return kerr.NotLeaderForPartition
}

// scheduleLocked starts whatever the window needs.
func (p *sharePartition) scheduleLocked() {
	p.changes++
	if p.ctx.Err() != nil {
		return
	}
	if w := p.window; w != nil {
		p.scheduleQueueLocked() // first, because expiry and skips add changes to save
		if atMs, locked := w.Deadline(); locked {
			p.armLocked(atMs)
		}
		p.scheduleDeadLettersLocked(w)
	}
	p.scheduleSyncLocked()
}

// armLocked makes the timer fire no later than atMs.
func (p *sharePartition) armLocked(atMs int64) {
	if p.timer != nil && p.timerAtMs <= atMs {
		return
	}
	p.disarmLocked()
	l := p.leader
	p.timer = l.Clock.AfterFunc(time.Duration(atMs-l.nowMs())*time.Millisecond, p.expire)
	p.timerAtMs = atMs
}

// notifySavedLocked sends the outcome of saving all changes so far.
func (p *sharePartition) notifySavedLocked(outcome chan<- error) {
	if revision, unsaved := p.window.Unsaved(); unsaved {
		p.waiters = append(p.waiters, waiter{revision, outcome})
	} else {
		outcome <- nil
	}
}

func (p *sharePartition) disarmLocked() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

func (p *sharePartition) settleLocked(upTo delivery.Revision, err error) {
	for len(p.waiters) > 0 && p.waiters[0].revision <= upTo {
		p.waiters[0].outcome <- err
		p.waiters = p.waiters[1:]
	}
}

// spawnLocked runs work in a goroutine and keeps the flag set meanwhile.
func (p *sharePartition) spawnLocked(running *bool, work func()) {
	*running = true
	p.leader.workers.Go(func() {
		work()
		p.mu.Lock()
		*running = false
		p.scheduleLocked()
		p.mu.Unlock()
		p.wake()
		p.leader.evict(p) // the last session may have closed while the work kept the partition loaded
	})
}

func (p *sharePartition) expire() {
	l := p.leader
	rules := rulesOf(l.Settings(p.key.Group))
	p.update(func(w *delivery.Window) {
		p.disarmLocked() // so that scheduleLocked arms the next deadline
		timedOut := w.Expire(l.nowMs(), rules)
		l.lockTimeouts.Add(timedOut)
		p.lockTimeouts.Add(timedOut)
	})
	p.wake()
}
