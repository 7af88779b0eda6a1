package replica

import (
	"slices"
	"sync"

	"go.uber.org/zap"

	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// checkpointer writes the offset checkpoint files of the log directories.
type checkpointer struct {
	set   *Set
	mu    sync.Mutex // serializes writes and guards directory.written; taken after a replica's write lock
	stale bool       // the files name deleted replicas; guarded by Set.applying
}

// offsetOf returns a replica's entry for a checkpoint, if it has one. l is its current or future
// log.
type offsetOf func(r *Replica, l *partlog.Log) (at int64, keep bool)

// checkpointed describes each checkpoint file.
var checkpointed = map[string]struct {
	offset offsetOf
	found  func(*logdir.Dir) offsets // at the start
	write  func(*logdir.Dir, offsets) error
}{
	recoveryPoints: {func(_ *Replica, l *partlog.Log) (int64, bool) { return l.RecoveryPoint(), true }, (*logdir.Dir).RecoveryPoints, (*logdir.Dir).WriteRecoveryPoints},
	// Logs that start at 0 are omitted, since that is the default.
	logStartOffsets: {checkpointedStart, (*logdir.Dir).LogStartOffsets, (*logdir.Dir).WriteLogStartOffsets},
	highWatermarks:  {checkpointedHighWatermark, (*logdir.Dir).HighWatermarks, (*logdir.Dir).WriteHighWatermarks},
	cleanedOffsets:  {func(r *Replica, _ *partlog.Log) (int64, bool) { at := r.cleanedTo.Load(); return at, at >= 0 }, (*logdir.Dir).CleanerOffsets, (*logdir.Dir).WriteCleanerOffsets},
}

// checkpointedHighWatermark does not pass the synced records. A follower adopts the leader's high
// watermark before its own round, and a start takes a log that ends below the checkpoint for damaged.
func checkpointedHighWatermark(r *Replica, _ *partlog.Log) (int64, bool) {
	return min(r.HighWatermark(), r.log().Synced()), true
}

// checkpointedStart does not pass a missing first segment, which a backup may still bring back.
func checkpointedStart(r *Replica, l *partlog.Log) (int64, bool) {
	start := l.LogStartOffset()
	if gap, ok := r.gapOffset(); ok {
		start = min(start, gap)
	}
	return start, start > 0
}

// offsetsIn returns a checkpoint's entries for d: current logs, future logs, and unopened logs,
// which keep the entry they had at start-up.
func offsetsIn(d *directory, replicas func() []*Replica, name string) offsets {
	checkpoint := checkpointed[name]
	collected := d.ofUnopened(checkpoint.found(d.dir)) // first, so that a log opened concurrently is not missed
	for _, r := range replicas() {
		if l := r.logIn(d); l != nil {
			delete(collected, r.partition())
			if at, keep := checkpoint.offset(r, l); keep {
				collected[r.partition()] = at
			}
		}
	}
	return collected
}

// logIn returns the replica's current or future log in d, or nil.
func (r *Replica) logIn(d *directory) *partlog.Log {
	switch m, now := r.move.Load(), r.current.Load(); {
	case now.dir == d:
		return now.log
	case m != nil && m.dir == d:
		return m.log
	default:
		return nil
	}
}

// unchangedLocked reports whether a checkpoint is known to be current. It spares an idle broker from
// building a map of all partitions every few seconds.
func (c *checkpointer) unchangedLocked(name string, d *directory) bool {
	written, known := d.written[name]
	if !known || d.hasUnopened() {
		return false
	}
	offset, entries := checkpointed[name].offset, 0
	for r := range c.set.table.eachUsable {
		l := r.logIn(d)
		if l == nil {
			continue
		}
		if at, keep := offset(r, l); keep {
			if before, ok := written[r.partition()]; !ok || before != at {
				return false
			}
			entries++
		}
	}
	return entries == len(written)
}

// The keys of checkpointed and directory.written.
const (
	recoveryPoints  = "recovery points"
	logStartOffsets = "log start offsets"
	highWatermarks  = "high watermarks"
	cleanedOffsets  = "compacted offsets"
)

// highWatermarkJob returns the periodic write of the high watermarks, which runs every few seconds.
func (c *checkpointer) highWatermarkJob() func() {
	var watch Watch
	return func() {
		if !watch.Idle(c.set) && !c.writeAll(highWatermarks) {
			watch = Watch{} // so that the next turn tries again
		}
	}
}

// SaveLogStartOffsets checkpoints the log start offsets of the online directories. If there is no
// space for that, a background job does so later.
func (s *Set) SaveLogStartOffsets() { s.checkpointer.writeAll(logStartOffsets) }

// SaveLogStart makes the log start offset durable, so that no crash brings deleted records back. One
// write covers the directory, so call it after all deletions of a request.
func (r *Replica) SaveLogStart() error { return r.check(r.set.checkpointer.saveStart(r)) }

// saveStart checkpoints r's log start offset, unless the file has it.
func (c *checkpointer) saveStart(r *Replica) error {
	start, _ := checkpointedStart(r, r.log())
	d := r.directory()
	if (*d.savedStarts.Load())[r.partition()] >= start { // without mu, which is held while any checkpoint is written
		return nil
	}
	if err := c.write(logStartOffsets, d); err != nil {
		return &partlog.Fault{Op: "write the " + logStartOffsets, Path: d.Path(), Err: err}
	}
	return nil
}

// storedLocked returns the content of a checkpoint file.
func (c *checkpointer) storedLocked(name string, d *directory) offsets {
	if written, known := d.written[name]; known {
		return written
	}
	return checkpointed[name].found(d.dir)
}

// write writes one checkpoint of one directory.
func (c *checkpointer) write(name string, d *directory) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.writeLocked(name, d)
}

