package segment

import (
	"strings"

	"sluice/protocol/record"
)

// Files holds the sizes of a segment's files in bytes, -1 for a missing file.
type Files struct {
	Log, Offsets, Times, Txns int64
}

// Load returns a segment for existing files without reading them; see Check, LoadEnd and Recover.
func Load(o Options, files Files) *Segment {
	s := New(o)
	s.created = true
	s.size.Store(files.Log)
	s.emptyRuns.reset(files.Log)
	s.nextOffset.Store(unknownEnd)
	s.maxKnown.Store(false)
	if files.Offsets >= 0 {
		s.offsets.written = true
		s.offsets.tail.Store(&indexTail{onDisk: int(files.Offsets / offsetEntryBytes)})
	}
	if files.Times >= 0 {
		s.times.written = true
		s.times.tail.Store(&indexTail{onDisk: int(files.Times / timeEntryBytes)})
	}
	s.txns.written = files.Txns >= 0
	s.txns.entries.Store(max(files.Txns, 0) / txnEntryBytes)
	return s
}

// Check spot-checks the indexes and describes the problem, or returns "". Rebuilt repairs them.
// next is the next segment's base offset.
func (s *Segment) Check(files Files, next int64) (problem string, err error) {
	switch {
	case files.Offsets < 0:
		return "offset index missing", nil
	case files.Times < 0:
		return "time index missing", nil
	case files.Offsets%offsetEntryBytes != 0:
		return "offset index truncated", nil
	case files.Times%timeEntryBytes != 0:
		return "time index truncated", nil
	case files.Txns > 0 && files.Txns%txnEntryBytes != 0:
		return "transaction index truncated", nil
	}
	for _, check := range []func() (string, error){s.checkOffsets, s.checkTimes, func() (string, error) { return s.txns.check(s.baseOffset, next) }} {
		problem, err = check()
		if problem != "" || err != nil {
			return problem, err
		}
	}
	return "", nil
}

// checkOffsets compares the last entry with the log.
func (s *Segment) checkOffsets() (string, error) {
	n := s.offsets.entries()
	if n == 0 {
		return "", nil // valid for a short log
	}
	last, err := s.offsets.entry(n - 1)
	if err != nil {
		return "", err
	}
	first, err := s.offsets.entry(0)
	if err != nil {
		return "", err
	}
	const corrupt = "offset index corrupt"
	if first.relative < 0 || first.position <= 0 || n > 1 && (last.relative <= first.relative || last.position <= first.position) {
		return corrupt, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return "", err
	}
	defer s.log.release()
	sc := newScanner(f, last.position, s.size.Load())
	defer sc.free()
	_, at, err := sc.next()
	if notBatch(err) {
		return corrupt, nil
	}
	if err != nil {
		return "", err
	}
	if at.NextOffset != s.baseOffset+last.relative+1 {
		return corrupt, nil
	}
	return "", nil
}

func (s *Segment) checkTimes() (string, error) {
	n := s.times.entries()
	if n == 0 {
		return s.checkNoTimes()
	}
	first, err := s.times.entry(0)
	if err != nil {
		return "", err
	}
	last, err := s.times.entry(n - 1)
	if err != nil {
		return "", err
	}
	if first.relative < 0 || first.timestampMs < 0 || n > 1 && (last.timestampMs <= first.timestampMs || last.relative < first.relative) {
		return "time index corrupt", nil
	}
	s.lastTime = last
	s.setMax(last.timestampMs, s.baseOffset+last.relative) // retention needs it even if the file is removed later
	return "", nil
}

// checkNoTimes rejects an empty time index if the first batch has a timestamp, because lookups
// would skip the segment.
func (s *Segment) checkNoTimes() (string, error) {
	if s.size.Load() == 0 {
		return "", nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return "", err
	}
	defer s.log.release()
	sc := newScanner(f, 0, s.size.Load())
	defer sc.free()
	b, _, err := sc.next()
	switch {
	case notBatch(err):
		return "", nil // readers detect damage in the log itself
	case err != nil:
		return "", err
	case b.MaxTimestamp() > record.NoTimestamp:
		return "time index emptied", nil
	}
	return "", nil
}

// LoadEnd finds the end of a cleanly closed segment by scanning from the last index entry, so that
// it can be appended to. rest counts the bytes after the last complete batch, normally 0.
func (s *Segment) LoadEnd(indexIntervalBytes int) (rest int64, err error) {
	last, err := s.times.last()
	if err != nil {
		return 0, err
	}
	s.lastTime = last
	s.setMax(last.timestampMs, s.baseOffset+last.relative)
	var start offsetEntry
	if n := s.offsets.entries(); n > 0 {
		start, err = s.offsets.entry(n - 1)
		if err != nil {
			return 0, err
		}
	}
	s.lastIndexed = start.position
	s.reservation = s.reservation.found(s.size.Load(), false)
	s.recent.Store(new(recentBatches))
	next, position, err := s.walk(start.position, indexIntervalBytes)
	if err != nil {
		return 0, err
	}
	rest = s.size.Load() - position
	s.nextOffset.Store(next)
	return rest, nil
}

