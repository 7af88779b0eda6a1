package partlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"math"
	"slices"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/epoch"
	"sluice/storage/producer"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func withBadChecksum(b []byte) []byte {
	b[len(b)-1]++
	return b
}

// repairs counts the reports that are more than progress.
func (r *rig) repairs() int {
	return len(slices.DeleteFunc(slices.Clone(r.reports), func(report Recovery) bool { return report.SegmentsLeft > 0 && report.Repaired == "" }))
}

func TestOpen_RecoveryPoint(t *testing.T) {
	for name, test := range map[string]struct {
		change func(*rig)
		want   int
	}{
		"clean, without a checkpoint":   {func(r *rig) { r.o.RecoveryPoint = 0 }, 2},
		"clean, but the end is torn":    {func(r *rig) { r.o.RecoveryPoint = 0; r.edit(0, segment.LogSuffix, withGarbage) }, 0},
		"clean, with another end":       {func(r *rig) { r.o.RecoveryPoint = 1 }, 1},
		"unclean, flushed past the end": {func(r *rig) { r.o.CleanShutdown, r.o.RecoveryPoint = false, 9 }, 2},
	} {
		r := newRig(t, 2)
		expect(t, name, r.restart(func() { test.change(r) }).RecoveryPoint(), test.want)
	}
}

func TestOpen_ScansSegments(t *testing.T) {
	moved := func(to int64) func(*rig) {
		return func(r *rig) {
			removeFile(t, r.mem, segmentPath(2, segment.LogSuffix))
			writeFile(t, r.mem, segmentPath(to, segment.LogSuffix), batchAt(t, to, 0, 1))
		}
	}
	for name, test := range map[string]struct {
		change func(*rig)
		want   string // the log end offset and the number of repairs
	}{
		"intact":                  {func(*rig) {}, "[3 0]"},
		"garbage after the first": {func(r *rig) { r.edit(0, segment.LogSuffix, withGarbage) }, "[2 1]"},
		"an overlap":              {moved(1), "[2 1]"},
		"a gap":                   {moved(2 + math.MaxInt32), "[2 1]"},
		"a gap that a roll left":  {moved(3 + math.MaxInt32), "[2147483651 0]"},
	} {
		r := newRig(t, 2, 1)
		r.crashed(func() { test.change(r) })
		expect(t, name, []any{r.LogEndOffset(), r.repairs()}, test.want)
	}
}

func TestOpen_DamageInAClosedSegment(t *testing.T) {
	for _, keeps := range []bool{false, true} {
		r, dirs := newRig(t, 2, 1), 0
		r.crashed(func() {
			r.edit(0, segment.LogSuffix, withBadChecksum)
			if keeps {
				r.o.KeepDir = func() string { dirs++; return "/kept" }
			}
		})
		expect(t, "losses", rangesOf(r.Losses()...), "[[1 2]]")
		expect(t, "directories, and files outside any", []any{dirs == 1, r.filesIn("/", segment.LogSuffix)}, []any{keeps, "[]"})
	}
}

// The next Open would not know that the tail was cut and kept.
func TestOpen_FailsWhileCutting(t *testing.T) {
	for keepDir, want := range map[string]int{"": 0, "/kept": 1} {
		r := newRig(t, 2)
		r.must(r.Close())
		r.edit(0, segment.LogSuffix, withBadChecksum)
		r.o.KeepDir = func() string { return keepDir }
		if keepDir == "" {
			r.o.KeepDir = nil
		}
		r.failing(errorfs.OpTruncate, segment.LogSuffix, syscall.EIO)
		_, err := Open(r.o)
		expect(t, "the error, reports and open files", []any{typeOf(err), r.repairs(), r.o.Handles.Open()}, []any{"*partlog.Fault", want, 0})
	}
}

func TestOpen_Listing(t *testing.T) {
	r := newRig(t, 2)
	listings := r.count(errorfs.OpReadDir, "", func() {
		r.restart(func() { r.must(r.mem.MkdirAll(segmentPath(7, segment.LogSuffix), 0o755)) })
	})
	expect(t, "listings, and segments beside a directory", []int{listings, r.Segments()}, "[1 1]")

	for orphans, want := range map[int]int{0: 0, 1: 1} {
		names := []string{"a", "b", "c"}
		for _, name := range names {
			writeFile(t, r.mem, "/t-0/"+name, nil)
		}
		expect(t, "syncs after orphans", r.count(errorfs.OpSyncDir, "", func() { r.must(r.removeLeftovers(names[:orphans], names[orphans:])) }), want)
	}
	for _, test := range []struct {
		name  string
		cause error
		fails bool
	}{
		{name: "a.deleted", cause: vfs.ErrInUse, fails: false},
		{name: "a.deleted", cause: syscall.EIO, fails: true},
		{name: "a.cleaned", cause: vfs.ErrInUse, fails: true},
	} {
		expect(t, test, r.failing(errorfs.OpRemove, "", test.cause).removeLeftovers(nil, []string{test.name}) != nil, test.fails)
	}
}

