package compact

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"

	"sluice/storage/vfs"
)

// crowded returns a log with a segment for each count, of that many live records of 1 KB, and a function that
// returns the least space that a disk has had on which freeBytes were left.
func crowded(t *testing.T, freeBytes int64, counts ...int) (w *world, least func() int64) {
	w = newWorld(t, vfs.NewMem())
	w.config.SegmentBytes, w.config.FileDeleteDelayMs = 1<<20, 60_000
	for segment, count := range counts {
		w.put("again", "v")
		for i := range count {
			w.put(fmt.Sprint(segment, "-", i), strings.Repeat("v", 1000))
		}
		w.roll()
	}
	used := func() (bytes int64) {
		entries, _ := w.fs.ReadDir(partition)
		for _, e := range entries {
			if info, err := e.Info(); err == nil {
				bytes += info.Size()
			}
		}
		return bytes
	}
	capacity, lowest := used()+freeBytes, int64(math.MaxInt64)
	w.disk.free = func() int64 {
		lowest = min(lowest, capacity-used())
		return max(capacity-used(), 0)
	}
	w.disk.always = true
	return w, func() int64 { return lowest }
}

func TestClean_ALogLargerThanTheFreeSpace(t *testing.T) {
	w, least := crowded(t, 30_000, 10, 10, 10, 10, 10, 10, 10, 10, 10, 10)
	w.clean()
	w.check(w.log, w.cleanedTo)
	want(t, "its end, a quarter stayed free, and the space is back", []any{w.cleanedTo, least() > 7500, w.disk.free() >= 30_000}, []any{110, true, true})
}

func TestClean_ASegmentLargerThanTheFreeSpace_KeepsTheProgress(t *testing.T) {
	w, least := crowded(t, 30_000, 10, 10, 50, 10)
	cleanedTo, _, err := (&Cleaner{Pace: unpaced}).Clean(w.task(w.candidate()))
	want(t, "the error, the end, and space stayed free", []any{errors.Is(err, ErrNoSpace), cleanedTo, least() > 5000}, []any{true, 22, true})
	w.cleanedTo = cleanedTo
	w.check(w.log, w.cleanedTo)

	w.disk.free = nil
	w.clean()
	w.check(w.log, w.cleanedTo)
	want(t, "the end, with more space", w.cleanedTo, 84)
}

func TestClean_WithAmpleSpace_KeepsTheDelay(t *testing.T) {
	w, _ := crowded(t, 1<<30, 10, 10)
	w.clean()
	want(t, "the replaced segments stay", w.disk.free() < 1<<30-20_000, true)
}

func TestClean_KeepsTheDelayOnlyWithSpaceForTwoSegments(t *testing.T) {
	const enough = 2<<20 + othersBytes
	for free, kept := range map[int64]bool{enough: true, enough - 1: false} {
		w, _ := crowded(t, free, 10)
		left := w.disk.free
		w.disk.free = func() int64 { return free }
		w.clean()
		want(t, free, left() < free-10_000, kept)
	}
}

func TestClean_AStepMayTakeThreeQuartersOfTheFreeSpace(t *testing.T) {
	cleanWith := func(free int64) (writtenBytes int64, err error) {
		w, _ := crowded(t, free, 1)
		w.disk.free = func() int64 { return free }
		cleaner := &Cleaner{Pace: unpaced, BufferBytes: 1 << 16} // for one write
		_, stats, err := cleaner.Clean(w.task(w.candidate()))
		return stats.WrittenBytes, err
	}
	needed, err := cleanWith(1 << 30)
	want(t, "with ample space", err, nil)
	least := needed + (needed-1)/3 // the smallest number that leaves needed without its quarter
	_, err = cleanWith(least)
	want(t, "with just enough", err, nil)
	_, err = cleanWith(least - 1)
	want(t, "with a byte less", errors.Is(err, ErrNoSpace), true)
}
