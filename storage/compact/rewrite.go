package compact

import (
	"errors"
	"fmt"
	"math"

	"sluice/protocol/record"
	"sluice/storage/partlog"
	"sluice/storage/producer"
	"sluice/storage/segment"
)

// rewriter copies retained records to new segments. It starts at the beginning of the log, because
// a key's older records may be anywhere.
type rewriter struct {
	cleaner *Cleaner
	task    Task
	run     *partlog.Cleaning
	txns    *transactions
	// latest knows the records below indexedTo. All later ones stay.
	latest    index
	indexedTo int64

	last    map[record.ProducerID]producer.LastRecord
	cleaned *segment.Segment // the segment being written
	// bytes written to it since the last sync
	unsynced int
	// spare is the disk space that it must leave.
	spare int64
	// keepFrom is the offset from which its tombstones and markers must stay.
	keepFrom int64
	// removedTo is above the last expired tombstone or marker that it lacks, or 0.
	removedTo int64

	// State of the current batch.
	expired       bool // its tombstones, or its marker, may be removed
	keptTombstone bool
	dropAll       bool
}

// rewrite replaces old with one segment. next is the following segment's base offset.
func (w *rewriter) rewrite(old []*segment.Segment, next int64) error {
	base := old[0].BaseOffset()
	cleaned, err := w.run.Create(base)
	if err != nil {
		return failed(w.run, nil, err)
	}
	w.cleaned, w.unsynced, w.last = cleaned, 0, w.run.LastRecords()
	// A tombstone that another replica has compacted arrives with its delete horizon. If it went
	// together with its value, a reader that has just got the value would have no time to reach it.
	w.keepFrom = min(w.task.Replicas.KeepFrom(), w.task.Candidate.FirstDirtyOffset)
	w.removedTo, w.spare = 0, w.spareBytes()
	w.cleaner.out = w.cleaner.out[:0]
	w.txns.kept = func(t segment.AbortedTxn) error {
		if err := cleaned.AppendAborted(t); err != nil {
			return w.run.Fault(err)
		}
		return nil
	}
	if err := w.fill(old, next); err != nil {
		return errors.Join(err, w.run.Discard(cleaned))
	}
	w.cleaner.stats.SegmentsBefore += len(old)
	w.cleaner.stats.SegmentsAfter++
	w.cleaner.stats.WrittenBytes += cleaned.Size()
	return w.reclaim(cleaned.Size())
}

func (w *rewriter) fill(old []*segment.Segment, next int64) error {
	for i, s := range old {
		if err := w.cleaner.read(w.run, s, baseAfter(old, i, next), w.txns, &w.cleaner.stats.ReadBytes, w.batch); err != nil {
			return err
		}
		if err := w.flush(); err != nil {
			return err
		}
	}
	return w.task.Replicas.Swap(w.removedTo, w.indexedTo, func() error { return w.run.Replace(w.cleaned, old, w.task.NowMs) })
}

