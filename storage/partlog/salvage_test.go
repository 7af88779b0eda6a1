package partlog

import (
	"bytes"
	"errors"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// batchesOf1000 returns the options of a killed log with that many batches of 1,000 bytes, after damage.
func batchesOf1000(t *testing.T, n int, damage func([]byte)) Options {
	o := Options{FS: vfs.NewMem(), Dir: "/t-0", Salvage: &Salvage{}}
	l := mustOpen(t, o)
	for range n {
		mustAppend(t, l, plain(t, 930, 1), 1)
	}
	l.Discard()
	content := readFile(t, o.FS, segmentPath(0, segment.LogSuffix))
	damage(content)
	writeFile(t, o.FS, segmentPath(0, segment.LogSuffix), content)
	return o
}

// readable lists the base offsets of the batches that a consumer gets.
func readable(t *testing.T, l *Log) (offsets []int64) {
	t.Helper()
	for next := int64(0); next < l.LogEndOffset(); {
		s, err := l.Read(next, 1, wholeFirstBatch, l.LogEndOffset())
		if err != nil {
			t.Fatal(err)
		}
		b := make(record.Batch, s.Bytes)
		if err := vfs.ReadFull(s.File, b, s.Position); err != nil {
			t.Fatal(err)
		}
		s.Close()
		offsets, next = append(offsets, b.BaseOffset()), b.NextOffset()
	}
	return offsets
}

func TestOpen_Salvage_KeepsTheIntactBatches(t *testing.T) {
	for name, c := range map[string]struct {
		damage          func(b []byte)
		syncedTo        int64
		offsets, losses string // after one more append
	}{
		"value":                  {func(b []byte) { b[1100]++ }, 0, "[0 2 3 4 5]", "[[1 2]]"},
		"length":                 {func(b []byte) { b[1009]++ }, 0, "[0 2 3 4 5]", "[[1 2]]"},
		"offset":                 {func(b []byte) { b[1006]++ }, 0, "[0 2 3 4 5]", "[[1 2]]"},
		"first batch":            {func(b []byte) { b[100]++ }, 0, "[1 2 3 4 5]", "[[0 1]]"},
		"two places":             {func(b []byte) { b[1100]++; b[3100]++ }, 0, "[0 2 4 5]", "[[1 2] [3 4]]"},
		"and a torn end":         {func(b []byte) { b[1100]++; clear(b[4096:]) }, 0, "[0 2 3 4]", "[[1 2]]"},
		"a zeroed synced sector": {func(b []byte) { clear(b[1024:1536]) }, 2, "[0 2 3 4 5]", "[[1 2]]"},
		"an unwritten sector":    {func(b []byte) { clear(b[1024:1536]) }, 1, "[0 1]", "[]"},
		"last offset":            {func(b []byte) { b[4002]++ }, 5, "[0 1 2 3 4]", "[]"},
		"offset, then a value":   {func(b []byte) { b[1007]++; b[2100]++ }, 0, "[0 1]", "[[1 5]]"},
		"surplus first bytes":    {func(b []byte) { copy(b[1000:], b); b[100]++ }, 0, "[0]", "[[0 4]]"},
		"last batch":             {func(b []byte) { b[4100]++ }, 5, "[0 1 2 3 4]", "[]"},
	} {
		t.Run(name, func(t *testing.T) {
			o := batchesOf1000(t, 5, c.damage)
			o.Salvage.SyncedTo = c.syncedTo
			l := mustOpen(t, o)
			mustAppend(t, l, plain(t, 1, 1), 1)
			expect(t, "offsets", readable(t, l), c.offsets)
			expect(t, "losses", rangesOf(l.Losses()...), c.losses)

			l.Discard()
			o.Salvage, o.KnownGap = nil, func(int64) bool { return true }
			expect(t, "offsets after another kill", readable(t, mustOpen(t, o)), c.offsets)
		})
	}
}

// Where compaction may have left gaps, either of two overlapping batches can have the wrong offset.
func TestOpen_Salvage_OfAWrongOffsetAtTheEndOfTheCompactedRange(t *testing.T) {
	for cleanedTo, want := range map[int64]string{1: "[0 2 3 4]", 2: "[0 3 4]"} {
		o := batchesOf1000(t, 5, func(b []byte) { b[1006]++ })
		o.CleanedTo = cleanedTo
		expect(t, cleanedTo, readable(t, mustOpen(t, o)), want)
	}
}

func TestOpen_Salvage_CanBeInterrupted(t *testing.T) {
	for failAt, failed := 0, true; failed; failAt++ {
		o := batchesOf1000(t, 6, func(b []byte) { b[1100]++; b[3100]++ })
		o.Salvage.SyncedTo = 6
		interrupted, left := o, failAt
		interrupted.FS = errorfs.Wrap(o.FS, func(errorfs.Op, string, int) error {
			if left--; left < 0 {
				return syscall.EIO
			}
			return nil
		})
		l, err := Open(interrupted)
		if failed = err != nil; !failed {
			l.Discard()
		}
		l = mustOpen(t, o)
		expect(t, failAt, []any{readable(t, l), rangesOf(l.Losses()...)}, "[[0 2 4 5] [[1 2] [3 4]]]")
	}
}

func TestOpen_Salvage_OfAMissingSegment(t *testing.T) {
	for syncedTo, want := range map[int64]string{2: "[0 1]", 3: "[0 1 4]"} {
		r := newRig(t, 2, 2, 1)
		r.o.Salvage = &Salvage{SyncedTo: syncedTo}
		r.crashed(func() { removeFile(t, r.mem, segmentPath(2, segment.LogSuffix)) })
		expect(t, syncedTo, readable(t, r.Log), want)
	}
}

func TestOpen_Salvage_NeverSkipsASegmentInATransaction(t *testing.T) {
	r := newRig(t)
	r.transact(7)
	r.roll()
	r.abort(7)
	r.roll()
	r.transact(7)
	r.o.Salvage = &Salvage{SyncedTo: 3}
	r.crashed(func() { removeFile(t, r.mem, segmentPath(1, segment.LogSuffix)) })
	expect(t, "offsets", readable(t, r.Log), "[0]")
}

func TestOpen_SkipsOnlyTheKnownGap(t *testing.T) {
	for known, want := range map[int64]string{2: "[0 1 4]", 3: "[0 1]"} {
		r := newRig(t, 2, 2, 1)
		r.o.KnownGap = func(from int64) bool { return from == known }
		r.crashed(func() { removeFile(t, r.mem, segmentPath(2, segment.LogSuffix)) })
		expect(t, known, readable(t, r.Log), want)
	}
}

func TestOpen_AnOverlapOfSegmentsIsNoGap(t *testing.T) {
	r := newRig(t, 2, 2)
	r.o.CleanedTo = 4
	r.crashed(func() {
		r.edit(0, segment.LogSuffix, func(b []byte) []byte { return append(b, batchAt(t, 2, 0, 1)...) })
	})
	expect(t, "the segments and the end", []any{r.files(segment.LogSuffix), r.LogEndOffset()}, "[[0] 3]")
}

func TestOpen_Salvage_NeverSkipsAMarker(t *testing.T) {
	killed := func(damaged int64, onlyCopy bool) (*rig, []byte) {
		r := newRig(t)
		r.transact(7)
		mustAppend(t, r.Log, plain(t, 100, 1), 1000)
		r.abort(7)
		r.transact(7)
		at, _, err := r.last().Find(damaged)
		r.must(errors.Join(err, r.Close()))
		r.edit(0, segment.LogSuffix, func(b []byte) []byte { b[at.Position+at.Bytes-1]++; return b })
		r.o.Salvage = &Salvage{OnlyCopy: onlyCopy}
		return r, readFile(t, r.mem, segmentPath(0, segment.LogSuffix))
	}
	r, _ := killed(1, true)
	r.Log = mustOpen(t, r.o)
	expect(t, "after damage to records", readable(t, r.Log), "[0 2 3]")
	expect(t, "its stable offset", r.LastStableOffset(4), 3)

	r, _ = killed(2, false)
	expect(t, "a replica after damage to the marker", readable(t, mustOpen(t, r.o)), "[0 1]")

	r, before := killed(2, true)
	_, err := Open(r.o)
	expect(t, "the only copy fails, and is unchanged",
		[]bool{errors.As(err, new(*record.Corrupt)), bytes.Equal(before, readFile(t, r.mem, segmentPath(0, segment.LogSuffix)))}, "[true true]")
}