func TestOpen_TornEndAfterACleanStopIsNoLoss(t *testing.T) {
	r := newRig(t, 2)
	r.restart(func() { r.edit(0, segment.LogSuffix, func(b []byte) []byte { return b[:len(b)-1] }) })
	expect(t, "the end and the losses", []any{r.LogEndOffset(), r.Losses()}, "[1 []]")
}

func TestOpen_UnreadableSegmentsStayUnverified(t *testing.T) {
	r := newRig(t, 2, 2, 1)
	r.restart(func() {
		r.edit(0, segment.LogSuffix, withGarbage)
		r.edit(2, segment.LogSuffix, withGarbage)
	})
	expect(t, "segments in the manifest", len(r.readManifest().segments), 1)
	clear(r.unverified)
	r.must(r.replaceRebuiltLocked(r.list()[0]))
	expect(t, "after a rebuild", len(r.unverified), 1)
	expect(t, "a time index beside unread bytes", audit{UnreadBytes: 1, indexedLargest: segment.TimestampOffset{Offset: 1}}.mismatch(), "")

	r = newRig(t, 3)
	r.markUnverifiedLocked(r.last(), 1)
	r.must(r.TruncateTo(2))
	expect(t, "after a truncation above the damage", len(r.unverified), 1)
}

func TestAuditor(t *testing.T) {
	r := newRig(t)
	r.transact(7)
	r.roll()
	r.abort(7)
	r.roll()
	for applied, want := range map[int64]int{0: 1, 1: 0} {
		a := auditor{log: r.Log}
		a.producers.SetEndOffset(applied)
		_, _, err := a.replay(r.list()[0])
		r.must(err)
		expect(t, "the offset and the producers after a segment", []any{a.producers.EndOffset(), len(a.producers.Active())}, []any{1, want})
	}
	r.deleteBelow(1)
	a, err := (&auditor{log: r.Log}).audit(r.list()[0])
	expect(t, "an abort whose records only a snapshot knows", []any{len(a.aborted), err}, "[1 <nil>]")
	r.failing(errorfs.OpRead, segment.TxnSuffix, syscall.EIO)
	_, err = (&auditor{log: r.Log}).audit(r.list()[0])
	expect(t, "an unreadable index", errors.Is(err, syscall.EIO), true)
}

func TestManifest_Parse(t *testing.T) {
	sealed := func(version uint16, extra int) []byte {
		b := make([]byte, manifestHeaderBytes+extra)
		binary.BigEndian.PutUint16(b[4:], version)
		binary.BigEndian.PutUint32(b, crc32.Checksum(b[4:], castagnoli))
		return b
	}
	for i, b := range [][]byte{sealed(0, 0), sealed(0, 1), sealed(1, 0), withBadChecksum(sealed(0, 0))} {
		expect(t, i, parseManifest(b).segments != nil, i == 0)
	}
}

func TestManifest_IsWrittenWhenItHelps(t *testing.T) {
	for name, test := range map[string]struct {
		counts        []int
		clean, exists bool
		want          int
	}{
		"a clean stop":           {counts: []int{1}, clean: true, exists: false, want: 1},
		"a closed segment":       {counts: []int{1, 1}, clean: false, exists: false, want: 1},
		"an outdated manifest":   {counts: []int{2}, clean: false, exists: true, want: 1},
		"only an active segment": {counts: []int{1}, clean: false, exists: false, want: 0},
	} {
		r := newRig(t, test.counts...)
		r.must(r.Close())
		if test.exists {
			r.edit(0, segment.LogSuffix, withBadChecksum)
		} else {
			removeFile(t, r.mem, "/t-0/"+ManifestFile)
		}
		r.o.CleanShutdown = test.clean
		expect(t, name, r.count(errorfs.OpCreate, ManifestFile, func() { mustOpen(t, r.o) }), test.want)
	}
	r := newRig(t, 1)
	expect(t, "a flush without a roll", r.count(errorfs.OpCreate, ManifestFile, func() { r.must(r.Flush()) }), 0)
	r.failing(errorfs.OpWrite, ManifestFile, syscall.ENOSPC).saveManifestLocked()
	expect(t, "after a failed write", r.count(errorfs.OpCreate, ManifestFile, r.saveManifestLocked), 1)
	r.AssignEpochStart(1, 1)
	expect(t, "with only an empty epoch new", r.count(errorfs.OpCreate, ManifestFile, r.saveManifestLocked), 0)
}

