// Package batchscan divides a segment file into valid batches and damaged ranges. It is the
// deterministic core of recovery, of the scrubber, of the check of each read, and of `sluice repair`.
//
// A batch's CRC does not cover its first 17 bytes, so each of those fields has its own check:
//
//	base offset   must not overlap a neighbouring batch or leave the segment's offset range
//	length        a wrong length makes the CRC fail
//	leader epoch  must not both break the order of epochs and contradict the epoch checkpoint
//	magic         must be 2
//
// A gap between two valid batches is not damage: compaction leaves such gaps.
package batchscan

import (
	"io"
	"math"

	"sluice/protocol/record"
)

// Damage is a range of a segment file that holds no valid batch. The byte range is empty if the
// file was truncated between batches. The offset range is empty if the bytes are surplus.
type Damage struct {
	Position    int64  `json:"position"`
	EndPosition int64  `json:"end_position"` // exclusive
	FirstOffset int64  `json:"first_offset"` // where the previous valid batch ends
	EndOffset   int64  `json:"end_offset"`   // where the next valid batch begins
	Reason      string `json:"reason"`
}

// Bytes returns the length of the byte range.
func (d Damage) Bytes() int64 { return d.EndPosition - d.Position }

// MayHoldMarker reports whether the range may have had a transaction's marker. It has not if its header,
// although unverified, accounts for all its bytes and offsets, and both its flags and its size rule one out.
func (d Damage) MayHoldMarker(file io.ReaderAt) bool {
	const markerBytes = 78
	if d.EndOffset <= d.FirstOffset {
		return false
	}
	header := make(record.Batch, record.HeaderBytes)
	if n, _ := file.ReadAt(header, d.Position); n < len(header) {
		return true
	}
	return record.SizeOf(header) != d.Bytes() || header.NextOffset() != d.EndOffset || header.IsControl() || d.Bytes() == markerBytes
}

// Batch describes a batch. A scan returns only those whose CRC matches.
type Batch struct {
	Position, EndPosition  int64
	BaseOffset, NextOffset int64
	MaxTimestampMs         int64
	Epoch                  record.LeaderEpoch
}

// Describe decodes the header of the batch at a position. It verifies nothing.
func Describe(header record.Batch, position int64) Batch {
	return Batch{
		Position: position, EndPosition: position + record.SizeOf(header),
		BaseOffset: header.BaseOffset(), NextOffset: header.NextOffset(),
		MaxTimestampMs: header.MaxTimestamp(), Epoch: header.LeaderEpoch(),
	}
}

// UnknownEnd is the EndOffset of a log's last segment when the log end offset is not known.
const UnknownEnd = math.MaxInt64

// Input is the part of a segment to scan, and what the rest of the log implies about it.
type Input struct {
	File     io.ReaderAt
	Position int64 // of the first batch to scan
	Size     int64 // of the segment

	FirstOffset int64 // no batch begins below it
	EndOffset   int64 // no batch ends above it
	Compacted   bool  // the last batch may end below EndOffset

	// EpochAt returns the checkpointed leader epoch of an offset, or record.NoLeaderEpoch.
	EpochAt func(offset int64) record.LeaderEpoch
	// EpochBefore and EpochAfter are the epochs of the batches around the input, or bounds on them.
	EpochBefore, EpochAfter record.LeaderEpoch
}

// Scanner keeps a read buffer between scans. The zero value is ready; it is not safe for
// concurrent use.
type Scanner struct {
	buffer []byte
	prefix Prefix // here, so that a scan allocates nothing
}

// Scan calls visit for each valid batch until visit returns false, and returns the damage up to
// that batch in file order. It fails only if the file cannot be read.
func (s *Scanner) Scan(in Input, visit func(Batch) bool) ([]Damage, error) {
	w := s.begin(in, in.Size, visit)
	for position := in.Position; position < in.Size && !w.stopped && w.err == nil; {
		next, valid := w.step(position)
		if !valid {
			next = w.resync(position, w.last.NextOffset)
		}
		position = next
	}
	if w.err != nil {
		return nil, w.err
	}
	w.finish()
	return w.damage, nil
}

// Intact verifies the batches that begin before the position until, up to the first damage. It returns
// the last of the valid ones, or an empty batch at the input's start. If that ends before until, reason
// describes what follows it. It fails only if the file cannot be read.
func (s *Scanner) Intact(in Input, until int64) (last Batch, reason string, err error) {
	w := s.begin(in, until, func(Batch) bool { return true })
	for position := in.Position; position < in.Size && w.last.EndPosition < until && w.reason == "" && w.err == nil; {
		position, _ = w.step(position)
	}
	if w.last.EndPosition < until && w.reason == "" && w.err == nil {
		w.settle(w.EpochAfter)
	}
	return w.last, w.reason, w.err
}

