package replica

// This file carries out the decisions of package removal.
//
// The cleaner swaps segments while followers fetch them, and neither holds the write lock meanwhile.
// So the cleaner raises the bounds and counts the removal before its swap, and a fetch that sees the
// count change during its read discards what it has read.

import (
	"errors"
	"io/fs"
	"math"
	"os"
	"path"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/replication/internal/removal"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// removals is a replica's state for package removal. The write lock guards the fields that are not
// atomic.
type removals struct {
	// bounds describes the log. saved is what its file holds, and differs if the last write has
	// failed, or if opening the log has changed the bounds.
	bounds, saved removal.Bounds
	// hasFile is set once the log has a valid file. Without one, saved is zero.
	hasFile   bool
	followers removal.Followers
	// admitsFrom and compactedTo are bounds.AdmitsFrom and bounds.CompactedTo, or math.MaxInt64 while the
	// bounds are partial. A fetch from admitsFrom on needs no admission.
	admitsFrom, compactedTo atomic.Int64
	restoredTo              atomic.Int64 // bounds.RestoredTo
	// begun counts the swaps that remove tombstones or markers.
	begun atomic.Int64
}

func (m *removals) set(b removal.Bounds) {
	m.bounds = b
	m.restoredTo.Store(b.RestoredTo)
	if b.Partial {
		b = removal.Bounds{RemovedTo: math.MaxInt64, CompactedTo: math.MaxInt64}
	}
	m.admitsFrom.Store(b.AdmitsFrom())
	m.compactedTo.Store(b.CompactedTo)
}

// readBounds returns the bounds in a partition directory. A damaged file counts as none.
func (r *Replica) readBounds() (b removal.Bounds, valid bool, err error) {
	name := r.boundsPath()
	content, err := checkpoint.ReadFile(r.set.options.FS, name, 1<<10)
	if errors.Is(err, fs.ErrNotExist) {
		return b, false, nil
	}
	if err != nil && !errors.As(err, new(*checkpoint.Corrupt)) {
		return b, false, &partlog.Fault{Op: "read", Path: name, Err: err}
	}
	b, err = removal.Decode(content)
	if err != nil {
		r.logger().Warn("ignoring a damaged file; assuming that the whole log is compacted", zap.String("file", name), zap.Error(err))
	}
	return b, err == nil, nil
}

func (r *Replica) boundsPath() string {
	return path.Join(r.directory().dir.PartitionPath(r.partition()), removal.File)
}

// openBounds loads the bounds of a log that was found on disk, before the replica is published. It
// returns the high watermark that they prove.
func (r *Replica) openBounds(found checkpoints) (committedEnd int64, err error) {
	saved, hasFile, err := r.readBounds()
	if err != nil {
		return 0, err
	}
	// The cleaner checkpoint has no checksum, so it counts only as far as the high watermark confirms it.
	cleanedTo := min(found.cleanedTo, found.highWatermark)
	// Kafka or an earlier release may also have copied gaps beyond it from another replica.
	if !hasFile && r.config.Load().Log.Compact {
		cleanedTo = found.highWatermark
	}
	r.removals.saved = saved
	r.removals.hasFile = hasFile
	r.removals.set(saved.Opened(cleanedTo, r.LogStartOffset(), r.LogEndOffset()))
	return saved.CompactedTo, nil
}

// createBoundsFile gives the log of a compacted topic its file, unless it has one. Otherwise the next
// start would assume that all of it is compacted, and a follower that lacks one record would copy it again.
//
// That copy is all that a lost file costs. So an error is ignored, and the file is synced only before the
// next checkpoint of the high watermarks, up to which that start would assume it.
func (r *Replica) createBoundsFile() {
	if !r.config.Load().Log.Compact {
		return
	}
	r.writer.Lock()
	defer r.writer.Unlock()
	if r.removals.hasFile {
		return
	}
	f, err := r.set.options.FS.OpenFile(r.boundsPath(), os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return
	}
	_, err = f.WriteAt(r.removals.bounds.Encode(), 0)
	if errors.Join(err, f.Close()) == nil {
		r.directory().dir.FileCreated(r.partition(), removal.File)
		r.removals.saved = r.removals.bounds
		r.removals.hasFile = true
	}
}

// saveBoundsLocked changes the bounds, and makes them durable unless the file already holds them.
func (r *Replica) saveBoundsLocked(next removal.Bounds) error {
	r.removals.set(next)
	if next == r.removals.saved {
		return nil
	}
	if err := writeBounds(r.set.options.FS, r.directory().dir.PartitionPath(r.partition()), next); err != nil {
		return err
	}
	r.removals.saved = next
	r.removals.hasFile = true
	return nil
}

func writeBounds(fsys vfs.FS, dir string, b removal.Bounds) error {
	name := path.Join(dir, removal.File)
	if err := checkpoint.WriteFile(fsys, name, b.Encode()); err != nil {
		return &partlog.Fault{Op: "write", Path: name, Err: err}
	}
	return nil
}

// noteCompactionLocked precedes the append of fetched batches. Once this replica leads, it must know that
// it lacks whatever its own leader had removed. The topic's cleanup.policy may have changed since then.
func (r *Replica) noteCompactionLocked(f partition.Fetched) error {
	next := r.removals.bounds
	if f.EndsBackup || removal.ShowsCompaction(f.Batches, f.FetchOffset, f.HighWatermark) {
		next.Partial = true
	}
	if f.EndsBackup {
		next.RestoredTo = f.HighWatermark
	}
	// A copy of a restored log lacks the same markers, and must turn the same followers away once it leads.
	if f.RestoredTo > f.FetchOffset {
		next.Partial = true
		next.RestoredTo = min(f.RestoredTo, removal.EndOf(f.Batches))
	}
	return r.saveBoundsLocked(next) // a full disk may also have kept an earlier change from the file
}

// settleBoundsLocked ends the partial state of the bounds, if they have it.
func (r *Replica) settleBoundsLocked(committedEnd int64) error {
	if !r.removals.bounds.Partial {
		return nil
	}
	return r.saveBoundsLocked(r.removals.bounds.Settled(committedEnd))
}

// admit decides whether this leader serves a follower's fetch.
func (r *Replica) admit(fetch partition.FollowerFetch, now *role) (removal.Verdict, error) {
	if fetch.FetchOffset >= r.removals.admitsFrom.Load() {
		return removal.Serve, nil
	}
	r.writer.Lock()
	defer r.writer.Unlock()
	if r.role.Load() != now {
		return removal.Refuse, nil // the log may have been truncated, so its epoch start says nothing
	}
	// A partial log leads only after an accepted loss, which makes all of its records committed.
	err := r.settleBoundsLocked(now.epochStartOffset)
	// The controller could elect a member of the ISR just after it has discarded its log. Any follower may have
	// the only healthy copy of what is damaged here.
	inSync := r.writer.state.InSync(fetch.Broker)
	needed := inSync || r.quarantined()
	from := r.removals.bounds.AdmitsFrom()
	if inSync { // it has been restored too, or has copied this log
		from = r.removals.bounds.RemovedTo
	}
	return r.removals.followers.Admit(fetch, from, needed), err
}

// noteISRLocked takes each new registration.
func (r *Replica) noteISRLocked(registration partition.Registration) {
	r.removals.followers.InSync(registration.ISR)
	// No replica has a log from before the restore any more. If the mark stayed, each restart of a follower
	// of an idle partition would cost a full copy.
	if next := r.removals.bounds; next.RestoredTo > 0 && len(registration.ISR) == len(registration.Replicas) {
		next.RestoredTo = 0
		_ = r.saveBoundsLocked(next) // a file that keeps the mark costs at most that copy
	}
}

// KeepFrom implements compact.Replicas.
func (l cleanerLog) KeepFrom() int64 {
	nowMs, waitMs := l.set.LagClockMs(), l.set.options.Broker().Cleaner.ReplicaWaitMs
	l.writer.Lock()
	defer l.writer.Unlock()
	return l.removals.followers.KeepFrom(l.writer.state.Followers(), l.HighWatermark(), nowMs, waitMs)
}

// Swap implements compact.Replicas.
func (l cleanerLog) Swap(removedTo, compactedTo int64, swap func() error) error {
	if err := l.beginRemoval(removedTo, compactedTo); err != nil {
		return err
	}
	defer l.endRemoval()
	return swap()
}

func (r *Replica) beginRemoval(removedTo, compactedTo int64) error {
	r.writer.Lock()
	defer r.writer.Unlock()
	if err := r.Gone(); err != nil {
		return err // the directory may belong to a new topic of the same name
	}
	if max(removedTo, compactedTo) > r.HighWatermark() {
		return partlog.ErrChanged // the log was truncated, and the bounds would cover uncommitted records
	}
	if err := r.saveBoundsLocked(r.removals.bounds.Compacted(removedTo, compactedTo)); err != nil {
		return err
	}
	if removedTo > 0 {
		r.removals.followers.BeginRemoval(removedTo)
		r.removals.begun.Add(1)
	}
	return nil
}

func (r *Replica) endRemoval() {
	r.writer.Lock()
	defer r.writer.Unlock()
	r.removals.followers.EndRemoval()
}