func TestOpen_RebuildsEpochs(t *testing.T) {
	// Without epochs, the fingerprint for this log end offset is 0, like that of a missing manifest.
	const end = 0x6cd087d3
	r := newRig(t).follow(batchAt(t, 0, -1, 1), batchAt(t, end-1, 2, 1))
	r.restart(func() {
		removeFile(t, r.mem, "/t-0/"+ManifestFile)
		removeFile(t, r.mem, "/t-0/"+epoch.FileName)
	})
	expect(t, "epochs", r.Epochs(), []epoch.Entry{{Epoch: 2, StartOffset: end - 1}})

	// Epoch 1 is said to begin inside the batch.
	for batch, want := range map[record.LeaderEpoch]bool{-1: true, 0: false, 1: false} {
		r := newRig(t).follow(batchAt(t, 0, batch, 3))
		r.must(r.epochs.Replace([]epoch.Entry{{}, {Epoch: 1, StartOffset: 1}}, 3))
		match, err := r.epochsMatchBatches()
		expect(t, batch, []any{match, err}, []any{want, nil})
	}
	all := []epoch.Entry{{Epoch: 1, StartOffset: 5}}
	for _, test := range []struct {
		stored []epoch.Entry
		want   bool
	}{
		{stored: all, want: true},
		{stored: []epoch.Entry{{}, all[0]}, want: false},
		{stored: []epoch.Entry{{Epoch: 2, StartOffset: 5}}, want: false},
		{stored: []epoch.Entry{{Epoch: 1, StartOffset: 4}}, want: false},
	} {
		expect(t, test, trimmedFrom(test.stored, all), test.want)
	}
}

// withSnapshots replaces the log's producer snapshots with empty ones at some offsets.
func (r *rig) withSnapshots(offsets ...int64) *rig {
	for _, offset := range slices.Clone(r.snapshots.Offsets()) {
		r.must(r.snapshots.Remove(offset))
	}
	for _, offset := range offsets {
		var table producer.Table
		table.SetEndOffset(offset)
		r.must(r.snapshots.Take(&table))
	}
	return r
}

func TestSnapshots_ThatAreRemoved(t *testing.T) {
	for _, test := range []struct{ before, after []int64 }{{[]int64{0, 1, 2, 3, 4}, []int64{0, 2, 4}}, {[]int64{1}, nil}} {
		r := newRig(t, 2, 2).withSnapshots(test.before...)
		r.must(r.removeStraySnapshots())
		expect(t, "strays", r.snapshots.Offsets(), test.after)
	}
	r := newRig(t, 2, 3).deleteBelow(3).withSnapshots(1, 2, 3)
	r.must(r.TruncateTo(4))
	expect(t, "below the first segment, by a truncation", r.snapshots.Offsets(), "[2 3]")
	r = newRig(t, 2, 3).deleteBelow(3).withSnapshots(1, 2, 3)
	expect(t, "below the first segment, by recovery", r.crashed(func() { r.o.LogStartOffset = 3 }).snapshots.Offsets(), "[2]")

	r = configured(t, tiered, 2, 2).offloaded(2).withSnapshots(1, 2)
	r.must(r.TruncateTo(3))
	expect(t, "inside the remote part", r.snapshots.Offsets(), "[2]")
}

func TestTruncateTo_ReplaysTheStoredRecordsBelowIt(t *testing.T) {
	r := newRig(t)
	r.transact(7)
	r.transact(8)
	r.transact(9)
	var table producer.Table
	r.must(r.replayProducers(&table, 0, 1, 1000))
	expect(t, "producers below offset 1", len(table.Active()), 1)
	r.must(errors.Join(r.AdvanceLogStartOffset(1), r.TruncateTo(2)))
	expect(t, "producers below offset 2, with the deleted one", len(r.ActiveProducers(1000)), 2)
}

func TestTruncate_Offsets(t *testing.T) {
	r := newRig(t, 3)
	for _, err := range []error{r.TruncateTo(-1), r.TruncateFullyAndStartAt(-1), r.AdvanceLogStartOffset(4)} {
		expect(t, "outside the log", typeOf(err), "*partlog.OffsetOutOfRange")
	}
	r.must(errors.Join(r.TruncateTo(9), r.TruncateTo(2)))
	expect(t, "the end and the recovery point", []int64{r.LogEndOffset(), r.RecoveryPoint()}, "[2 0]")
	expect(t, "syncs of a truncation to the end", r.count(errorfs.OpSyncDir, "", func() { r.must(r.TruncateTo(2)) }), 0)
	expect(t, "starting again at 0", r.TruncateFullyAndStartAt(0), nil)
}

func TestOpen_RestoresTheIndexesOfClosedSegments(t *testing.T) {
	r := newRig(t, 2, 1)
	r.crashed(func() {
		removeFile(t, r.mem, segmentPath(0, segment.OffsetSuffix))
		removeFile(t, r.mem, segmentPath(0, segment.TimeSuffix))
	})
	expect(t, "after a crash", len(readFile(t, r.mem, segmentPath(0, segment.TimeSuffix))) > 0, true)

	// The fingerprint of an empty index is also that of a missing one.
	r = newRig(t, 2, 1).compact(0)
	expect(t, "repairs of an emptied segment", r.restart(func() { removeFile(t, r.mem, segmentPath(0, segment.OffsetSuffix)) }).repairs(), 1)
}

func TestOpen_ProducersExpireAfterADay(t *testing.T) {
	r := newRig(t)
	mustAppend(t, r.Log, build(t, record.BuilderOptions{ProducerID: 7}, 10, 1000), 1000)
	const day = 24 * 3600 * 1000
	expect(t, "producers", []int{len(r.ActiveProducers(999 + day)), len(r.ActiveProducers(1000 + day))}, "[1 0]")
}
