package catalog

import (
	"iter"
	"slices"
	"sort"

	"sluice/protocol/record"
)

// Lineage is a partition's remote segments as one replica sees them. After an unclean election the
// catalog has copies of records that the log has replaced. Two logs with the same leader epoch at an
// offset are equal up to there, so the epochs tell which copies belong to this log.
type Lineage struct {
	Remote *Partition
	// History holds the log's leader epochs, ascending. It may start before the log start offset, or after
	// it if the epoch checkpoint was lost.
	History      []Epoch
	LogEndOffset int64
}

// Span is the part of a segment that holds the offsets from From to To (exclusive) of the log.
type Span struct {
	*Segment
	From, To int64
}

// ValidTo returns the offset up to which s holds this log's records; its start offset if it holds none.
func (l Lineage) ValidTo(s *Segment) int64 {
	end := max(min(s.EndOffset, l.LogEndOffset), s.StartOffset)
	if len(l.History) == 0 {
		return end
	}
	valid, first := s.StartOffset, l.History[0]
	for i, e := range s.Epochs {
		from, to := max(e.StartOffset, s.StartOffset), end
		if i+1 < len(s.Epochs) {
			to = min(to, s.Epochs[i+1].StartOffset)
		}
		if from >= to {
			continue // an epoch without records
		}
		if to <= first.StartOffset { // before the history, where only the order of epochs is known
			if e.Epoch > first.Epoch {
				return s.StartOffset
			}
			continue
		}
		from = max(from, first.StartOffset)
		next := sort.Search(len(l.History), func(j int) bool { return l.History[j].StartOffset > from })
		if l.History[next-1].Epoch != e.Epoch {
			return valid
		}
		if next < len(l.History) && l.History[next].StartOffset < to {
			return l.History[next].StartOffset
		}
		valid = to
	}
	return end
}

// At returns the newest finished copy that holds an offset. It may have been made to replace a lost one.
func (l Lineage) At(offset int64) (Span, bool) { return l.find(offset, false) }

// WholeAt is At for the copies that belong to this log up to their end.
func (l Lineage) WholeAt(offset int64) (Span, bool) { return l.find(offset, true) }

func (l Lineage) find(offset int64, whole bool) (best Span, found bool) {
	best = Span{From: offset, To: offset}
	for i, s := range slices.Backward(l.Remote.CopiesBefore(offset + 1)) {
		if l.Remote.totals[i].endOffset <= offset {
			break
		}
		if s.EndOffset <= offset || best.Segment != nil && s.Order < best.Order {
			continue
		}
		if to := l.ValidTo(s); to > offset && (!whole || to == s.EndOffset) {
			best.Segment = s
			best.To = to
		}
	}
	return best, best.Segment != nil
}

// CopiedTo returns the end of the run of whole copies that continues from an offset, or that offset.
// A replica may delete its local records in between.
func (l Lineage) CopiedTo(offset int64) int64 {
	for {
		span, found := l.WholeAt(offset)
		if !found {
			return offset
		}
		offset = l.SkipRun(span, l.LogEndOffset).To
	}
}

// Spans yields consecutive spans from an offset until one reaches to. A range that no copy holds is a
// span without a segment.
func (l Lineage) Spans(from, to int64) iter.Seq[Span] {
	return func(yield func(Span) bool) {
		for from < to {
			span, found := l.At(from)
			if !found {
				span.To = l.nextHeld(from, to)
			}
			more := yield(span)
			if !more {
				return
			}
			from = span.To
		}
	}
}

// BytesBefore returns the size of the span's records before an offset. That of a part of a segment is an estimate.
func (s Span) BytesBefore(offset int64) int64 {
	share := float64(min(s.To, offset)-s.From) / float64(s.EndOffset-s.StartOffset)
	return int64(share * float64(s.Bytes))
}

