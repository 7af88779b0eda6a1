package segment

import (
	"errors"
	"fmt"
	"os"
	"path"
	"slices"

	"sluice/storage/vfs"
)

// ErrPostponed is wrapped by the error of a deletion that left the segment unchanged and may succeed
// later. The error also wraps its transient cause.
var ErrPostponed = errors.New("deletion postponed")

// each calls f for each file that exists, the log first.
func (s *Segment) each(f func(h *handle) error) error {
	exists := [fileKinds]bool{s.created, s.offsets.written, s.times.written, s.txns.written}
	for kind, h := range s.handlesOf() {
		if !exists[kind] {
			continue
		}
		if err := f(h); err != nil {
			return err
		}
	}
	return nil
}

// Missing says what a deletion does about a file that is gone already.
type Missing bool

// Retention skips such a file: a cleaner of temporary files removes the oldest ones first.
const (
	FailIfMissing Missing = false
	SkipIfMissing Missing = true
)

// MarkDeleted renames the files so that a restart ignores them. They stay readable until Remove.
// After an error other than ErrPostponed, the names of the files are unknown.
func (s *Segment) MarkDeleted(missing Missing) error {
	return s.deleteTo(s.path(logFile)+DeletedSuffix, missing)
}

// MoveOut is MarkDeleted, but moves the log file to dir, where Remove does not reach it.
func (s *Segment) MoveOut(dir string) error {
	return s.deleteTo(path.Join(dir, path.Base(s.path(logFile))), FailIfMissing)
}

func (s *Segment) deleteTo(logName string, missing Missing) error {
	alone := []*Segment{s}
	closed := lockHandles(alone)
	defer unlockHandles(alone)
	if !closed && !s.deleted.Load() && !vfs.RenamesOpenFiles(s.fs) {
		return fmt.Errorf("%w: %w", ErrPostponed, ErrInUse)
	}
	return s.markDeletedLocked(logName, DeletedSuffix, missing)
}

// rename is a change of a file's name that has been made.
type rename struct{ from, to string }

// markDeletedLocked renames the log file to logName and adds suffix to the other files. The caller
// has called lockHandles.
func (s *Segment) markDeletedLocked(logName, suffix string, missing Missing) error {
	if s.deleted.Load() {
		return nil
	}
	var done []rename
	err := s.each(func(h *handle) error {
		r := rename{from: s.path(h.kind), to: s.path(h.kind) + suffix}
		if h.kind == logFile {
			r.to = logName
		}
		err := s.fs.Rename(r.from, r.to)
		if err == nil {
			done = append(done, r)
		}
		if missing == SkipIfMissing && errors.Is(err, os.ErrNotExist) {
			return nil
		}
		return err
	})
	if vfs.Passing(err) {
		return s.undo(done, err)
	}
	if err != nil {
		return err
	}
	s.deletedAs = suffix
	s.deleted.Store(true)
	return nil
}

// undo reverts the renames that preceded a refused one. It ends with a sync, or a crash could still
// delete a segment that the log has gone on using.
func (s *Segment) undo(done []rename, cause error) error {
	for _, r := range slices.Backward(done) {
		if err := s.fs.Rename(r.to, r.from); err != nil {
			return fmt.Errorf("undo a partial deletion (%v): %w", cause, err) //nolint:errorlint // the later error decides
		}
	}
	if len(done) > 0 {
		if err := s.fs.SyncDir(s.dir); err != nil {
			return err
		}
	}
	return fmt.Errorf("%w: %w", ErrPostponed, cause)
}

// Remove removes the files after MarkDeleted, and may be repeated after an error. Readers with the
// log file open can finish. Missing files are not an error: a later segment with the same base
// offset may have been removed first.
func (s *Segment) Remove() error {
	s.Close()
	return s.each(func(h *handle) error {
		if err := s.fs.Remove(s.path(h.kind)); err != nil && !errors.Is(err, os.ErrNotExist) {
			return err
		}
		return nil
	})
}

// Seal durably cuts the log file after the last batch below offset, which removes what a failed
// append left. Unlike TruncateTo it needs no free space, and the segment accepts no further append.
func (s *Segment) Seal(offset int64) error {
	position, err := s.FindEnd(offset, s.Size())
	if err != nil {
		return err
	}
	f, err := s.log.acquire()
	if err != nil {
		return err
	}
	defer s.log.release()
	s.size.Store(position) // first, so that no reader looks past the new end
	if err := s.truncate(f, position); err != nil {
		return err
	}
	return s.syncing.Sync(f)
}
