package partlog

import (
	"encoding/json"
	"errors"
	"path"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/checkpoint"
	"sluice/storage/epoch"
	"sluice/storage/producer"
	"sluice/storage/vfs"
)

// A tiered log (KIP-405) deletes local segments that have a copy in remote storage, and keeps its log
// start offset and leader epochs. It never reads the copies: below the local log start offset, Read
// returns *OffsetOutOfRange and the caller asks Offloaded.

// TieredFile records which segments a tiered log has deleted on purpose. The log start offset cannot,
// because it stays behind. Kafka ignores the file. See docs/reference/formats/log.md.
const TieredFile = "sluice-tiered"

// starts is the content of TieredFile.
type starts struct {
	Log   int64 `json:"log_start_offset"`
	Local int64 `json:"local_log_start_offset"`
}

// readStarts returns nil if the file is missing or invalid.
func readStarts(fsys vfs.FS, dir string) *starts {
	var s starts
	content, err := checkpoint.ReadFile(fsys, path.Join(dir, TieredFile), 1<<10)
	if err != nil || json.Unmarshal(content, &s) != nil || s.Log < 0 || s.Local < s.Log {
		return nil
	}
	return &s
}

// OffloadedTo returns the offset below which the log in dir has deleted its uploaded segments. known
// is false if the directory has no record of that.
func OffloadedTo(fsys vfs.FS, dir string) (offset int64, known bool) {
	if s := readStarts(fsys, dir); s != nil {
		return s.Local, true
	}
	return 0, false
}

func (l *Log) saveStartsLocked(s starts) error {
	if l.saved != nil && *l.saved == s {
		return nil
	}
	content, _ := json.Marshal(s) // cannot fail for these types
	if err := checkpoint.WriteFile(l.fs, path.Join(l.dir, TieredFile), append(content, '\n')); err != nil {
		return err
	}
	l.saved = &s
	return nil
}

// ensureStartsLocked precedes the second segment of a tiered log. Without the file, a lost first segment
// would pass for one that Kafka has offloaded.
func (l *Log) ensureStartsLocked() error {
	if l.saved != nil || !l.config.Load().Tiered {
		return nil
	}
	err := l.saveStartsLocked(starts{l.logStart.Load(), l.start.Load()})
	if vfs.Passing(err) && !vfs.SyncFailed(err) {
		return nil // only a closed segment can be offloaded to free the disk; retention writes the file later
	}
	return err
}

// resetStartsLocked is saveStartsLocked for a log that starts again. A stale file would hide the loss of
// its new segments, but a log that has neither a file nor a remote part needs none.
func (l *Log) resetStartsLocked(s starts) error {
	if l.saved == nil && s.Log == s.Local {
		return nil
	}
	return l.saveStartsLocked(s)
}

// openStarts sets both start offsets, given the first local one that can be read.
func (l *Log) openStarts(local int64) {
	whole := local
	if l.config.Load().Tiered {
		whole = l.logStart.Load()
		if l.saved != nil {
			whole = max(whole, l.saved.Log) // the checkpoint may lag
		}
		// After LowerLogStartOffset, the first segment can begin with records that only some replicas still have.
		if s := l.saved; s != nil && s.Log < s.Local && s.Local <= l.end.Load() && floor(l.list(), s.Local) == 0 {
			local = max(local, s.Local)
		}
	}
	l.start.Store(local)
	l.logStart.Store(min(whole, local))
}

// LocalLogStartOffset is the first offset that Read returns. It is above the log start offset only in a
// tiered log.
func (l *Log) LocalLogStartOffset() int64 { return l.start.Load() }

// Offloaded reports whether an offset belongs to the log, but is only in remote storage.
func (l *Log) Offloaded(offset int64) bool {
	return offset < l.start.Load() && offset >= l.logStart.Load() && l.config.Load().Tiered
}

// copied is the end of the records that remote storage holds, and the leader epoch of the last.
type copied struct {
	to        int64
	lastEpoch record.LeaderEpoch
}

