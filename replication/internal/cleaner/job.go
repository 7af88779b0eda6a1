package cleaner

import (
	"context"
	"errors"
	"math"

	"go.uber.org/zap"

	"sluice/storage/compact"
	"sluice/storage/partlog"
	"sluice/storage/segment"
)

// job is one compaction of one log.
type job struct {
	log   Log
	state LogState
	task  compact.Task
}

// errNotPersisted ends a job whose log has reported its own failure.
var errNotPersisted = errors.New("the log could not be flushed")

// clean carries out a claimed job. It has logged the error that it returns.
func (c *Cleaner) clean(ctx context.Context, worker *compact.Cleaner, j *job) error {
	defer c.release(j.log)
	if !j.log.Persist(j.task.Candidate.FirstUncleanableOffset) {
		return errNotPersisted
	}
	config := c.options.Config()
	threads := max(config.Threads, 1)
	j.task.MapBytes, j.task.LoadFactor = min(config.DedupeBufferBytes, c.options.Memory.Limit())/int64(threads), config.LoadFactor
	c.options.Memory.Charge(j.task.MapBytes)
	defer c.options.Memory.Release(j.task.MapBytes)
	worker.BufferBytes = config.IOBufferBytes / threads / 2
	worker.Pace = func(bytes int) error { return c.pace(ctx, j.log, bytes) }
	began := c.options.NowMs()
	to, stats, err := worker.Clean(j.task)
	defer c.count(stats, err)
	if err == nil || errors.Is(err, compact.ErrNoSpace) {
		j.state.CleanedTo.Store(to)
		j.state.noteTruncation()
	}
	if err != nil {
		c.failed(ctx, j.log, err)
		return err
	}
	j.log.Logger().Info("compacted a log",
		zap.Int64("dirty_from", j.task.Candidate.FirstDirtyOffset), zap.Int64("clean_to", to),
		zap.Int64("milliseconds", c.options.NowMs()-began),
		zap.Int64("bytes_before", stats.ReadBytes), zap.Int64("bytes_after", stats.WrittenBytes),
		zap.Int64("records_before", stats.ReadRecords), zap.Int64("records_after", stats.KeptRecords),
		zap.Int("segments_before", stats.SegmentsBefore), zap.Int("segments_after", stats.SegmentsAfter),
		zap.Float64("map_utilization", stats.MapUtilization))
	return nil
}

func (c *Cleaner) release(l Log) {
	c.mu.Lock()
	defer c.mu.Unlock()
	close(c.mu.busy[l])
	delete(c.mu.busy, l)
}

// assess finds the range of a log that can be compacted.
func assess(l Log, s LogState, nowMs int64) (compact.Task, error) {
	s.noteTruncation()
	if lag := s.Policy.MaxLagMs; lag < math.MaxInt64 { // an idle active segment would never roll
		if err := s.Log.Roll(nowMs-lag, nowMs); err != nil {
			return compact.Task{}, err
		}
	}
	candidate, err := compact.Assess(compact.StateOf(s.Log, s.HighWatermark, s.CleanedTo.Load()), s.Policy, nowMs)
	if err != nil {
		return compact.Task{}, err
	}
	if candidate.Reset {
		l.Logger().Info("cleaner offset is out of range; resetting it", zap.Int64("clean_to", s.CleanedTo.Load()),
			zap.Int64("log_start_offset", s.Log.LogStartOffset()), zap.Int64("log_end_offset", s.Log.LogEndOffset()))
		s.CleanedTo.Store(candidate.FirstDirtyOffset)
	}
	return compact.Task{
		Log: s.Log, Candidate: candidate, HighWatermark: s.HighWatermark, NowMs: nowMs,
		Replicas: l, DeleteRetentionMs: s.Policy.DeleteRetentionMs, SegmentBytes: s.Config.SegmentBytes,
		IndexBytes: s.Config.SegmentIndexBytes, IndexIntervalBytes: s.Config.IndexIntervalBytes,
	}, nil
}

// noteTruncation lowers CleanedTo for a truncation that raced with a compaction.
func (s LogState) noteTruncation() {
	if at, ok := s.Log.Truncated(); ok {
		s.CleanedTo.Lower(at)
	}
}

func (c *Cleaner) failed(ctx context.Context, l Log, err error) {
	switch {
	case ctx.Err() != nil || l.Gone() != nil:
	case errors.As(err, new(*compact.Uncleanable)):
		l.Logger().Error("cannot compact log; skipping it until a repair or restart", zap.Error(err))
		l.Scrub()
		c.mu.Lock()
		defer c.mu.Unlock()
		c.mu.uncleanable[l] = true
	case errors.Is(err, compact.ErrNoSpace):
		l.Logger().Warn("compaction needs more free disk space; will retry", zap.Error(err))
	case errors.Is(err, partlog.ErrChanged), errors.Is(err, partlog.ErrClosed), errors.Is(err, segment.ErrInUse):
		l.Logger().Debug("compaction aborted; will retry", zap.Error(err))
	default:
		l.Report("compact", err)
	}
}

func (c *Cleaner) count(stats compact.Stats, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	total := &c.mu.stats
	total.ReadBytes += stats.IndexedBytes + stats.ReadBytes
	total.WrittenBytes += stats.WrittenBytes
	total.ReadRecords += stats.ReadRecords
	total.KeptRecords += stats.KeptRecords
	if err == nil {
		total.Compactions++
	}
}
