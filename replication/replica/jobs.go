package replica

import (
	"context"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"

	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Job is background work that is done again and again.
type Job struct {
	// FirstMs is how long after the start it is done first, IntervalMs how long after that again; both are asked for each time.
	FirstMs, IntervalMs func() int64
	Do                  func()
}

// Jobs are the background work on all logs, at Kafka's intervals: flush, retain, write checkpoints, forget idle producers, have lagging followers
// leave the replicas in sync. Compaction is not among them.
func (s *Set) Jobs() []Job {
	initial := func() int64 { return s.options.Broker().InitialTaskDelayMs }
	jobs := []Job{
		{initial, func() int64 { return s.options.Broker().RetentionCheckIntervalMs }, s.retain},
		{nil, s.makeRoomIntervalMs, s.makeRoom},
		{initial, func() int64 { return s.options.Broker().FlushSchedulerIntervalMs }, s.flushDue},
		{initial, func() int64 { return s.options.Broker().FlushOffsetCheckpointIntervalMs }, func() { s.checkpointRecoveryPoints() }},
		{initial, func() int64 { return s.options.Broker().FlushStartOffsetCheckpointIntervalMs }, s.SaveLogStartOffsets},
		{nil, func() int64 { return s.options.Broker().HighWatermarkCheckpointIntervalMs }, func() { s.checkpointHighWatermarks() }},
		{nil, func() int64 { return s.options.Broker().ProducerIDExpirationCheckIntervalMs }, s.expireProducers},
	}
	if s.options.Controller != nil {
		jobs = append(jobs, Job{nil, func() int64 { return max(1, s.options.Broker().ReplicaLagTimeMaxMs/2) }, s.shrinkISRs})
		jobs = append(jobs, Job{nil, s.suspects.intervalMs, s.suspects.review})
	}
	for i := range jobs {
		if jobs[i].FirstMs == nil {
			jobs[i].FirstMs = jobs[i].IntervalMs
		}
	}
	return jobs
}

// Run does the background work until ctx ends.
func (s *Set) Run(ctx context.Context) error {
	var wait sync.WaitGroup
	for _, job := range s.Jobs() {
		wait.Go(func() {
			for timer := time.NewTimer(interval(job.FirstMs())); ; timer.Reset(interval(job.IntervalMs())) {
				select {
				case <-ctx.Done():
					timer.Stop()
					return
				case <-timer.C:
					job.Do()
				}
			}
		})
	}
	wait.Go(func() { s.runCleaner(ctx) })
	if s.options.Controller != nil {
		wait.Go(func() { s.runISRChanges(ctx) })
	}
	s.runMoves(ctx, &wait)
	if s.options.AssignDirectories != nil {
		wait.Go(func() { s.runAssignments(ctx) })
	}
	wait.Wait()
	return ctx.Err()
}

// interval is a duration of at least a millisecond; Kafka's way to say never is the largest number.
func interval(ms int64) time.Duration {
	const longestMs = math.MaxInt64 / int64(time.Millisecond)
	return time.Duration(min(max(ms, 1), longestMs)) * time.Millisecond
}

// usable lists the replicas that are neither deleted nor offline.
func (s *Set) usable() []*Replica {
	all := s.replicas()
	usable := all[:0]
	for _, r := range all {
		if r.Gone() == nil {
			usable = append(usable, r)
		}
	}
	return usable
}

// retain deletes what topics no longer keep.
func (s *Set) retain() {
	moved := false
	for _, r := range s.usable() {
		if m := r.move.Load(); m != nil {
			// What goes wrong the next step of the move finds out: the copy takes nothing more.
			_, _ = m.log.Retain(s.options.NowMs(), r.HighWatermark())
		}
		before := r.LogStartOffset()
		deleted, err := r.log().Retain(s.options.NowMs(), r.HighWatermark())
		if err != nil {
			s.report(r, "delete old segments", err)
			continue
		}
		if deleted > 0 {
			s.options.Log.Info("deleted old segments", zap.String("topic", r.topic), zap.Int32("partition", r.index),
				zap.Int("segments", deleted), zap.Int64("log_start_offset", r.LogStartOffset()))
		}
		if r.LogStartOffset() != before {
			moved = true
			r.changed()
		}
	}
	if moved { // or the next start could mistake the deleted segments for lost ones
		s.SaveLogStartOffsets()
	}
	s.expireTruncated()
}

// makeRoomIntervalMs is the time after which what was deleted is due, but no less than a tenth of a second: without a delay an idle broker would
// look for it all the time.
func (s *Set) makeRoomIntervalMs() int64 { return max(s.options.Broker().FileDeleteDelayMs, 100) }

// makeRoom removes what was deleted, and creates what had no room.
func (s *Set) makeRoom() {
	s.removeDeleted()
	s.openMissing()
}

// removeDeleted removes the files of topics that were deleted a while ago.
func (s *Set) removeDeleted() {
	for _, d := range s.dirs {
		if d.offlineError() != nil {
			continue
		}
		if _, err := d.dir.RemoveDeleted(s.options.NowMs(), s.options.Broker().FileDeleteDelayMs); err != nil && d.dir.Failure() != nil {
			s.fail(d, err)
		}
	}
}

// flushDue flushes the logs whose flush.ms has passed.
func (s *Set) flushDue() {
	for _, r := range s.usable() {
		if !r.log().FlushDue(s.options.NowMs()) {
			continue
		}
		if err := r.flushTo(r.LogEndOffset()); err != nil {
			s.report(r, "flush", err)
		}
	}
}

// expireProducers forgets the sequences of idle producers.
func (s *Set) expireProducers() {
	expirationMs := s.options.Broker().ProducerIDExpirationMs
	for _, r := range s.usable() {
		r.log().SetProducerIDExpiration(expirationMs)
		r.log().ExpireProducers(s.options.NowMs())
	}
}

// report logs trouble with one log, and takes its directory offline where that is due.
func (s *Set) report(r *Replica, attempt string, err error) {
	if r.Gone() != nil || errors.Is(err, partlog.ErrClosed) { // deleted, taken offline or moved meanwhile
		return
	}
	s.options.Log.Error("background work on a log failed", zap.String("topic", r.topic), zap.Int32("partition", r.index),
		zap.String("attempt", attempt), zap.Error(r.check(err)))
}

// offsetOf takes from a replica, whose log or the copy of it is l, what a checkpoint says of it. keep may leave it out.
type offsetOf func(r *Replica, l *partlog.Log) (at int64, keep bool)

// checkpointed are the offsets of the checkpoint files, by the names under which directory.written remembers them.
var checkpointed = map[string]struct {
	offset offsetOf
	found  func(*logdir.Dir) offsets // at the start
	write  func(*logdir.Dir, offsets) error
}{
	recoveryPoints: {func(_ *Replica, l *partlog.Log) (int64, bool) { return l.RecoveryPoint(), true }, (*logdir.Dir).RecoveryPoints, (*logdir.Dir).WriteRecoveryPoints},
	// Logs that start at 0 are left out: without an entry that is where they start.
	logStartOffsets: {checkpointedStart, (*logdir.Dir).LogStartOffsets, (*logdir.Dir).WriteLogStartOffsets},
	highWatermarks:  {func(r *Replica, _ *partlog.Log) (int64, bool) { return r.HighWatermark(), true }, (*logdir.Dir).HighWatermarks, (*logdir.Dir).WriteHighWatermarks},
	cleanedOffsets:  {func(r *Replica, _ *partlog.Log) (int64, bool) { at := r.cleanedTo.Load(); return at, at >= 0 }, (*logdir.Dir).CleanerOffsets, (*logdir.Dir).WriteCleanerOffsets},
}

// checkpointedStart does not pass a missing first segment, which a backup may still bring back.
func checkpointedStart(r *Replica, l *partlog.Log) (int64, bool) {
	start := l.LogStartOffset()
	if gap, ok := r.gapOffset(); ok {
		start = min(start, gap)
	}
	return start, start > 0
}

// offsetsIn collects what a checkpoint has to say of the logs in a directory: those of replicas, which are in it or moving there, and those
// that have not been opened, of which it says what it said at the start.
func offsetsIn(d *directory, replicas func() []*Replica, name string) offsets {
	checkpoint := checkpointed[name]
	collected := d.ofUnopened(checkpoint.found(d.dir)) // before the replicas: one that is opened just now is in both
	collect := func(r *Replica, l *partlog.Log) {
		delete(collected, r.partition())
		if at, keep := checkpoint.offset(r, l); keep {
			collected[r.partition()] = at
		}
	}
	for _, r := range replicas() {
		m, now := r.move.Load(), r.current.Load()
		switch {
		case now.dir == d:
			collect(r, now.log)
		case m != nil && m.dir == d:
			collect(r, m.log)
		}
	}
	return collected
}

// The checkpoint files, by the names under which directory.written remembers them.
const (
	recoveryPoints  = "recovery points"
	logStartOffsets = "log start offsets"
	highWatermarks  = "high watermarks"
)

func (s *Set) checkpointRecoveryPoints() (all bool) {
	return s.checkpointAll(recoveryPoints)
}

// SaveLogStartOffsets makes durable where logs start. On a full disk it does not, and the background work does it later.
func (s *Set) SaveLogStartOffsets() { s.checkpointLogStartOffsets() }

func (s *Set) checkpointLogStartOffsets() (all bool) { return s.checkpointAll(logStartOffsets) }

func (s *Set) checkpointHighWatermarks() (all bool) { return s.checkpointAll(highWatermarks) }

// checkpointOne writes one checkpoint of one directory.
func (s *Set) checkpointOne(name string, d *directory) error {
	s.checkpointing.Lock()
	defer s.checkpointing.Unlock()
	return s.checkpointLocked(name, d)
}

func (s *Set) checkpointLocked(name string, d *directory) error {
	return d.checkpoint(name, offsetsIn(d, s.usable, name), func(next offsets) error { return checkpointed[name].write(d.dir, next) })
}

// checkpointAll reports whether the checkpoints of all directories that are online are as they should be.
func (s *Set) checkpointAll(name string) (all bool) {
	all = true
	for _, d := range s.dirs {
		if d.offlineError() != nil {
			continue
		}
		if s.full(d) { // it has the older checkpoint, with which recovery takes longer
			all = false
			continue
		}
		// A directory fails without the lock: a writer that a failure waits for may wait for the lock.
		if err := s.checkpointOne(name, d); err != nil {
			all = false
			s.options.Log.Error("a checkpoint could not be written", zap.String("checkpoint", name), zap.String("dir", d.Path()), zap.Error(err))
			if !vfs.Passing(err) || d.dir.Failure() != nil {
				s.fail(d, err)
			}
		}
	}
	return all
}

// forgetDeleted takes replicas that were deleted out of the checkpoints, before their folders' names are given to others: after a crash a new
// topic of the same name would be taken for as far written to disk, committed, deleted from or compacted as the old one was.
func (s *Set) forgetDeleted() {
	if !s.stale {
		return
	}
	written := []bool{s.checkpointRecoveryPoints(), s.checkpointLogStartOffsets(), s.checkpointHighWatermarks(), s.checkpointCleaned()}
	s.stale = slices.Contains(written, false) // on a full disk no folder is made either, and this is tried again before one is
}

// remembered reports whether a checkpoint says more of a replica that is no longer in the table than it would of a new one.
func (s *Set) remembered(r *Replica) bool {
	s.checkpointing.Lock()
	defer s.checkpointing.Unlock()
	d := r.directory()
	for name, checkpoint := range checkpointed {
		found, ok := d.written[name]
		if !ok {
			found = checkpoint.found(d.dir)
		}
		if found[logdir.TopicPartition{Topic: r.topic, Partition: r.index}] > 0 {
			return true
		}
	}
	return false
}