// walk indexes the batches from a position on and returns the offset and position after the last one.
func (s *Segment) walk(position int64, indexIntervalBytes int) (next, end int64, err error) {
	f, err := s.log.acquire()
	if err != nil {
		return 0, 0, err
	}
	defer s.log.release()
	sc := newScanner(f, position, s.size.Load())
	defer sc.free()
	next = s.baseOffset
	for {
		b, at, err := sc.next()
		switch {
		case notBatch(err):
			return next, sc.position, nil
		case err != nil:
			return 0, 0, err
		case at.BaseOffset < next || !s.fits(at.NextOffset-1):
			return next, at.Position, nil
		}
		if err := s.index(b, at.Position, int(at.Bytes), indexIntervalBytes); err != nil {
			return 0, 0, err
		}
		next = at.NextOffset
	}
}

// Rebuilt rebuilds the transaction index from aborted, and the other indexes from unverified batch
// headers. Files are replaced once complete and durable. It returns a replacement for s, which the
// caller closes. Appends must not run concurrently.
func (s *Segment) Rebuilt(indexIntervalBytes int, aborted []AbortedTxn) (*Segment, error) {
	n := New(Options{FS: s.fs, Dir: s.dir, BaseOffset: s.baseOffset, Handles: s.handles, CreatedMs: s.createdMs, JitterMs: s.jitterMs})
	n.created, n.names, n.namesSynced = true, s.names, s.namesSynced
	n.size.Store(s.size.Load())
	n.rebuilding.Store(true)
	err := n.rebuildTxns(aborted, s)
	if err == nil {
		err = n.rebuild(indexIntervalBytes, s)
	}
	if err != nil {
		n.Close()
		return nil, err
	}
	return n, nil
}

// rebuildTxns writes the transaction index. It is renamed before the other indexes, or a crash
// could erase the evidence of damage.
func (s *Segment) rebuildTxns(aborted []AbortedTxn, old *Segment) error {
	if len(aborted) == 0 && !old.txns.written {
		return nil
	}
	if err := s.txns.create(); err != nil {
		return err
	}
	for _, t := range aborted {
		if err := s.txns.append(t); err != nil {
			return err
		}
	}
	if err := s.txns.sync(); err != nil {
		return err
	}
	if err := s.rebuilt(&s.txns.handle, old); err != nil {
		return err
	}
	return s.fs.SyncDir(s.dir)
}

// rebuilt renames a completed index file over that of old. Windows needs both to be closed.
func (s *Segment) rebuilt(h *handle, old *Segment) error {
	replaced := []*Segment{old}
	lockHandles(replaced)
	defer unlockHandles(replaced)
	h.close()
	h.closing.Store(false)
	name := s.path(h.kind)
	return s.fs.Rename(name, strings.TrimSuffix(name, CleanedSuffix))
}

func (s *Segment) rebuild(indexIntervalBytes int, old *Segment) error {
	s.rewindIndexes()
	next, _, err := s.walk(0, indexIntervalBytes)
	if err != nil {
		return err
	}
	s.nextOffset.Store(next)
	if err := s.Finish(); err != nil {
		return err
	}
	if err := s.SyncIndexes(); err != nil {
		return err
	}
	for _, h := range []*handle{&s.offsets.handle, &s.times.handle} {
		if err := s.rebuilt(h, old); err != nil {
			return err
		}
	}
	s.rebuilding.Store(false)
	return nil
}

func (s *Segment) rewindIndexes() {
	s.lastIndexed, s.lastTime = 0, timeEntry{timestampMs: record.NoTimestamp}
	s.setMax(record.NoTimestamp, s.baseOffset)
	s.firstKnown = false
	s.emptyRuns.reset(0)
	if s.recent.Load() != nil {
		s.recent.Store(new(recentBatches))
	}
	s.names++
	s.offsets.rewind()
	s.times.rewind()
}

// TruncateTo removes the batches that end after offset and their index entries, and syncs the log file.
func (s *Segment) TruncateTo(offset int64, indexIntervalBytes int) error {
	if !s.created {
		return nil
	}
	_, end, _, err := s.scanTo(offset)
	if err != nil {
		return err
	}
	return s.cut(offset, end, indexIntervalBytes)
}

// cut truncates the file to size, the end of the batches below offset, and the indexes to match.
func (s *Segment) cut(offset, size int64, indexIntervalBytes int) error {
	s.recent.Store(nil)
	s.nextOffset.Store(unknownEnd)
	s.size.Store(size)
	s.verified.reset() // a run could end inside a later batch, where the next check would find damage
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	if err := s.truncate(f, size); err != nil {
		return err
	}
	if err := s.syncing.Sync(f); err != nil {
		return err
	}
	relative := offset - s.baseOffset
	if err := s.offsets.truncateTo(relative); err != nil {
		return err
	}
	if err := s.times.truncateTo(relative); err != nil {
		return err
	}
	if err := s.txns.truncateTo(offset); err != nil {
		return err
	}
	if size == 0 {
		s.firstKnown = false
	}
	_, err = s.LoadEnd(indexIntervalBytes)
	return err
}