func (c *checkpointer) writeLocked(name string, d *directory) error {
	if c.unchangedLocked(name, d) {
		return nil
	}
	return d.checkpoint(name, offsetsIn(d, c.set.table.usable, name), func(next offsets) error { return checkpointed[name].write(d.dir, next) })
}

// writeAll writes one checkpoint in every online directory, and reports whether all succeeded.
func (c *checkpointer) writeAll(name string) (all bool) {
	all = true
	for _, d := range c.set.dirs {
		if d.offlineError() != nil {
			continue
		}
		// On a full disk, an old checkpoint only makes recovery slower. The log start offsets are the
		// exception: without them, deleted records would reappear or look lost.
		full := c.set.full(d)
		if full && name != logStartOffsets {
			all = false
			continue
		}
		err := c.write(name, d)
		if err == nil {
			continue
		}
		all = false
		if !full || !vfs.OutOfSpace(err) {
			c.set.options.Log.Error("failed to write checkpoint", zap.String("checkpoint", name), zap.String("dir", d.Path()), zap.Error(err))
		}
		// Call fail without mu: it takes write locks, whose holders may be waiting for mu.
		if !vfs.Passing(err) || d.dir.Failure() != nil {
			c.set.fail(d, err)
		}
	}
	return all
}

// forgetDeleted removes deleted replicas from the checkpoints before their names are reused.
// Otherwise a new topic of the same name would inherit their offsets after a crash.
func (c *checkpointer) forgetDeleted() {
	if !c.stale {
		return
	}
	written := []bool{c.writeAll(recoveryPoints), c.writeAll(logStartOffsets), c.writeAll(highWatermarks), c.writeAll(cleanedOffsets)}
	c.stale = slices.Contains(written, false) // retried before the next partition is created
}

// remembered reports whether any checkpoint has a nonzero offset for r.
func (c *checkpointer) remembered(r *Replica) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	d := r.directory()
	for name := range checkpointed {
		if c.storedLocked(name, d)[r.partition()] > 0 {
			return true
		}
	}
	return false
}

// lower rewrites the checkpoints whose offset for r is higher than the replica's own.
func (c *checkpointer) lower(r *Replica) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	d, tp := r.directory(), r.partition()
	for _, name := range []string{recoveryPoints, cleanedOffsets, highWatermarks, logStartOffsets} {
		if at, _ := checkpointed[name].offset(r, r.log()); c.storedLocked(name, d)[tp] <= max(at, 0) {
			continue
		}
		if err := c.writeLocked(name, d); err != nil {
			return &partlog.Fault{Op: "write the " + name, Path: d.Path(), Err: err}
		}
	}
	return nil
}

// written returns the offset that this process last wrote to a checkpoint for r, or 0.
func (c *checkpointer) written(name string, r *Replica) int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return r.directory().written[name][r.partition()]
}
