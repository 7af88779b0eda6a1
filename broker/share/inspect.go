package share

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/delayed"
	"sluice/broker/share/delivery"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/topicpartition"
)

// inspectTimeout is how long Inspect waits for a queue to load and to fill its look-ahead.
const inspectTimeout = 3 * time.Second

var (
	errNotAQueue = kafkaerr.New(kerr.InvalidConfig, "The group has no queue feature enabled.")
	errUnscanned = kafkaerr.New(kerr.RequestTimedOut, "The leader has not read the queue's next jobs yet, which may be in tiered storage.")
)

// condition is a delayed.Operation that waits for a function to return true.
type condition struct {
	holds func() bool
	done  chan struct{}
}

// Ready implements delayed.Operation.
func (c condition) Ready(delayed.Key) bool { return c.holds() }

// Finish implements delayed.Operation.
func (c condition) Finish(delayed.Outcome) { close(c.done) }

// visit loads a queue and calls step under its lock, after each change, until step returns true or
// inspectTimeout passes. It fails only if it could not call step, or the partition has closed.
func (l *Leader) visit(ctx context.Context, groupID string, id topicpartition.Key, step func(*sharePartition) (done bool)) error {
	if l.QueueSettings(groupID) == nil {
		return errNotAQueue
	}
	for attempt := 0; ; attempt++ {
		p, err := l.open(ctx, groupID, id)
		if err != nil {
			return err
		}
		l.recheck(p)
		err = p.await(ctx, step)
		// A reset of the offsets fences the loaded partition, and the second attempt replaces it.
		if attempt > 0 || !errors.Is(err, kerr.NotLeaderForPartition) {
			return err
		}
	}
}

func (p *sharePartition) await(ctx context.Context, step func(*sharePartition) (done bool)) (err error) {
	visited := false
	wait := condition{done: make(chan struct{}), holds: func() (done bool) {
		_, err = p.withQueue(func(*delivery.Queue) {
			// A partition that cannot reach its saved state may stay stale, and should say why.
			if !p.stale || p.syncErr != nil {
				visited = true
				done = step(p)
			}
		})
		return done || err != nil
	}}
	p.leader.Waiting.Park(ctx, wait, []delayed.Key{p.wakeKey}, inspectTimeout)
	<-wait.done
	if err == nil && !visited {
		return kerr.CoordinatorLoadInProgress
	}
	return err
}

// Inspect returns the status of a queue on a partition that this broker leads. It fails if it lists
// fewer records than peek because it could not read the others.
func (l *Leader) Inspect(ctx context.Context, groupID string, id topicpartition.Key, peek int) (status queuewire.Status, err error) {
	// It waits for one look-ahead and one save only, because a busy queue never settles.
	var target int64
	var saved chan error
	var scanErr error
	peek = min(peek, queuewire.MaxPeek)
	err = l.visit(ctx, groupID, id, func(p *sharePartition) bool {
		p.advanceLocked(false)
		status = p.statusLocked(peek)
		scanErr = p.scanErr
		target = cmp.Or(target, p.readable-max(0, status.Unscanned-delivery.LookAhead))
		_, incomplete := p.queue.NextScan(target, p.pressure())
		if !incomplete && saved == nil {
			saved = make(chan error, 1)
			p.notifySavedLocked(saved)
		}
		return len(saved) > 0 || p.scanErr != nil || p.syncErr != nil
	})
	// The caller would take a short list for all jobs, and an empty one for an empty queue.
	if unscanned := saved == nil; err == nil && unscanned && len(status.Records) < peek {
		if scanErr == nil || transient(scanErr) {
			return status, errUnscanned
		}
		return status, scanErr
	}
	return status, err
}

// Purge finishes a queue's readable records below an offset and waits until that is saved.
func (l *Leader) Purge(ctx context.Context, groupID string, id topicpartition.Key, offset int64) error {
	var saved chan error
	err := l.visit(ctx, groupID, id, func(p *sharePartition) bool {
		p.window.Truncate(min(offset, p.readable))
		saved = make(chan error, 1)
		p.notifySavedLocked(saved)
		return true
	})
	if err != nil {
		return err
	}
	return <-saved
}
