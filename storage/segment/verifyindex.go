package segment

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"

	"sluice/storage/batchscan"
)

// IndexesMatch reports whether the offset and time indexes agree with a run of consecutive valid
// batches. Runs that together cover the segment check every entry, even one that is out of order.
// It may run concurrently with the writer.
func (s *Segment) IndexesMatch(run []batchscan.Batch) (bool, error) {
	if len(run) == 0 {
		return true, nil
	}
	ok, err := s.indexesMatch(run)
	if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return ok, err
}

func (s *Segment) indexesMatch(run []batchscan.Batch) (bool, error) {
	largest, err := s.MaxTimestamp()
	if err != nil || slices.ContainsFunc(run, func(b batchscan.Batch) bool { return b.MaxTimestampMs > largest.TimestampMs }) {
		return false, err
	}
	ok, err := s.entriesMatch(&s.offsets.index, offsetKey, run, func(entry []byte, b batchscan.Batch) bool {
		return positionKey(entry) == b.Position
	})
	if !ok || err != nil {
		return false, err
	}
	return s.entriesMatch(&s.times.index, timeOffsetKey, run, func(entry []byte, b batchscan.Batch) bool {
		return timeKey(entry) == b.MaxTimestampMs
	})
}

// entriesMatch checks that each entry for run names the last offset of a batch and matches it.
func (s *Segment) entriesMatch(
	x *index, relativeOffset func([]byte) int64, run []batchscan.Batch, match func([]byte, batchscan.Batch) bool,
) (ok bool, err error) {
	entry := make([]byte, x.entryBytes)
	// The writer publishes the size before an entry, so the entries are counted first.
	before, last := -1, x.entries()-1
	if b := run[len(run)-1]; b.EndPosition < s.size.Load() {
		last, err = x.search(relativeOffset, b.NextOffset-1-s.baseOffset, false, entry)
		if err != nil {
			return false, err
		}
	}
	if b := run[0]; b.Position > 0 {
		before, err = x.search(relativeOffset, b.BaseOffset-1-s.baseOffset, false, entry)
		if err != nil {
			return false, err
		}
	}
	for n := before + 1; n <= last; n++ {
		if err := x.read(x.load(), n, entry); err != nil {
			return false, err
		}
		i, found := slices.BinarySearchFunc(run, s.baseOffset+relativeOffset(entry)+1, func(b batchscan.Batch, next int64) int {
			return cmp.Compare(b.NextOffset, next)
		})
		if !found || !match(entry, run[i]) {
			return false, nil
		}
	}
	return true, nil
}
