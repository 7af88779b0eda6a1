// Package cleaner schedules log compaction: it finds the logs that are due, runs package
// compact on them from a pool of threads, and limits their combined I/O rate.
//
// A log is compacted by at most one thread at a time, and only below its checkpointed recovery
// point. A Cleaner is safe for concurrent use.
package cleaner

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/storage/compact"
	"sluice/storage/partlog"
)

// Config holds Kafka's log.cleaner.* settings. Sizes and rates are totals for all threads.
type Config struct {
	Enable              bool
	Threads             int
	BackoffMs           int64
	DedupeBufferBytes   int64
	LoadFactor          float64
	IOBufferBytes       int
	IOMaxBytesPerSecond float64
	ReplicaWaitMs       int64 // applied by Log.KeepFrom
}

// Log is a partition's log as the cleaner sees it. Values are map keys: those for the same replica
// must be equal.
type Log interface {
	compact.Replicas
	// State returns the log's current state, or false if it must not be compacted now.
	State() (LogState, bool)
	// Gone returns an error once the log is deleted or offline, which aborts its compaction.
	Gone() error
	// Quarantined reports whether the log has known damage, which suspends its compaction.
	Quarantined() bool
	// Scrub requests a check of a log that turned out to be uncleanable.
	Scrub()
	// Persist flushes the log up to end, checkpoints that recovery point, and reports success.
	// Recovery must never scan compacted segments: it would take their offset gaps for damage.
	Persist(end int64) bool
	// Report handles a storage error.
	Report(attempt string, err error)
	// Logger returns a logger that names the partition.
	Logger() *zap.Logger
}

// LogState is what the cleaner needs to compact a log.
type LogState struct {
	Log           *partlog.Log
	Config        *partlog.Config
	Policy        compact.Policy
	HighWatermark int64
	CleanedTo     *Offset
}

// Offset is the exclusive end of a log's compacted range, or -1. Only the cleaner raises it.
type Offset struct{ atomic.Int64 }

// Lower records that nothing from offset on is compacted.
func (o *Offset) Lower(offset int64) {
	for {
		if at := o.Load(); at <= offset || o.CompareAndSwap(at, offset) {
			return
		}
	}
}

// Options are a Cleaner's dependencies.
type Options struct {
	Config     func() Config
	Logs       func() []Log // the logs in directories with free space
	Checkpoint func()       // saves every log's CleanedTo
	NowMs      func() int64
	Clock      clock.Clock // for timers

	// Memory limits the offset maps of the compactions in progress. It may be nil.
	Memory *memory.Pool
}

// Stats describes the cleaner's work. The counters are totals since the start.
type Stats struct {
	DirtiestRatio float64
	LastRunMs     int64 // of the last search for a log to compact; 0 if there was none
	Uncleanable   []Log // skipped until Retry, because of their contents
	Running       int   // compactions in progress
	Compactions   int64

	ReadBytes, WrittenBytes, ReadRecords, KeptRecords int64
}

// Cleaner compacts logs. It is safe for concurrent use.
type Cleaner struct {
	options  Options
	throttle struct {
		sync.Mutex
		compact.Throttle
	}
	mu struct {
		sync.Mutex
		busy        map[Log]chan struct{} // closed when the compaction ends
		uncleanable map[Log]bool
		stats       Stats
	}
}

// New returns a cleaner that is idle until Run.
func New(o Options) *Cleaner {
	c := &Cleaner{options: o}
	c.mu.busy, c.mu.uncleanable = map[Log]chan struct{}{}, map[Log]bool{}
	return c
}

// Stats returns the current figures.
func (c *Cleaner) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	stats := c.mu.stats
	stats.Uncleanable, stats.Running = slices.Collect(maps.Keys(c.mu.uncleanable)), len(c.mu.busy)
	return stats
}

// Retry makes an uncleanable log eligible again.
func (c *Cleaner) Retry(l Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.mu.uncleanable, l)
}

// Busy reports whether l is being compacted.
func (c *Cleaner) Busy(l Log) bool { return c.compaction(l) != nil }

// Wait blocks while l is being compacted. It returns promptly if l is gone.
func (c *Cleaner) Wait(l Log) {
	if done := c.compaction(l); done != nil {
		<-done
	}
}

func (c *Cleaner) compaction(l Log) <-chan struct{} {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.mu.busy[l]
}

// Run keeps the configured number of threads running until ctx ends.
func (c *Cleaner) Run(ctx context.Context) {
	var wait sync.WaitGroup
	defer wait.Wait()
	var running atomic.Int64 // threads are numbered from 0 to running-1
	for {
		if n := running.Load(); c.threads() > n && running.CompareAndSwap(n, n+1) {
			wait.Go(func() { c.runThread(ctx, n, &running) })
			continue
		}
		if c.sleep(ctx, max(c.options.Config().BackoffMs, 1000)) != nil {
			return
		}
	}
}

func (c *Cleaner) threads() int64 {
	if config := c.options.Config(); config.Enable {
		return int64(config.Threads)
	}
	return 0
}

// runThread compacts one log at a time. If there are too many threads, the last one exits.
func (c *Cleaner) runThread(ctx context.Context, number int64, running *atomic.Int64) {
	var worker compact.Cleaner
	wanted := func() bool { return ctx.Err() == nil && number < c.threads() }
	for {
		if number >= c.threads() && running.CompareAndSwap(number+1, number) {
			return
		}
		if c.round(ctx, &worker, wanted) {
			continue
		}
		worker.Release()
		if c.sleep(ctx, c.options.Config().BackoffMs) != nil {
			return
		}
	}
}

func (c *Cleaner) sleep(ctx context.Context, ms int64) error {
	const maxMs = math.MaxInt64 / int64(time.Millisecond)
	return clock.Sleep(ctx, c.options.Clock, time.Duration(min(max(ms, 1), maxMs))*time.Millisecond)
}

var errGone = errors.New("partition is deleted or offline")

// pace sleeps as long as the rate limit requires after an I/O of that size.
func (c *Cleaner) pace(ctx context.Context, l Log, bytes int) error {
	const stepMs = 100 // bounds how long a deletion waits
	for left := c.spend(bytes); ; left -= stepMs {
		if l.Gone() != nil {
			return errGone
		}
		if l.Quarantined() {
			return partlog.ErrChanged
		}
		if left <= 0 || c.sleep(ctx, min(left, stepMs)) != nil {
			return ctx.Err()
		}
	}
}

func (c *Cleaner) spend(bytes int) (pauseMs int64) {
	rate := c.options.Config().IOMaxBytesPerSecond
	if rate == math.MaxFloat64 {
		return 0
	}
	c.throttle.Lock()
	defer c.throttle.Unlock()
	return c.throttle.Spend(int64(bytes), rate, c.options.NowMs())
}
