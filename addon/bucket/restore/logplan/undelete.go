package logplan

// Taking back a purge or an expiry, whose segments are still in the store.

import (
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/grace"
	"sluice/protocol/ext/keep"
	"sluice/storage/epoch"
)

// Retention is a topic's total retention at one time.
type Retention struct {
	keep.Rule
	Bytes  int64 // negative for no limit
	NowMs  int64
	Queued bool // a queue may need any record
}

// Undeletion is how a log's start moves back.
type Undeletion struct {
	// Spans cover the offsets from the new log start offset to the present one, and the first has a segment.
	// One without a segment stands for records that were deleted before their upload.
	Spans []catalog.Span
	// Expired counts the earlier offsets that stay deleted, because retention would delete them again.
	Expired int64

	history []epoch.Entry // of the log, from the first span on or earlier
}

// MostDeleted returns the best log, or nil, with the start offset of the replica that has deleted most. A plan
// for it completes an interrupted undeletion.
func (p Partition) MostDeleted() *Log {
	best := p.Assess().Best.Log
	if best == nil {
		return nil
	}
	l := *best
	for _, r := range p.Replicas {
		if r.Log != nil && r.Log.StartOffset <= l.EndOffset {
			l.StartOffset = max(l.StartOffset, r.Log.StartOffset)
		}
	}
	return &l
}

// Undelete plans how a log returns to an earlier start offset, as far as its copies allow. deleted is the
// partition's grace record.
func Undelete(l *Log, remote *catalog.Partition, deleted grace.Record, from int64, r Retention) (u Undeletion) {
	known := deleted.History(catalog.ExtendBack(l.Epochs, l.History))
	lineage := catalog.Lineage{Remote: remote, History: known, LogEndOffset: l.EndOffset}.Completed()
	u.history = lineage.History
	// Below RetiredTo, a missing segment has been erased, and its offsets must not come back as a gap.
	// If the log or a copy has that offset, the erased segment was of a discarded history.
	if _, held := lineage.At(remote.RetiredTo - 1); !held && remote.RetiredTo <= l.StartOffset {
		from = max(from, remote.RetiredTo)
	}
	var bytes int64
	for span := range lineage.Spans(from, l.EndOffset) {
		if span.Segment != nil {
			bytes += int64(span.Bytes)
		}
		if span.From < l.StartOffset {
			span.To = min(span.To, l.StartOffset)
			u.Spans = append(u.Spans, span)
		}
	}
	for ; len(u.Spans) > 0; u.Spans = u.Spans[1:] {
		first := u.Spans[0]
		if first.Segment == nil {
			continue
		}
		bytes -= int64(first.Bytes)
		tooOld := r.Removes(keep.Record{AgeMs: r.NowMs - first.NewestMs(), SinceWriteMs: r.NowMs - first.StartedMs, Needed: r.Queued})
		tooLarge := r.Bytes >= 0 && bytes >= r.Bytes
		if !tooOld && !tooLarge {
			break
		}
		u.Expired += first.To - first.From
	}
	return u
}

// OffsetsBelow counts the offsets below one that come back with their records.
func (u Undeletion) OffsetsBelow(offset int64) (n int64) {
	for _, span := range u.Spans {
		if span.Segment != nil {
			n += max(min(span.To, offset)-span.From, 0)
		}
	}
	return n
}

// History returns the leader epochs from the new log start offset to another offset.
func (u Undeletion) History(to int64) []epoch.Entry {
	if len(u.Spans) == 0 {
		return nil
	}
	return catalog.EpochsBetween(u.history, u.Spans[0].From, to)
}