// batch buffers a batch's retained records.
func (w *rewriter) batch(b record.Batch) error {
	nowMs := w.task.NowMs + w.task.Log.AgedMs(-1)
	retention := record.Retention{Keep: w.keep, KeepEmpty: w.keepEmpty(b), DeleteHorizonMs: nowMs + w.task.DeleteRetentionMs}
	w.expired = b.HasDeleteHorizon() && b.BaseTimestamp() <= nowMs && b.LastOffset() < w.keepFrom
	w.keptTombstone = false
	if b.IsControl() {
		idle, err := w.txns.control(b)
		if err != nil {
			return bad(err)
		}
		// A marker whose records are gone first gets a delete horizon: a consumer may have just
		// read them.
		retention.SetHorizon = idle
		// A marker whose batch must stay keeps its record. aiokafka and kafka-python crash on a
		// control batch without one.
		w.dropAll = idle && w.expired && !retention.KeepEmpty
		if w.dropAll {
			w.removedTo = b.NextOffset()
		}
		retention.Keep = func(record.View) bool { return !w.dropAll }
	} else {
		w.dropAll = w.txns.records(b)
	}
	stats := &w.cleaner.stats
	if w.dropAll && !retention.KeepEmpty {
		stats.ReadRecords += int64(b.Count())
		return nil
	}
	if b.BaseOffset() < w.indexedTo { // later keys would be hashed for nothing
		if err := w.latest.prepare(b); err != nil {
			return err
		}
	}
	out, counts, err := w.cleaner.filter.Apply(w.cleaner.out, b, retention)
	w.cleaner.out = out
	stats.ReadRecords += int64(counts.Read)
	stats.KeptRecords += int64(counts.Kept)
	if err != nil {
		return bad(err)
	}
	// Compaction gives a delete horizon to every tombstone that it keeps. So the checkpoint is not this
	// log's, as after a restore from a backup, and the key's value may still be there when the tombstone expires.
	claimedClean := b.LastOffset() >= w.task.Log.LogStartOffset() && b.LastOffset() < w.task.Candidate.FirstDirtyOffset
	if claimedClean && w.keptTombstone && !b.HasDeleteHorizon() {
		return &neverCompacted{max(b.BaseOffset(), w.task.Log.LogStartOffset())}
	}
	if len(out) >= w.cleaner.BufferBytes {
		return w.flush()
	}
	return nil
}

// neverCompacted means that the log is dirty from an offset on, although its checkpoint is higher.
type neverCompacted struct{ offset int64 }

func (e *neverCompacted) Error() string {
	return fmt.Sprintf("offset %d was never compacted", e.offset)
}

func bad(err error) error {
	// An I/O error is not a bad batch.
	if errors.As(err, new(*partlog.Fault)) {
		return err
	}
	return &badBatch{err: err}
}

// keep reports whether to retain a record.
func (w *rewriter) keep(v record.View) bool {
	switch {
	case w.dropAll:
		return false
	case v.Offset >= w.indexedTo:
		return true
	case v.Key == nil:
		w.cleaner.stats.NoKeyRecords++
		return false
	case w.latest.superseded(v):
		return false
	case v.HasValue:
		return true
	case w.expired:
		w.removedTo = v.Offset + 1
		return false
	}
	w.keptTombstone = true
	return true
}

// keepEmpty reports whether to keep an empty batch, to preserve its producer's sequence or the
// log's last offset.
func (w *rewriter) keepEmpty(b record.Batch) bool {
	if b.NextOffset() == w.task.HighWatermark {
		return true
	}
	last, ok := w.last[b.ProducerID()]
	if !b.HasProducerID() || !ok {
		return false
	}
	if last.Offset != record.NoOffset {
		return b.LastOffset() == last.Offset
	}
	return b.IsControl() && b.ProducerEpoch() == last.Epoch
}

// flush writes the buffered batches.
func (w *rewriter) flush() error {
	out := w.cleaner.out
	if len(out) == 0 {
		return nil
	}
	w.cleaner.out = out[:0]
	if cap(out) > maxKeptBytes {
		w.cleaner.out = nil
	}
	if w.cleaned.Size()+int64(len(out)) > math.MaxInt32 {
		return &badBatch{err: fmt.Errorf("compacted segment would have more than %d bytes", math.MaxInt32)}
	}
	if err := w.cleaner.Pace(len(out)); err != nil {
		return err
	}
	if freeBytes(w.run)-int64(len(out)) < w.spare {
		return ErrNoSpace
	}
	if err := w.cleaned.Append(out, w.task.IndexIntervalBytes); err != nil {
		return w.run.Fault(err)
	}
	w.unsynced += len(out)
	if w.unsynced >= syncBytes {
		w.unsynced = 0
		if err := w.cleaned.SyncLog(); err != nil {
			return w.run.Fault(err)
		}
	}
	return nil
}

// syncBytes bounds unsynced output, which keeps the wait for a compaction to end short.
const syncBytes = 16 << 20
