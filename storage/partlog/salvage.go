package partlog

// A recovery that truncates at a damaged batch also removes the intact ones after it, which may be the
// last copy. So it moves those into segments of their own, and removes only the damaged bytes. The log then
// has a gap between two segments, as after the loss of a file, and the same rules decide about it.

import (
	"fmt"
	"io"
	"math"
	"path"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Salvage makes Open keep the batches after a damaged range. The caller must act on Losses.
type Salvage struct {
	// SyncedTo is an offset below which all batches were durable, so that no crash explains their loss.
	SyncedTo int64
	// OnlyCopy makes Open fail instead of truncating if the damage may have ended a transaction. Open still
	// truncates, and reports the loss, if it cannot tell at which offset the intact batches go on.
	OnlyCopy bool
}

// salvageTail runs before recovery truncates s at position. If the log can go on after the damage, it
// returns all segments that follow s from then on. Otherwise it changes nothing, and returns none.
func (l *Log) salvageTail(r *Recovery, s *segment.Segment, f vfs.File, position, size int64, following []*segment.Segment) ([]*segment.Segment, error) {
	damage, err := l.damageToSkip(s, f, position, size, following)
	if err != nil || len(damage) == 0 {
		return nil, err
	}
	first := damage[0]
	// Without its marker, an aborted transaction would take the outcome of its producer's next one.
	if first.MayHoldMarker(f) && l.hasOpenTransaction() {
		if !l.salvage.OnlyCopy {
			return nil, nil
		}
		return nil, &record.Corrupt{Position: int(position), Reason: fmt.Sprintf(
			"%s: offsets %d to %d are damaged, and may have ended a transaction; stop the broker and run `sluice repair` on its directory",
			path.Base(s.LogPath()), first.FirstOffset, first.EndOffset-1)}
	}
	// Last first: after a crash, the next Open takes the finished ones for segments that follow s. Each
	// ends with the next damaged range, which recovery then meets with the producer state of that offset.
	end := size
	for _, d := range slices.Backward(damage) {
		if d.EndPosition == size {
			continue
		}
		next, err := l.writeSegment(d.EndOffset, io.NewSectionReader(f, d.EndPosition, end-d.EndPosition))
		if err != nil {
			return nil, err
		}
		following, end = slices.Concat([]*segment.Segment{next}, following), d.EndPosition
	}
	l.noteLoss(s.BaseOffset(), first.FirstOffset, first.EndOffset)
	r.Salvaged = true
	return following, l.keep(r, first.FirstOffset, io.NewSectionReader(f, position, first.Bytes()))
}

// damageToSkip returns the damaged ranges from position on, if batches or segments follow the first one,
// and no crash explains it. After a torn write, nothing has been acknowledged.
func (l *Log) damageToSkip(s *segment.Segment, f vfs.File, position, size int64, following []*segment.Segment) ([]segment.Damage, error) {
	if l.salvage == nil {
		return nil, nil
	}
	from := s.NextOffset()
	var scanner batchscan.Scanner
	if from >= l.salvage.SyncedTo {
		if tail, err := scanner.Tail(f, position, size, from); tail.Torn || err != nil {
			return nil, err
		}
	}
	in := batchscan.Input{
		File: f, Position: position, Size: size, FirstOffset: from, EndOffset: batchscan.UnknownEnd, Compacted: from < l.holesTo,
		EpochAt: func(int64) record.LeaderEpoch { return record.NoLeaderEpoch },
	}
	if len(following) > 0 {
		in.EndOffset = following[0].BaseOffset()
	}
	damage, err := scanner.Scan(in, func(batchscan.Batch) bool { return true })
	if err != nil || len(damage) == 0 {
		return nil, err
	}
	// A new segment at the base offset of s would overwrite it.
	if d := damage[0]; d.Position != position || d.EndOffset == batchscan.UnknownEnd || d.EndOffset < max(from, s.BaseOffset()+1) {
		return nil, nil
	}
	return damage, nil
}

// continuesAt reports whether recovery goes on with a segment at base, after one that ends at end.
func (l *Log) continuesAt(s *segment.Segment, base int64) bool {
	end := s.NextOffset()
	switch gap := base - end; {
	case gap < 0:
		return false
	case gap == 0, gap > math.MaxInt32, base <= l.holesTo, l.knownGap != nil && l.knownGap(end):
		return true
	case l.salvage == nil, end >= l.salvage.SyncedTo, l.hasOpenTransaction():
		return false
	}
	l.noteLoss(s.BaseOffset(), end, base)
	return true
}

func (l *Log) hasOpenTransaction() bool {
	return slices.ContainsFunc(l.producers.Active(), func(p producer.State) bool { return p.CurrentTxnFirstOffset != record.NoOffset })
}

// writeSegment durably adds a segment file, which has its name only once it is complete.
func (l *Log) writeSegment(base int64, batches *io.SectionReader) (*segment.Segment, error) {
	name := l.logPath(base)
	if err := l.writeNew(name+segment.CleanedSuffix, batches); err != nil {
		return nil, err
	}
	if err := l.fs.Rename(name+segment.CleanedSuffix, name); err != nil {
		return nil, err
	}
	files := segment.Files{Log: batches.Size(), Offsets: -1, Times: -1, Txns: -1}
	return segment.Load(l.segmentOptionsLocked(base), files), l.syncDirLocked()
}
