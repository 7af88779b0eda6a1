package partlog

import (
	"slices"

	"sluice/protocol/record"
)

// A resumption is a producer snapshot inside the first segment that a recovery scans, or at its end. An
// empty active segment has no file, so that segment can be one that the cleaner has rewritten. Its batches
// alone would not say what each producer has sent last, or when.
type resumption struct {
	log *Log
	at  int64 // of the snapshot; noResumption if there is none, or once it is loaded or removed
}

const noResumption = -1

// loadProducersBefore begins a recovery at a segment's base offset. Of the later snapshots it keeps only
// the last that flushed records vouch for.
func (l *Log) loadProducersBefore(base int64) (*resumption, error) {
	r := &resumption{log: l, at: noResumption}
	for _, at := range slices.Backward(slices.Clone(l.snapshots.Offsets())) {
		switch {
		case l.continues(at) && at <= base:
			continue
		case l.continues(at) && at <= l.recoveryPoint.Load() && r.at == noResumption:
			r.at = at
			continue
		}
		if err := l.snapshots.Remove(at); err != nil {
			return nil, err
		}
	}
	return r, l.loadProducersLocked(base)
}

// firstStored returns the offset from which the segments have the batches. It is below the log's start
// until the deleted records have left the disk. Their producers may still retry them, so they count.
func (l *Log) firstStored() int64 { return min(l.start.Load(), l.list()[0].BaseOffset()) }

// continues reports whether the segments have all batches after a producer snapshot.
func (l *Log) continues(snapshot int64) bool { return snapshot > 0 && snapshot >= l.firstStored() }

// after replaces the replayed state by the snapshot, if that follows a batch.
func (r *resumption) after(header record.Batch) error {
	if header.NextOffset() != r.at {
		return nil
	}
	l, stored := r.log, r.log.newProducerTable()
	r.at = noResumption
	_, err := l.snapshots.LoadLatest(stored, header.NextOffset(), l.nowMs, l.expirationMs.Load())
	if err == nil && stored.EndOffset() == header.NextOffset() { // otherwise it was damaged
		l.producers.TakeOver(stored)
		l.countProducersLocked()
	}
	return err
}

// end removes a snapshot that the scan has not reached. It describes records that the log has lost.
func (r *resumption) end() error {
	at := r.at
	r.at = noResumption
	if at == noResumption {
		return nil
	}
	return r.log.snapshots.Remove(at)
}
