package partlog

import (
	"errors"
	"io"
	"os"
	"path"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/journal"
	"sluice/storage/segment"
)

// TruncateInto is TruncateTo, but keeps the removed batches as segment files in dir, which it
// creates on the log's file system. Whole segments are renamed, so it needs free space only for the
// tail of the segment that contains offset. A crash leaves each batch in the log, in dir, or in both.
func (l *Log) TruncateInto(offset int64, dir string) error {
	l.flushing.Lock()
	defer l.flushing.Unlock()
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.writable(); err != nil {
		return err
	}
	if offset < 0 {
		return l.outOfRange(offset)
	}
	offset = l.localTruncationPoint(offset)
	l.noteTruncationLocked(offset)
	l.truncations.Add(1)
	defer l.truncations.Add(1)
	// The copy comes first, so that a full disk leaves the log unchanged.
	later, err := l.preserveTailLocked(offset, dir)
	if err != nil {
		return l.failed("truncate", err)
	}
	err = l.releaseLocked(journal.All)
	if err == nil {
		err = l.moveOutLocked(later, dir)
	}
	if err == nil {
		err = l.truncateToLocked(offset)
	}
	if err != nil {
		return l.failedRenamingLocked("truncate", err)
	}
	return nil
}

// preserveTailLocked creates dir and copies to it the batches from offset to the end of their
// segment. It returns the segments after that one.
func (l *Log) preserveTailLocked(offset int64, dir string) (later []*segment.Segment, err error) {
	if offset >= l.end.Load() {
		return nil, nil
	}
	if err := l.fs.MkdirAll(dir, 0o755); err != nil {
		return nil, err
	}
	if err := l.fs.SyncDir(path.Dir(dir)); err != nil {
		return nil, err
	}
	segments := l.list()
	cut := floor(segments, offset)
	if cut >= 0 {
		if err := l.copyTail(segments[cut], offset, dir); err != nil {
			_ = l.fs.Remove(dir) // only succeeds if it is empty
			return nil, err
		}
	}
	return segments[cut+1:], nil
}

// moveOutLocked moves the log files of the last segments to dir.
func (l *Log) moveOutLocked(segments []*segment.Segment, dir string) error {
	for _, s := range slices.Backward(segments) { // newest first: a crash leaves no gap
		if !s.Created() {
			continue
		}
		if err := s.MoveOut(dir); err != nil {
			return err
		}
		if err := errors.Join(l.fs.SyncDir(dir), l.syncDirLocked()); err != nil {
			return err
		}
	}
	return nil
}

// copyTail writes the batches of s that end after offset to a new segment file in dir.
func (l *Log) copyTail(s *segment.Segment, offset int64, dir string) error {
	at, found, err := s.Find(offset)
	if errors.As(err, new(*record.Corrupt)) {
		at, found, err = segment.Location{BaseOffset: s.BaseOffset()}, true, nil // keep all of it
	}
	if !found || err != nil {
		return err
	}
	source, err := s.AcquireLog()
	if err != nil {
		return err
	}
	defer s.ReleaseLog()
	return l.writeKept(dir, at.BaseOffset, io.NewSectionReader(source, at.Position, s.Size()-at.Position))
}

// writeKept durably writes a new segment file in dir.
func (l *Log) writeKept(dir string, base int64, batches io.Reader) error {
	if err := l.writeNew(path.Join(dir, segment.FileName(base, segment.LogSuffix)), batches); err != nil {
		return err
	}
	return l.fs.SyncDir(dir)
}

// writeNew creates a file and syncs its content. It leaves none if it fails.
func (l *Log) writeNew(name string, batches io.Reader) error {
	target, err := l.fs.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = io.Copy(io.NewOffsetWriter(target, 0), batches)
	if err == nil {
		err = target.Sync()
	}
	if err = errors.Join(err, target.Close()); err != nil {
		return errors.Join(err, l.fs.Remove(name))
	}
	return nil
}
