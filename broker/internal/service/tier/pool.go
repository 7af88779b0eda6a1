package tier

import (
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/storage/partlog"
)

// pool runs one kind of task for partitions, in turn. Service.mu guards it.
type pool struct {
	// task reports whether it did anything, in which case the partition is reviewed again.
	task    func(*tracked) (progress bool)
	threads func(Config) int

	queue   []*tracked
	members map[*tracked]bool // those queued or running
	workers int
}

func (p *pool) holds(t *tracked) bool { return p.members[t] }

// submit queues a task for a partition, unless it has one in that pool.
func (s *Service) submit(to *pool, p *tracked) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if to.holds(p) {
		return
	}
	if to.members == nil {
		to.members = map[*tracked]bool{}
	}
	to.members[p] = true
	to.queue = append(to.queue, p)
	if to.workers < to.threads(s.o.Config()) {
		to.workers++
		s.spawn(func() { s.work(to) })
	}
}

func (s *Service) work(in *pool) {
	for p := s.take(in); p != nil; p = s.take(in) {
		progress := in.task(p)
		s.mu.Lock()
		delete(in.members, p)
		s.mu.Unlock()
		if progress {
			s.review(p)
		}
	}
}

// take returns the next partition, or nil after counting the worker as ended.
func (s *Service) take(from *pool) *tracked {
	s.mu.Lock()
	defer s.mu.Unlock()
	if len(from.queue) == 0 || s.ctx.Err() != nil {
		from.workers--
		return nil
	}
	p := from.queue[0]
	from.queue = from.queue[1:]
	return p
}

// logEveryFailures limits the log lines of a task that keeps failing.
const logEveryFailures = 20

// attempts is the recent history of one kind of task for a partition.
type attempts struct {
	failures int           // in a row
	err      error         // of the last attempt
	retryAt  time.Duration // on Options.Clock; no attempt starts earlier
}

// note records how a task ended, and reports whether that counts as a failure.
func (s *Service) note(p *tracked, a *attempts, task string, err error) (failed bool) {
	if s.ctx.Err() != nil || errors.Is(err, partlog.ErrChanged) {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if err == nil {
		*a = attempts{}
		return false
	}
	if a.failures%logEveryFailures == 0 {
		s.o.Log.Warn("tiered storage task failed; will retry", zap.String("task", task),
			zap.String("topic", p.status.Topic), zap.Int32("partition", p.key.Index), zap.Error(err))
	}
	c := s.o.Config()
	backoffMs := min(min(c.BackoffMs, c.MaxBackoffMs)<<min(a.failures, 16), c.MaxBackoffMs)
	*a = attempts{failures: a.failures + 1, err: err, retryAt: s.o.Clock.Elapsed() + time.Duration(backoffMs)*time.Millisecond}
	return true
}
