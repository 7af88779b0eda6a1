package partlog

import (
	"errors"
	"math"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/producer"
	"sluice/storage/segment"
)

// verifyIndexes checks the indexes of the first n segments, which recovery does not scan, and
// rebuilds the wrong ones. It reads a segment's batch headers only if the manifest does not
// vouch for the segment.
func (l *Log) verifyIndexes(f dirListing, n int) error {
	segments, auditor := l.list(), auditor{log: l}
	for i, s := range segments[:n] {
		next := int64(math.MaxInt64)
		if i+1 < len(segments) {
			next = segments[i+1].BaseOffset()
		}
		problem, err := s.Check(f.segments[s.BaseOffset()], next)
		if err != nil {
			return err
		}
		if problem == "" && f.manifest.vouchesFor(s) {
			f.manifest.restoreEmptyRuns(s)
			continue
		}
		a, err := auditor.audit(s)
		if err != nil {
			return err
		}
		if i+1 < len(segments) {
			l.noteShort(s, a, f.manifest, next)
		}
		if problem == "" {
			problem = a.mismatch()
		}
		report := Recovery{SegmentBase: s.BaseOffset(), SegmentsLeft: len(segments) - i}
		if problem != "" {
			segments[i], err = s.Rebuilt(l.config.Load().IndexIntervalBytes, a.aborted)
			if err != nil {
				segments[i] = s
				return err
			}
			s.Close() // there are no readers yet
			report.Repaired = problem + ", rebuilt"
		}
		l.report(report)
		if a.UnreadBytes > 0 {
			l.markUnverifiedLocked(segments[i], a.NextOffset)
		}
	}
	return nil
}

// markUnverifiedLocked keeps a damaged segment out of the manifest, so that the next Open audits it
// again: by then its log file may have been restored. A truncation to unreadableFrom or below
// removes the damage, and the mark with it.
func (l *Log) markUnverifiedLocked(s *segment.Segment, unreadableFrom int64) {
	if l.unverified == nil {
		l.unverified = map[*segment.Segment]int64{}
	}
	l.unverified[s] = unreadableFrom
}

// rebuiltLocked rebuilds the indexes of a segment. The result replaces s, which the caller closes.
func (l *Log) rebuiltLocked(s *segment.Segment) (*segment.Segment, error) {
	a, err := (&auditor{log: l}).audit(s)
	if err != nil {
		return nil, err
	}
	rebuilt, err := s.Rebuilt(l.config.Load().IndexIntervalBytes, a.aborted)
	if err == nil && a.UnreadBytes > 0 {
		l.markUnverifiedLocked(rebuilt, a.NextOffset)
	}
	return rebuilt, err
}

// audit holds what a segment's batches imply and, for comparison, what its indexes contain.
type audit struct {
	segment.Audit
	aborted        []segment.AbortedTxn
	indexedAborted []segment.AbortedTxn
	indexedLargest segment.TimestampOffset
}

// mismatch names an index that contradicts the batches, or returns "".
func (a audit) mismatch() string {
	switch {
	case !slices.Equal(a.aborted, a.indexedAborted):
		return "transaction index missing or wrong"
	case a.UnreadBytes == 0 && a.Largest != a.indexedLargest:
		return "time index wrong"
	}
	return ""
}

// auditor audits segments in ascending order. It carries the producer state from one to the next,
// so that a log without producer snapshots is still read only once.
type auditor struct {
	log       *Log
	producers producer.Table
}

func (r *auditor) audit(s *segment.Segment) (a audit, err error) {
	if err := r.seek(s.BaseOffset()); err != nil {
		return a, err
	}
	a.Audit, a.aborted, err = r.replay(s)
	if err != nil {
		return a, err
	}
	a.indexedLargest, err = s.MaxTimestamp()
	if err != nil {
		return a, err
	}
	err = s.Aborted(func(t segment.AbortedTxn) bool {
		a.indexedAborted = append(a.indexedAborted, t)
		if a.UnreadBytes > 0 && t.LastOffset >= a.NextOffset {
			// The marker is unreadable, so only the index still knows of this abort.
			a.aborted = append(a.aborted, t)
		}
		return true
	})
	if errors.As(err, new(*record.Corrupt)) {
		err = nil // Check, or the reader that met it, has already condemned the index
	}
	return a, err
}

// seek advances the producer state to the base offset of a segment.
func (r *auditor) seek(base int64) error {
	l := r.log
	r.producers.SetLimit(l.budget.perLog())
	loaded := l.newProducerTable()
	found, err := l.snapshots.LoadLatest(loaded, base, l.nowMs, l.expirationMs.Load())
	if err != nil {
		return err
	}
	if found && loaded.EndOffset() >= r.producers.EndOffset() {
		r.producers.TakeOver(loaded)
	}
	segments := l.list()
	for _, s := range segments[max(floor(segments, r.producers.EndOffset()), 0):] {
		if s.BaseOffset() >= base {
			break
		}
		if _, _, err := r.replay(s); err != nil {
			return err
		}
	}
	return nil
}

// replay applies a segment's batches to the producer state and returns the aborts among them.
func (r *auditor) replay(s *segment.Segment) (a segment.Audit, aborted []segment.AbortedTxn, err error) {
	a, err = s.Audit(func(b record.Batch) bool {
		if b.NextOffset() <= r.producers.EndOffset() {
			return true
		}
		update, _, _, err := r.producers.Prepare(b, Replication, 0)
		if err != nil {
			return false
		}
		r.producers.LastStableOffset(b.BaseOffset()) // lets the table drop completed transactions
		if t, ended := r.producers.Apply(update); ended && t.Aborted {
			aborted = append(aborted, segment.AbortedTxn{
				ProducerID: t.ProducerID, FirstOffset: t.FirstOffset, LastOffset: t.LastOffset, LastStableOffset: t.LastStableOffset,
			})
		}
		return true
	})
	segments := r.log.list()
	if next := floor(segments, s.BaseOffset()) + 1; next < len(segments) {
		r.producers.SetEndOffset(segments[next].BaseOffset())
	}
	return a, aborted, err
}