// SetCopied tells a tiered log that remote storage holds its records from the local log start offset up
// to an offset, so that Retain may delete them. lastEpoch is the copy's last leader epoch. It keeps the
// call from applying to records that a truncation has since replaced.
func (l *Log) SetCopied(to int64, lastEpoch record.LeaderEpoch) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.config.Load().Tiered {
		l.copied = copied{to, lastEpoch}
	}
}

// OffloadDue returns where the local log would start after Retain or, on a full disk, after Reclaim, if
// remote storage held the records up to an offset. It changes nothing.
func (l *Log) OffloadDue(nowMs, highWatermark, copiedTo int64, full bool) (int64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.shrinkableLocked(); err != nil {
		return 0, err
	}
	l.atLocked(nowMs)
	due, err := l.dueLocallyLocked(l.config.Load(), highWatermark, full)
	return l.list()[l.offloadableLocked(due, min(copiedTo, highWatermark))].BaseOffset(), err
}

// offloadableLocked counts those of the due oldest segments that are flushed and end by an offset.
func (l *Log) offloadableLocked(due int, to int64) int {
	return min(due, max(floor(l.list(), min(to, l.recoveryPoint.Load())), 0))
}

// switchTiering applies a config that turns tiering on or off. Turning it off gives up the remote part.
func (l *Log) switchTiering(c *Config) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.config.Store(c)
	l.copied = copied{}
	l.advanceStartLocked(l.start.Load())
}

// offloadLocked applies local retention, which deletes only what has a copy. On a full disk it deletes
// all of that.
func (l *Log) offloadLocked(c *Config, highWatermark int64, full bool) (deleted int, err error) {
	due, err := l.dueLocallyLocked(c, highWatermark, full)
	if err == nil && due == len(l.list()) && l.Stopped() == nil {
		l.noteArrivalLocked()
		_, err = l.rollLocked(l.end.Load()) // only a closed segment is uploaded
	}
	if err != nil {
		return 0, err
	}
	segments := l.list()
	n := l.offloadableLocked(due, min(l.copiedToLocked(), highWatermark))
	// The file also follows a purge. MissingHead would otherwise let the purged segments explain a lost one.
	recorded := l.saved != nil && l.saved.Local >= segments[0].BaseOffset()
	if n == 0 && (recorded || !segments[0].Created()) {
		return 0, nil
	}
	// The deleted records can no longer rebuild the producer state and the leader epochs, so those
	// must be durable first, wherever a crash stops the deletion. The recovery point vouches for the epochs.
	var bases []int64
	for _, s := range segments[1 : n+1] {
		bases = append(bases, s.BaseOffset())
	}
	err = l.snapshots.Sync(bases)
	if err == nil {
		err = l.saveStartsLocked(starts{l.logStart.Load(), max(segments[n].BaseOffset(), l.start.Load())})
	}
	if vfs.Passing(err) && !vfs.SyncFailed(err) {
		return 0, nil // the next call tries again
	}
	if err != nil {
		return 0, err
	}
	return l.deleteOldestLocked(n)
}

// dueLocallyLocked counts the oldest segments that breach local retention: on a full disk, all closed ones.
func (l *Log) dueLocallyLocked(c *Config, highWatermark int64, full bool) (int, error) {
	if full {
		return len(l.list()) - 1, nil
	}
	local := &Config{Tiered: true, RetentionMs: c.LocalRetentionMs, RetentionBytes: c.LocalRetentionBytes}
	bySize, sizeErr := l.countOldestLocked(highWatermark, l.beyondSizeLocked(local))
	byTime, timeErr := l.countOldestLocked(highWatermark, l.beyondTimeLocked(local))
	// Each roll leads to an upload and another call, so old timestamps must not cause one every time.
	if l.ArrivedAfterMs(l.last().BaseOffset()) > l.nowMs-c.LocalRetentionMs {
		byTime = min(byTime, len(l.list())-1)
	}
	return max(bySize, byTime), errors.Join(sizeErr, timeErr)
}

func (l *Log) copiedToLocked() int64 {
	if c := l.copied; c.to <= l.end.Load() && l.epochs.ForOffset(c.to-1) == c.lastEpoch {
		return c.to
	}
	return 0
}

