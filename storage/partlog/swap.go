package partlog

import (
	"io/fs"
	"math"
	"path"
	"slices"
	"strings"

	"sluice/storage/segment"
)

// finishSwaps recovers an interrupted segment.Swap by Kafka's rules, and reports whether the
// directory changed. It can be repeated after a crash at any step.
//
//  1. If the new segment is incomplete or still has a .cleaned file, remove its .swap files and
//     stop.
//  2. Remove the segments whose offsets it covers.
//  3. Rename its log file, then its indexes.
func (l *Log) finishSwaps(names []fs.DirEntry) (changed bool, err error) {
	var swaps []swapFile
	cleaned := int64(math.MaxInt64)
	for _, entry := range names {
		offset, suffix, ok := segment.ParseFileName(entry.Name())
		if !ok || entry.IsDir() {
			continue
		}
		switch {
		case strings.HasSuffix(suffix, segment.CleanedSuffix):
			cleaned = min(cleaned, offset)
		case strings.HasSuffix(suffix, segment.SwapSuffix):
			swaps = append(swaps, swapFile{entry, offset, strings.TrimSuffix(suffix, segment.SwapSuffix)})
		}
	}
	if len(swaps) == 0 {
		return false, nil
	}
	whole, err := l.wholeSwap(names, swaps)
	if err != nil {
		return false, err
	}
	if !whole || cleaned <= swaps[0].offset { // one segment at a time is swapped
		for _, f := range swaps {
			if err := l.fs.Remove(path.Join(l.dir, f.entry.Name())); err != nil {
				return false, err
			}
		}
		// Sync before the .cleaned files, which mark the swap as incomplete, are removed.
		return true, l.fs.SyncDir(l.dir)
	}
	for _, f := range swaps {
		if f.suffix != segment.LogSuffix {
			continue
		}
		if err := l.removeReplaced(names, f); err != nil {
			return false, err
		}
	}
	// Rename the log first: while it has the .swap suffix, recovery treats all regular files in its
	// range as old.
	for _, isLog := range []bool{true, false} {
		for _, f := range swaps {
			if isLog != (f.suffix == segment.LogSuffix) {
				continue
			}
			if err := l.fs.Rename(path.Join(l.dir, f.entry.Name()), path.Join(l.dir, segment.FileName(f.offset, f.suffix))); err != nil {
				return false, err
			}
			l.report(Recovery{SegmentBase: f.offset, Repaired: "compaction was interrupted, " + f.suffix + " file swapped in"})
		}
		if err := l.fs.SyncDir(l.dir); err != nil {
			return false, err
		}
	}
	return true, nil
}

// swapFile is a compacted segment's file awaiting its final name.
type swapFile struct {
	entry  fs.DirEntry
	offset int64
	suffix string // without .swap
}

// wholeSwap reports whether the .swap logs hold only complete batches. A damaged one passes if the
// original is gone, and then goes through normal recovery.
func (l *Log) wholeSwap(names []fs.DirEntry, swaps []swapFile) (bool, error) {
	for _, f := range swaps {
		if f.suffix != segment.LogSuffix {
			continue
		}
		_, whole, err := l.swapEnd(f)
		if err != nil {
			return false, err
		}
		old := segment.FileName(f.offset, segment.LogSuffix)
		if !whole && slices.ContainsFunc(names, func(e fs.DirEntry) bool { return e.Name() == old }) {
			return false, nil
		}
	}
	return true, nil
}

func (l *Log) swapEnd(f swapFile) (end int64, whole bool, err error) {
	stat, err := f.entry.Info()
	if err != nil {
		return 0, false, err
	}
	return segment.SwapEnd(l.segmentOptionsLocked(f.offset), stat.Size())
}

// removeReplaced removes the files of the segments that a compacted log replaces.
func (l *Log) removeReplaced(names []fs.DirEntry, f swapFile) error {
	end, _, err := l.swapEnd(f)
	if err != nil {
		return err
	}
	end = max(end, f.offset+1)
	for _, entry := range names {
		offset, suffix, ok := segment.ParseFileName(entry.Name())
		if !ok || entry.IsDir() || offset < f.offset || offset >= end {
			continue
		}
		switch suffix {
		case segment.LogSuffix, segment.OffsetSuffix, segment.TimeSuffix, segment.TxnSuffix:
			if err := l.fs.Remove(path.Join(l.dir, entry.Name())); err != nil {
				return err
			}
		}
	}
	// A crash must not restore them alongside their replacement.
	return l.fs.SyncDir(l.dir)
}