// Bytes returns the size of the Spans of a range of offsets.
func (l Lineage) Bytes(from, to int64) (bytes int64) {
	for from < to {
		span, found := l.At(from)
		if !found {
			from = l.nextHeld(from, to)
			continue
		}
		skipped := l.SkipRun(span, to)
		bytes += span.BytesBefore(to) + skipped.Bytes
		from = skipped.To
	}
	return bytes
}

// Skipped are consecutive copies that belong to the log up to their end, and that no other copy overlaps.
type Skipped struct{ To, Bytes int64 }

// SkipRun returns such copies that follow a span and end before an offset, without a visit of each. If it
// finds none, To is that of the span.
func (l Lineage) SkipRun(span Span, before int64) Skipped {
	p := l.Remote
	first, _ := slices.BinarySearchFunc(p.Copies, span.Segment, ByStart)
	last := min(l.lastWhole(first), len(p.CopiesBefore(before))-1) // is not skipped: a later copy may overlap it
	if last <= first {
		return Skipped{To: span.To}
	}
	return Skipped{To: p.Copies[last].StartOffset, Bytes: p.totals[last-1].bytes - p.totals[first].bytes}
}

// Diverging yields in order the copies that do not belong to this log up to their end.
func (l Lineage) Diverging() iter.Seq[*Segment] {
	return func(yield func(*Segment) bool) {
		for i := 0; i < len(l.Remote.Copies); i = l.lastWhole(i) + 1 {
			if s := l.Remote.Copies[i]; !l.whole(s) {
				more := yield(s)
				if !more {
					return
				}
			}
		}
	}
}

func (l Lineage) whole(s *Segment) bool { return l.ValidTo(s) == s.EndOffset }

// lastWhole returns the index up to which the run of the copy at an index belongs to this log. It returns
// that index if the copy itself does not.
func (l Lineage) lastWhole(first int) int {
	copies := l.Remote.Copies
	if !l.whole(copies[first]) {
		return first
	}
	rest := copies[first+1 : l.Remote.lastOfRun(first)+1]
	return first + sort.Search(len(rest), func(i int) bool { return !l.whole(rest[i]) })
}

// Fills reports whether s has a record of this log, in a range of offsets, that no finished copy holds.
func (l Lineage) Fills(s *Segment, from, to int64) bool {
	for span := range l.Spans(max(from, s.StartOffset), min(to, l.ValidTo(s))) {
		if span.Segment == nil {
			return true
		}
	}
	return false
}

// nextHeld returns the first offset after a missing one that a copy holds, at most limit.
func (l Lineage) nextHeld(missing, limit int64) int64 {
	for _, s := range l.Remote.Copies[len(l.Remote.CopiesBefore(missing+1)):] {
		if l.ValidTo(s) > s.StartOffset {
			return min(s.StartOffset, limit)
		}
	}
	return limit
}

// EndingAt returns the newest finished copy whose last offset and leader epoch are those given, or nil.
func (p *Partition) EndingAt(lastOffset int64, lastEpoch record.LeaderEpoch) (newest *Segment) {
	for _, s := range p.Copies {
		if s.EndOffset-1 == lastOffset && s.LastEpoch() == lastEpoch && (newest == nil || s.Order > newest.Order) {
			newest = s
		}
	}
	return newest
}

// Continued reports whether the log is ContinuedBy any finished copy.
func (l Lineage) Continued() bool {
	for s := range l.Diverging() {
		if l.ContinuedBy(s) {
			return true
		}
	}
	return false
}

// ContinuedBy reports whether a copy has records beyond the log's end, from a leader that is not older than the
// one of the log's last record. The log has then lost them, and has not been written to since.
func (l Lineage) ContinuedBy(s *Segment) bool {
	if s.EndOffset <= l.LogEndOffset {
		return false
	}
	last := EpochsBetween(l.History, l.LogEndOffset-1, l.LogEndOffset)
	if len(last) == 0 { // the replica was rebuilt when the log was empty
		last = EpochsBetween(l.Completed().History, l.LogEndOffset-1, l.LogEndOffset)
	}
	return len(last) == 0 || s.LastEpoch() >= last[0].Epoch
}
