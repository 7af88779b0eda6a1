package segment

import (
	"fmt"
	"slices"
	"strings"

	"sluice/internal/assert"
	"sluice/storage/vfs"
)

// ErrInUse means that readers have the files open on a system that cannot rename open files.
var ErrInUse = fmt.Errorf("a segment is being read: %w", vfs.ErrInUse)

// NewCleaned returns an empty segment for compaction output. A restart ignores its files until
// Swap.
func NewCleaned(o Options) *Segment {
	s := New(o)
	s.stage.Store(stageCleaned)
	return s
}

// stage is a compacted segment's progress through its renames.
type stage = int32

const (
	stageDone stage = iota
	stageCleaned
	stageSwap
)

var stageSuffixes = [...]string{stageDone: "", stageCleaned: CleanedSuffix, stageSwap: SwapSuffix}

// Swap replaces old with a compacted segment of the same base offset, which must be complete and
// durable, directory entries included. It syncs the directory after each step:
//
//  1. Rename the new files from .cleaned to .swap.
//  2. Mark the old segments as deleted, with unique names.
//  3. Remove the .swap suffix.
//
// Crash recovery yields either the old segments or the new one. Reads continue, but opening a file
// blocks. After ErrInUse nothing has changed; after any other error the state is unknown until a
// restart.
func Swap(cleaned *Segment, old []*Segment) error {
	assert.That(cleaned.stage.Load() == stageCleaned && old[0].baseOffset == cleaned.baseOffset, "compacted segment does not match the segments that it replaces")
	all := append(slices.Clone(old), cleaned)
	free := lockHandles(all)
	defer unlockHandles(all)
	if !free && !vfs.RenamesOpenFiles(cleaned.fs) {
		return ErrInUse
	}
	// Recovery discards the new segment while any of its files is still .cleaned.
	if err := cleaned.enterStage(stageSwap); err != nil {
		return err
	}
	if err := cleaned.fs.SyncDir(cleaned.dir); err != nil {
		return err
	}
	// Files replaced by an earlier compaction may still exist and have readers.
	suffix := fmt.Sprintf(".%d%s", cleaned.handles.swaps.Add(1), DeletedSuffix)
	for _, s := range old {
		if err := s.markDeletedLocked(s.path(logFile)+suffix, suffix, FailIfMissing); err != nil {
			return err
		}
	}
	// A crash must not restore an old segment alongside the new one.
	if err := cleaned.fs.SyncDir(cleaned.dir); err != nil {
		return err
	}
	if err := cleaned.enterStage(stageDone); err != nil {
		return err
	}
	return cleaned.fs.SyncDir(cleaned.dir)
}

// enterStage renames the files, the log first. The names must be held.
func (s *Segment) enterStage(next stage) error {
	from, to := stageSuffixes[s.stage.Load()], stageSuffixes[next]
	if err := s.each(func(h *handle) error {
		name := s.path(h.kind)
		if err := s.fs.Rename(name, strings.TrimSuffix(name, from)+to); err != nil {
			return err
		}
		if h.kind == logFile && next == stageDone && s.txns.written {
			// Persist the log's rename first, or recovery could delete the new transaction index as
			// an old file. Unlike the others, it cannot be rebuilt from this segment.
			return s.fs.SyncDir(s.dir)
		}
		return nil
	}); err != nil {
		return err
	}
	s.stage.Store(next)
	return nil
}

// handlesOf lists the files' handles by kind.
func (s *Segment) handlesOf() [fileKinds]*handle {
	return [fileKinds]*handle{&s.log, &s.offsets.handle, &s.times.handle, &s.txns.handle}
}

// lockHandles blocks opening the segments' files until unlockHandles. It closes the idle ones and
// reports whether all are closed.
func lockHandles(segments []*Segment) (closed bool) {
	closed = true
	for _, s := range segments {
		for _, h := range s.handlesOf() {
			h.mu.Lock()
			closed = h.closeLocked() && closed
		}
	}
	return closed
}

func unlockHandles(segments []*Segment) {
	for _, s := range segments {
		for _, h := range s.handlesOf() {
			h.mu.Unlock()
		}
	}
}

// SwapEnd scans the size bytes of an interrupted Swap's log file. It returns the end offset and
// whether all batches are complete.
func SwapEnd(o Options, size int64) (end int64, whole bool, err error) {
	s := Load(o, Files{Log: size, Offsets: -1, Times: -1, Txns: -1})
	s.stage.Store(stageSwap)
	defer s.Close()
	if size == 0 {
		return s.baseOffset, true, nil
	}
	f, err := s.log.acquire()
	if err != nil {
		return 0, false, err
	}
	defer s.log.release()
	sc := newScanner(f, 0, size)
	defer sc.free()
	for end = s.baseOffset; ; {
		_, at, err := sc.next()
		if notBatch(err) {
			return end, sc.position == size, nil
		}
		if err != nil {
			return 0, false, err
		}
		end = at.NextOffset
	}
}