// reader returns one that verifies the batches before the position until.
func (s *Scanner) reader(in Input, until int64, readBytes int) reader {
	if len(s.buffer) < readBytes {
		s.buffer = make([]byte, readBytes)
	}
	return reader{Input: in, buffer: s.buffer[:0:readBytes], wanted: until, aheadTo: until + record.HeaderBytes}
}

func (s *Scanner) begin(in Input, until int64, visit func(Batch) bool) walk {
	return walk{
		reader: s.reader(in, until, bufferBytes), visit: visit,
		last: Batch{EndPosition: in.Position, NextOffset: in.FirstOffset, Epoch: in.EpochBefore},
	}
}

// walk is one scan. A batch is held back until its successor has been read, because only the
// successor shows that its base offset or epoch is too high.
type walk struct {
	reader
	visit   func(Batch) bool
	stopped bool

	last    Batch // the last accepted batch
	held    Batch
	holding bool
	reason  string // why the bytes after last were rejected; empty if none were
	damage  []Damage
}

const badBaseOffset = "base offset out of sequence"

// step examines the batch at position. If its header and CRC are valid, it returns the position of the next.
func (w *walk) step(position int64) (next int64, valid bool) {
	b, reason := w.batchAt(position)
	if reason != "" {
		w.settle(w.EpochAfter)
		w.reject(reason)
		return position, false
	}
	overlaps := w.holding && b.BaseOffset < w.held.NextOffset
	gapBeforeHeld := w.held.BaseOffset - w.last.NextOffset
	switch {
	case !w.inRange(b, w.last.NextOffset), overlaps && gapBeforeHeld == 0:
		w.settle(b.Epoch)
		w.reject(badBaseOffset)
	case overlaps:
		// Either batch may be wrong. b is cleared only if the held one fits exactly before it.
		w.holding = !w.Compacted && w.held.NextOffset-gapBeforeHeld == b.BaseOffset
		w.held = b
		w.reject(badBaseOffset)
	default:
		w.settle(b.Epoch)
		w.held, w.holding = b, true
	}
	return b.EndPosition, true
}

// settle accepts or rejects the held batch, given the epoch of its successor.
func (w *walk) settle(nextEpoch record.LeaderEpoch) {
	if !w.holding || w.stopped {
		return
	}
	b := w.held
	w.holding = false
	if w.wrongEpoch(b, nextEpoch) {
		w.reject("leader epoch out of sequence")
		return
	}
	if w.reason == "" && b.BaseOffset > w.last.NextOffset {
		w.Compacted = true // whatever the topic's cleanup.policy is today
	}
	w.closeDamage(b.Position, b.BaseOffset)
	w.last = b
	w.stopped = !w.visit(b)
}

// wrongEpoch needs both the neighbours and the checkpoint to object, so that a damaged checkpoint
// never condemns a valid batch.
func (w *walk) wrongEpoch(b Batch, next record.LeaderEpoch) bool {
	previous := w.last.Epoch
	if b.Epoch == previous || b.Epoch == next || previous < b.Epoch && b.Epoch < next {
		return false
	}
	expected := w.EpochAt(b.BaseOffset)
	return expected != b.Epoch && expected != record.NoLeaderEpoch && b.Epoch != record.NoLeaderEpoch
}

func (w *walk) reject(reason string) {
	if w.reason == "" {
		w.reason = reason
	}
}

// closeDamage records the bytes rejected since the last accepted batch, if there are any.
func (w *walk) closeDamage(endPosition, endOffset int64) {
	if w.reason == "" {
		return
	}
	w.damage = append(w.damage, Damage{
		Position: w.last.EndPosition, EndPosition: endPosition,
		FirstOffset: w.last.NextOffset, EndOffset: endOffset, Reason: w.reason,
	})
	w.reason = ""
}

func (w *walk) finish() {
	if w.settle(w.EpochAfter); w.stopped {
		return
	}
	// A log skips ahead to a new segment when an offset does not fit a 32-bit index entry.
	if missing := w.EndOffset - w.last.NextOffset; missing > 0 && missing <= math.MaxInt32 && !w.Compacted {
		w.reject("segment ends early")
	}
	w.closeDamage(w.Size, w.EndOffset)
}
