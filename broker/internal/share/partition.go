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

	"sluice/broker/delayed"
	"sluice/broker/internal/backend"
	"sluice/broker/internal/share/delivery"
	"sluice/broker/internal/sharestate"
	"sluice/internal/clock"
	"sluice/internal/kafkaerr"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// retryBackoff is the pause after a failed load or save.
const retryBackoff = 200 * time.Millisecond

// sharePartition drives one delivery window. It has goroutines only while it has work.
type sharePartition struct {
	leader      *Leader
	key         sharestate.Key
	topic       string
	leaderEpoch record.LeaderEpoch
	replica     backend.Replica
	wakeKey     delayed.Key
	ctx         context.Context // ends with close
	cancel      context.CancelCauseFunc

	// The coordinator's values. Only the sync goroutine uses them.
	stateEpoch int32
	savedStart int64

	mu               sync.Mutex
	window           *delivery.Window // nil until loaded, and after close
	stale            bool             // nothing is acquired until the state has been read
	syncing, burying bool             // the sync or dead-letter goroutine is running
	waiters          []waiter         // by ascending revision
	timer            clock.Timer      // nil unless armed
	timerAtMs        int64
	reloads          int // a load that began before the last reload does not end stale
	deadLetters      atomic.Int64
	queueState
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
	p.schedule()
	return true
}

func (p *sharePartition) reload() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.stale = true
	p.reloads++
	p.schedule()
}

func (p *sharePartition) idle() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return !p.syncing && !p.burying && p.queue == nil
}

func (p *sharePartition) close(cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cancel(cause)
	p.window, p.queue = nil, nil
	p.advance(false)
	p.settle(math.MaxUint64, cause)
	p.disarm()
}

