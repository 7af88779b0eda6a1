// Package grace is the deterministic core of the grace period: the time for which the store keeps the
// segments that a cluster has given up, by retention, a purge or the deletion of their topic.
//
// No date decides when the period ends, because one wrong clock would then end it. The broker that deletes a
// partition's segments counts the time on its monotonic clock, and stores the count now and then. A restart or
// a new leader continues from the stored count, so it can prolong the period, but never shorten it.
package grace

import (
	"slices"

	"sluice/addon/bucket/catalog"
	"sluice/protocol/uuid"
)

const (
	// maxDeletions is about how many a Record has, because those that are close in time are merged.
	maxDeletions = 64
	// saves is how often the count is stored during one period. A restart loses at most one such part.
	saves = 16
	// startPauseMs spaces the saves of a log start offset that keeps moving within a segment, as a queue's does.
	startPauseMs = 60_000
)

// NoOffset is the From of a deletion that has not moved the log start offset.
const NoOffset = -1

// Record is what a partition has deleted recently. It is immutable. docs/reference/formats/tiered.md
// describes its JSON.
type Record struct {
	// LogStartOffset is where the log began at the last Update.
	LogStartOffset int64 `json:"logStartOffset"`
	// Witness is a segment of that log. In a history without it, LogStartOffset means nothing.
	Witness   uuid.UUID  `json:"witness"`
	GraceMs   int64      `json:"graceMs"`
	Deletions []Deletion `json:"deletions,omitempty"` // oldest first
	// Epochs are the leader epochs of the offsets that can come back, as far as the leaders knew them.
	Epochs []catalog.Epoch `json:"epochs,omitempty"`
}

// Deletion is one move of the log start offset, or several that were close in time.
type Deletion struct {
	From     int64       `json:"from"`               // the log start offset before it
	Segments []uuid.UUID `json:"segments,omitempty"` // those that it has made obsolete, and that are still there
	// WaitedMs begins below zero, and later deletions join until it is positive.
	WaitedMs int64 `json:"waitedMs"`
}

// View is a partition as the broker that deletes its segments sees it.
type View struct {
	ElapsedMs, GraceMs int64 // the first since the last Update
	// LogStartOffset is NoOffset if the partition has been deleted.
	LogStartOffset int64
	Witness        uuid.UUID
	Obsolete       []uuid.UUID     // the segments that the partition no longer needs
	History        []catalog.Epoch // the log's own
}

// Update returns the record after a view.
func (r Record) Update(v View) Record {
	next := Record{LogStartOffset: v.LogStartOffset, Witness: v.Witness, GraceMs: v.GraceMs}
	if v.LogStartOffset == NoOffset { // a restore of the topic must still leave out what had been purged
		next.LogStartOffset = r.LogStartOffset
		next.Witness = r.Witness
	}
	unlisted := map[uuid.UUID]bool{}
	for _, id := range v.Obsolete {
		unlisted[id] = true
	}
	for _, d := range r.Deletions {
		d.WaitedMs += v.ElapsedMs
		// A segment that is needed again must wait again after its next deletion.
		d.Segments = slices.DeleteFunc(slices.Clone(d.Segments), func(id uuid.UUID) bool { return !unlisted[id] })
		for _, id := range d.Segments {
			delete(unlisted, id)
		}
		if d.From >= next.LogStartOffset { // it has been undone
			d.From = NoOffset
		}
		if len(d.Segments) > 0 || d.From != NoOffset && !next.over(d) {
			next.Deletions = append(next.Deletions, d)
		}
	}
	from := int64(NoOffset)
	if next.LogStartOffset > r.LogStartOffset {
		from = r.LogStartOffset
	}
	next.add(from, slices.DeleteFunc(slices.Clone(v.Obsolete), func(id uuid.UUID) bool { return !unlisted[id] }))
	if first, _, found := next.Undoable(); found {
		next.Epochs = catalog.EpochsBetween(r.History(v.History), first, next.LogStartOffset)
	}
	return next
}

// History returns a log's leader epochs, preceded by those that only the record has. A replica that was
// rebuilt since a deletion has none of the deleted offsets.
func (r Record) History(own []catalog.Epoch) []catalog.Epoch {
	// A leader in between would be missing, and its copies would pass for those of replaced records.
	if n := len(r.Epochs); n > 0 && len(own) > 0 && own[0].StartOffset > r.LogStartOffset && own[0].Epoch != r.Epochs[n-1].Epoch {
		return own
	}
	return catalog.ExtendBack(own, r.Epochs)
}

func (r *Record) add(from int64, segments []uuid.UUID) {
	if from == NoOffset && len(segments) == 0 {
		return
	}
	if n := len(r.Deletions); n == 0 || r.Deletions[n-1].WaitedMs > 0 {
		r.Deletions = append(r.Deletions, Deletion{From: NoOffset, WaitedMs: -r.GraceMs / maxDeletions})
	}
	last := &r.Deletions[len(r.Deletions)-1]
	last.Segments = append(last.Segments, segments...)
	if last.From == NoOffset {
		last.From = from
	}
}

func (r Record) over(d Deletion) bool { return d.WaitedMs >= r.GraceMs }

// Released returns the segments whose grace period is over.
func (r Record) Released() map[uuid.UUID]bool {
	released := map[uuid.UUID]bool{}
	for _, d := range r.Deletions {
		for _, id := range d.Segments {
			released[id] = r.over(d)
		}
	}
	return released
}

// Undoable returns the lowest log start offset that the partition can return to, and how long the oldest of
// those records stay at least. A segment can hold records that were deleted before that; they stay deleted.
func (r Record) Undoable() (from, leftMs int64, found bool) {
	for _, d := range r.Deletions {
		if d.From != NoOffset && !r.over(d) {
			return d.From, r.GraceMs - d.WaitedMs, true
		}
	}
	return 0, 0, false
}

// Undo returns the record of a log that has returned to an earlier start offset. The segments that remain
// obsolete begin a new period.
func (r Record) Undo(logStartOffset int64) Record {
	undone := Record{LogStartOffset: logStartOffset, Witness: r.Witness, GraceMs: r.GraceMs}
	undone.Epochs = catalog.EpochsBetween(r.Epochs, 0, logStartOffset)
	for _, d := range r.Deletions {
		if d.From != NoOffset && d.From < logStartOffset && !r.over(d) {
			undone.Deletions = append(undone.Deletions, Deletion{From: d.From, WaitedMs: d.WaitedMs})
		}
	}
	return undone
}

// MustSave reports whether the record should replace one that was stored some time ago.
func (r Record) MustSave(stored Record, sinceMs int64) bool {
	sameSegments := func(a, b Deletion) bool {
		return slices.Equal(a.Segments, b.Segments) && r.over(a) == stored.over(b)
	}
	switch {
	case !slices.EqualFunc(r.Deletions, stored.Deletions, sameSegments), r.LogStartOffset < stored.LogStartOffset:
		return true
	case len(r.Deletions) == 0:
		return false
	case r.LogStartOffset > stored.LogStartOffset:
		return sinceMs >= min(startPauseMs, r.GraceMs/saves)
	}
	return sinceMs >= r.GraceMs/saves
}