// localTruncationPoint returns where a truncation to offset must cut. A log that would end inside its
// remote part could not rebuild its producer state, so it starts again from its log start offset.
func (l *Log) localTruncationPoint(offset int64) int64 {
	if offset < l.start.Load() {
		return min(offset, l.logStart.Load())
	}
	return offset
}

// Head describes the remote part of a tiered log: all that a log needs to continue after it.
type Head struct {
	StartOffset, EndOffset int64         // the end is exclusive
	Epochs                 []epoch.Entry // ascending; those outside the offsets are ignored
	Producers              []byte        // a producer snapshot at EndOffset
}

// Head returns the log's remote part, which may be empty.
func (l *Log) Head() (Head, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	h := Head{StartOffset: l.logStart.Load(), EndOffset: l.start.Load(), Epochs: l.Epochs()}
	producers := l.newProducerTable()
	if h.StartOffset < h.EndOffset {
		if _, err := l.snapshots.LoadLatest(producers, h.EndOffset, l.nowMs, l.expirationMs.Load()); err != nil {
			return Head{}, &Fault{Op: "read a producer snapshot", Path: l.dir, Err: err}
		}
	}
	h.Producers = producers.Append(nil)
	return h, nil
}

// ErrNotTiered rejects a remote part for a log whose config does not allow one.
var ErrNotTiered = errors.New("the log is not tiered")

// StartAfter removes all local records, and continues the log after a remote part. The caller then
// checkpoints as after a truncation.
func (l *Log) StartAfter(h Head) error {
	if h.StartOffset >= h.EndOffset {
		return l.TruncateFullyAndStartAt(h.EndOffset)
	}
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	if !l.config.Load().Tiered {
		return ErrNotTiered // it would take the remote part for deleted
	}
	producers := l.newProducerTable()
	if err := producers.Load(h.Producers, h.EndOffset, l.nowMs, l.expirationMs.Load()); err != nil {
		return err
	}
	l.noteTruncationLocked(h.EndOffset)
	l.truncations.Add(1)
	defer l.truncations.Add(1)
	if err := l.startAfterLocked(h, producers); err != nil {
		return l.failedRenamingLocked("start after the remote part", err)
	}
	return nil
}

// startAfterLocked creates the segment last. After a crash before that, Open finds an empty log at the
// log start offset and discards the rest.
func (l *Log) startAfterLocked(h Head, producers *producer.Table) error {
	if err := l.emptyLocked(starts{h.StartOffset, h.EndOffset}); err != nil {
		return err
	}
	l.producers.TakeOver(producers)
	if err := l.epochs.Replace(epochsBelow(h.Epochs, h.EndOffset), h.EndOffset); err != nil {
		return err
	}
	l.epochs.TruncateFromStart(h.StartOffset)
	if err := l.snapshots.Take(&l.producers); err != nil {
		return err
	}
	if err := errors.Join(l.snapshots.Sync(l.snapshots.Unsynced()), l.syncDirLocked()); err != nil {
		return err
	}
	return l.persistEndLocked()
}

// LowerLogStartOffset moves the log start offset back to one from which remote storage still has the records.
// epochs are their leader epochs. The caller then checkpoints as after a truncation.
func (l *Log) LowerLogStartOffset(offset int64, epochs []epoch.Entry) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	start := l.logStart.Load()
	switch {
	case !l.config.Load().Tiered:
		return ErrNotTiered
	case offset < 0:
		return l.outOfRange(offset)
	case offset >= start:
		return nil
	}
	history := epochsBelow(epochs, start)
	for _, own := range l.Epochs() {
		if len(history) == 0 || own.Epoch != history[len(history)-1].Epoch {
			history = append(history, own)
		}
	}
	// After a crash before the second write, Open trims the epochs again.
	err := l.epochs.Replace(history, l.end.Load())
	if err == nil {
		err = l.saveStartsLocked(starts{offset, l.start.Load()})
	}
	if err != nil {
		return l.failed("lower the log start offset", err)
	}
	l.logStart.Store(offset)
	return nil
}

func epochsBelow(entries []epoch.Entry, offset int64) []epoch.Entry {
	return slices.DeleteFunc(slices.Clone(entries), func(e epoch.Entry) bool { return e.StartOffset >= offset })
}