// failure returns why the share partition was closed, or nil.
func (p *sharePartition) failure() error {
	if err := context.Cause(p.ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return kerr.NotLeaderForPartition
}

// schedule starts whatever the window needs. The caller holds p.mu, as for the next four methods.
func (p *sharePartition) schedule() {
	if p.ctx.Err() != nil {
		return
	}
	unsaved := false
	if w := p.window; w != nil {
		p.scheduleQueue()
		_, unsaved = w.Unsaved()
		if atMs, locked := w.Deadline(); locked {
			p.arm(atMs)
		}
		if !p.burying {
			if due := w.DeadLetters(maxDeadLetters); due != nil {
				p.spawn(&p.burying, func() { p.bury(w, due) })
			} else {
				p.buryErr = nil
			}
		}
	}
	switch {
	case p.syncing:
	case unsaved:
		p.spawn(&p.syncing, func() { p.sync(p.save) })
	case p.stale:
		reloads := p.reloads
		p.spawn(&p.syncing, func() { p.sync(func() error { return p.load(reloads) }) })
	}
}

// arm makes the timer fire no later than atMs.
func (p *sharePartition) arm(atMs int64) {
	if l := p.leader; p.timer == nil || atMs < p.timerAtMs {
		p.disarm()
		p.timer, p.timerAtMs = l.Clock.AfterFunc(time.Duration(atMs-l.nowMs())*time.Millisecond, p.expire), atMs
	}
}

// notifySaved sends the outcome of saving all changes so far.
func (p *sharePartition) notifySaved(outcome chan<- error) {
	if revision, unsaved := p.window.Unsaved(); unsaved {
		p.waiters = append(p.waiters, waiter{revision, outcome})
	} else {
		outcome <- nil
	}
}

func (p *sharePartition) disarm() {
	if p.timer != nil {
		p.timer.Stop()
		p.timer = nil
	}
}

func (p *sharePartition) settle(upTo delivery.Revision, err error) {
	for ; len(p.waiters) > 0 && p.waiters[0].revision <= upTo; p.waiters = p.waiters[1:] {
		p.waiters[0].outcome <- err
	}
}

// spawn runs work in a goroutine and keeps the flag set meanwhile.
func (p *sharePartition) spawn(running *bool, work func()) {
	*running = true
	p.leader.workers.Go(func() {
		work()
		p.mu.Lock()
		*running = false
		p.schedule()
		p.mu.Unlock()
		p.wake()
		p.leader.evict(p)
	})
}

func (p *sharePartition) expire() {
	l := p.leader
	rules := rulesOf(l.Settings(p.key.Group))
	p.update(func(w *delivery.Window) {
		p.disarm()
		l.lockTimeouts.Add(w.Expire(l.nowMs(), rules))
	})
	p.wake()
}

// sync runs a load or a save. After a transient failure, schedule starts it again.
func (p *sharePartition) sync(step func() error) {
	switch err := step(); {
	case err == nil, p.ctx.Err() != nil:
	case errors.Is(err, kerr.CoordinatorNotAvailable):
		p.logger().Warn("share coordinator unavailable; retrying")
		p.update(func(*delivery.Window) { p.settle(math.MaxUint64, err) })
		fallthrough
	case errors.Is(err, kerr.OffsetNotAvailable):
		_ = clock.Sleep(p.ctx, p.leader.Clock, retryBackoff) // schedule checks ctx
	case errors.Is(err, kerr.FencedLeaderEpoch), errors.Is(err, kerr.FencedStateEpoch):
		p.close(kerr.NotLeaderForPartition)
	case errors.Is(err, kerr.InvalidRequest): // the group has no state for the partition
		p.close(kafkaerr.New(kerr.UnknownServerError, err.Error()))
	default:
		p.close(err)
	}
}

// save writes all changes so far in one request.
func (p *sharePartition) save() error {
	write := sharestate.Request{Op: sharestate.Write, Key: p.key}
	var revision delivery.Revision
	if !p.update(func(w *delivery.Window) {
		revision, _ = w.Unsaved()
		write.State = w.Changes()
	}) {
		return nil
	}
	write.StateEpoch, write.LeaderEpoch = p.stateEpoch, int32(p.leaderEpoch)
	if _, err := p.leader.State.Do(p.ctx, write); err != nil {
		return err
	}
	p.savedStart = write.StartOffset
	p.update(func(w *delivery.Window) {
		w.Saved(revision)
		p.advance(false) // a back-off starts before its release is confirmed
		p.settle(revision, nil)
	})
	return nil
}

// load reads the saved state, which also fences earlier leaders. It keeps a window that matches.
func (p *sharePartition) load(reloads int) error {
	l := p.leader
	saved, err := l.State.Do(p.ctx, sharestate.Request{Op: sharestate.Read, Key: p.key, State: sharestate.State{LeaderEpoch: int32(p.leaderEpoch)}})
	if err != nil {
		return err
	}
	settings := l.Settings(p.key.Group)
	w := delivery.Restore(rulesOf(settings), saved)
	if saved.StartOffset == sharestate.Unset {
		start, err := p.offsetAt(settings.ResetTimestamp(l.logNowMs()))
		if err != nil {
			return err
		}
		w = delivery.New(start)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.ctx.Err() == nil && (p.window == nil || saved.StateEpoch != p.stateEpoch || saved.StartOffset != p.savedStart) {
		p.settle(math.MaxUint64, kerr.InvalidRecordState)
		p.window, p.stateEpoch, p.savedStart = w, saved.StateEpoch, saved.StartOffset
		p.queue = nil
		p.configure(w)
	}
	p.stale = p.reloads != reloads
	return nil
}

// offsetAt resolves a ListOffsets timestamp. A time after the last record means the log's end.
func (p *sharePartition) offsetAt(timestampMs int64) (int64, error) {
	const latest = -1
	found, err := p.replica.ListOffset(partition.OffsetQuery{TimestampMs: timestampMs, Isolation: partition.ReadUncommitted, LeaderEpoch: p.leaderEpoch})
	if err == nil && found.Offset == record.NoOffset && timestampMs != latest {
		return p.offsetAt(latest)
	}
	return found.Offset, replicaError(err)
}
