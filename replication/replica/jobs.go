package replica

import (
	"context"
	"errors"
	"math"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/storage/partlog"
)

// Job is periodic background work.
type Job struct {
	// FirstMs returns the delay before the first run, IntervalMs the delay before each later one.
	FirstMs, IntervalMs func() int64
	Do                  func()
}

// Jobs returns the periodic work, other than compaction, for a caller that does not use Run.
func (s *Set) Jobs() []Job { return append(s.logJobs(), s.replicationJobs()...) }

// logJobs run on Options.Clock.
func (s *Set) logJobs() []Job {
	config := func() *BrokerConfig { return s.options.Broker() }
	initial := func() int64 { return config().InitialTaskDelayMs }
	write := func(name string) func() { return func() { s.checkpointer.writeAll(name) } }
	return []Job{
		{initial, func() int64 { return config().RetentionCheckIntervalMs }, s.janitor.retain},
		every(s.janitor.reclaimIntervalMs, s.janitor.reclaimSpace),
		{initial, func() int64 { return config().FlushSchedulerIntervalMs }, s.janitor.flushDue},
		{initial, func() int64 { return config().FlushOffsetCheckpointIntervalMs }, write(recoveryPoints)},
		{initial, func() int64 { return config().FlushStartOffsetCheckpointIntervalMs }, write(logStartOffsets)},
		every(func() int64 { return config().HighWatermarkCheckpointIntervalMs }, s.checkpointer.highWatermarkJob()),
		every(func() int64 { return config().ProducerIDExpirationCheckIntervalMs }, s.janitor.expireProducers),
	}
}

// replicationJobs detect failures, so they run on the system clock.
func (s *Set) replicationJobs() []Job {
	if s.options.Controller == nil {
		return nil
	}
	return []Job{
		every(func() int64 { return max(1, s.options.Broker().ReplicaLagTimeMaxMs/2) }, s.isr.shrink),
		every(s.suspects.intervalMs, s.suspects.review),
	}
}

func every(intervalMs func() int64, do func()) Job { return Job{intervalMs, intervalMs, do} }

// Run does the background work until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	var wait sync.WaitGroup
	for _, job := range s.logJobs() {
		wait.Go(func() { job.run(ctx, s.options.Clock) })
	}
	for _, job := range s.replicationJobs() {
		wait.Go(func() { job.run(ctx, clock.System()) })
	}
	wait.Go(func() { s.cleaner.Run(ctx) })
	if s.options.Controller != nil {
		wait.Go(func() { s.isr.run(ctx) })
	}
	s.mover.run(ctx, &wait)
	if s.options.AssignDirectories != nil {
		wait.Go(func() { s.assigner.run(ctx) })
	}
	wait.Wait()
	return ctx.Err()
}

func (j Job) run(ctx context.Context, c clock.Clock) {
	for ms := j.FirstMs(); clock.Sleep(ctx, c, interval(ms)) == nil; ms = j.IntervalMs() {
		j.Do()
	}
}

// pause backs off on the system clock, and returns false if ctx ends first.
func pause(ctx context.Context, ms int64) bool {
	return clock.Sleep(ctx, clock.System(), interval(ms)) == nil
}

// LagClockMs returns the current time on the clock that measures follower lag.
func (s *Set) LagClockMs() int64 { return s.lagClockMs(s.options.NowMs()) }

// lagClockMs returns the time by which follower lag is measured, given the wall-clock time.
func (s *Set) lagClockMs(nowMs int64) int64 {
	if s.options.MonotonicMs != nil {
		return s.options.MonotonicMs()
	}
	return nowMs
}

// interval converts ms to a duration of at least a millisecond, without overflow.
func interval(ms int64) time.Duration {
	const longestMs = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, 1), longestMs)) * time.Millisecond
}

// report logs a background error of one log, and takes its directory offline after an I/O error.
func (s *Set) report(r *Replica, attempt string, err error) {
	if r.Gone() != nil || errors.Is(err, partlog.ErrClosed) { // deleted, taken offline or moved meanwhile
		return
	}
	r.logger().Error("background work on a log failed",
		zap.String("attempt", attempt), zap.Error(r.check(err)))
}
