package tier

// The three kinds of work on a partition, each with a queue of the service frame.

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"sluice/broker/service"
	"sluice/internal/retry"
	"sluice/storage/partlog"
)

// task is one kind of work.
type task struct {
	name string
	// handle reports whether it did anything, in which case the partition is reviewed again. It runs until the
	// service closes: a cancelled write could still take effect, so a partition stays tracked while it has work.
	handle  func(*tracked) (progress bool, err error)
	threads func(Config) int
	errors  *atomic.Int64
}

func (s *Service) newQueue(t task) *service.Queue[*tracked] {
	return service.NewQueue(s.ctx, service.Work[*tracked]{
		Name: func(p *tracked) string {
			p.mu.Lock()
			defer p.mu.Unlock()
			return fmt.Sprintf("%s of %s-%d", t.name, p.status.Topic, p.key.Index)
		},
		Handle: func(ctx context.Context, p *tracked) (bool, error) {
			progress, err := t.handle(p)
			if errors.Is(err, partlog.ErrChanged) { // a truncation or an election, which the next review sees
				return progress, nil
			}
			if err != nil && ctx.Err() == nil {
				t.errors.Add(1)
			}
			return progress, err
		},
		Then:    s.review,
		Workers: func() int { return t.threads(s.o.Config()) },
		Backoff: s.backoff,
		Clock:   s.o.Clock, Go: s.spawn, Log: s.o.Log,
	})
}

// backoff has no jitter, which keeps the simulator deterministic. Retries wait for a review anyway.
func (s *Service) backoff() retry.Policy {
	c := s.o.Config()
	return retry.Policy{
		First: time.Duration(min(c.BackoffMs, c.MaxBackoffMs)) * time.Millisecond, Max: time.Duration(c.MaxBackoffMs) * time.Millisecond,
		Random: func() float64 { return 0 },
	}
}

func (s *Service) queues() []*service.Queue[*tracked] {
	return []*service.Queue[*tracked]{s.copies, s.deletions, s.checks}
}

// Failures implements service.Service.
func (s *Service) Failures() (all []service.ItemFailure) {
	for _, q := range s.queues() {
		all = append(all, q.Failures()...)
	}
	return all
}
