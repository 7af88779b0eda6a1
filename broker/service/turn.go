package service

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/internal/retry"
)

const (
	// remindAfter is the time between two log lines about a service that goes on failing.
	remindAfter = 10 * time.Minute
	// maxErrorRunes keeps the statuses of all services within the size of a config.
	maxErrorRunes = 300
)

var backoff = retry.Policy{First: time.Second, Max: 10 * time.Second}

// turn is an unbroken time in which a node runs a service, on one goroutine.
type turn struct {
	*Service
	log    *zap.Logger
	ctx    context.Context // ends when the node loses the turn
	cancel context.CancelFunc
	ended  chan struct{} // closed once this turn and all earlier ones have stopped their work

	streak atomic.Pointer[streak] // nil after a success; only the goroutine stores it
}

// streak describes the attempts that have failed in a row. Its times are on the service's clock.
type streak struct {
	failures int
	last     error
	since    time.Duration // of the first failure
	logAt    time.Duration // from then on, a failure other than the first is logged
	item     string        // Work.Name, in a Queue
}

// extend returns the streak, which may be nil, after another failure.
func (s *streak) extend(err error, now time.Duration, log *zap.Logger) *streak {
	next := streak{since: now, logAt: now}
	if s != nil {
		next = *s
	}
	next.failures++
	next.last = err
	if next.failures > 1 && now >= next.logAt {
		log.Warn("background service is failing; will retry", zap.Error(err))
		next.logAt = now + remindAfter
	}
	return &next
}

// begin starts a turn. Its work waits for that of the previous one, which is cancelled or nil.
func begin(s *Service, o Options, previous *turn) *turn {
	t := &turn{Service: s, log: o.Log.With(zap.String("service", s.Name)), ended: make(chan struct{})}
	t.ctx, t.cancel = context.WithCancel(context.Background())
	go func() {
		defer close(t.ended)
		if previous != nil {
			<-previous.ended
		}
		t.run(o.CatchUp)
	}()
	return t
}

// current reports whether the node still has the turn, which may be nil.
func (t *turn) current() bool { return t != nil && t.ctx.Err() == nil }

func (t *turn) run(catchUp func(context.Context) error) {
	if t.End != nil {
		defer t.End()
	}
	After(t.Delay).Wait(t.ctx, t.Clock)
	if t.Where != nil { // after the delay, so that the first step has recent metadata
		t.catchUp(catchUp)
	}
	for t.current() {
		due, err := t.Step(t.ctx)
		if err != nil {
			due = due.within(t.failed(err))
		} else {
			t.succeeded()
		}
		due.Wait(t.ctx, t.Clock)
	}
}

func (t *turn) catchUp(attempt func(context.Context) error) {
	for t.current() {
		err := attempt(t.ctx)
		if err == nil {
			t.succeeded()
			return
		}
		pause := t.failed(fmt.Errorf("catch up with the controller: %w", err))
		After(pause).Wait(t.ctx, t.Clock)
	}
}

// failed notes a failure, and returns the pause before the next attempt.
func (t *turn) failed(err error) time.Duration {
	if !t.current() { // the end of the turn has caused it
		return 0
	}
	s := t.streak.Load().extend(err, t.Clock.Elapsed(), t.log)
	t.streak.Store(s)
	return backoff.Pause(s.failures)
}

func (t *turn) succeeded() {
	s := t.streak.Swap(nil)
	if s != nil && s.failures > 1 {
		t.log.Info("background service has recovered")
	}
}

func (t *turn) status() Status {
	var failures []ItemFailure
	if t.Failures != nil {
		failures = t.Failures()
	}
	status := Status{Name: t.Name, FailingItems: len(failures)}
	if s := t.streak.Load(); s != nil {
		failures = append(failures, ItemFailure{Err: s.last, Failing: t.Clock.Elapsed() - s.since})
	}
	if len(failures) > 0 {
		longest := slices.MaxFunc(failures, func(a, b ItemFailure) int { return cmp.Compare(a.Failing, b.Failing) })
		status.Error = fmt.Sprintf("%.*s", maxErrorRunes, longest.Err)
		status.FailingMs = max(longest.Failing.Milliseconds(), 1)
	}
	return status
}
