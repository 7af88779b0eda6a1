package segment

// The offset and time indexes have no checksum, so an entry is checked against its batch: by a read before it
// relies on that entry, and by the scrubber for all entries.

import (
	"cmp"
	"errors"
	"io"
	"io/fs"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/batchscan"
	"sluice/storage/vfs"
)

func (s *Segment) offsetEntryMatches(e offsetEntry, b batchscan.Batch) bool {
	return e.position == b.Position && s.baseOffset+e.relative == b.NextOffset-1
}

// timeEntryMatches takes the batch that has the entry's offset.
func timeEntryMatches(e timeEntry, b batchscan.Batch) bool { return e.timestampMs == b.MaxTimestampMs }

// confirmOffsetEntry reports whether an offset index entry matches the log. A mismatch marks the
// segment as suspect.
func (s *Segment) confirmOffsetEntry(e offsetEntry) (bool, error) {
	if e.position >= 0 && e.position+record.HeaderBytes <= s.size.Load() {
		f, err := s.log.acquire()
		if err != nil {
			return false, err
		}
		defer s.log.release()
		block := blocks.Get().(*[blockBytes]byte)
		defer blocks.Put(block)
		header := record.Batch(block[:record.HeaderBytes])
		if err := vfs.ReadFull(f, header, e.position); err != nil {
			return false, err
		}
		if header.Magic() == record.CurrentMagic && s.offsetEntryMatches(e, batchscan.Describe(header, e.position)) {
			return true, nil
		}
	}
	s.suspect.Store(true)
	return false, nil
}

// confirmTimeEntry is confirmOffsetEntry for the time index.
func (s *Segment) confirmTimeEntry(e timeEntry) (matches bool, err error) {
	err = s.Visit(s.baseOffset+e.relative, func(header record.Batch) (bool, error) {
		matches = timeEntryMatches(e, batchscan.Describe(header, 0))
		return false, nil
	})
	if err == nil && !matches {
		s.suspect.Store(true)
	}
	return matches, err
}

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
		return s.offsetEntryMatches(decodeOffsetEntry(entry), b)
	})
	if !ok || err != nil {
		return false, err
	}
	return s.entriesMatch(&s.times.index, timeOffsetKey, run, func(entry []byte, b batchscan.Batch) bool {
		return timeEntryMatches(decodeTimeEntry(entry), b)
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
