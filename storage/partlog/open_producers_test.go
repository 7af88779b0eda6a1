package partlog

import (
	"testing"

	"sluice/storage/segment"
)

// Only a snapshot knows when a batch was appended. A replay counts it as appended at the recovery.
func TestRecovery_ResumesFromTheLastFlushedSnapshot(t *testing.T) {
	for name, test := range map[string]struct {
		recoveryPoint int64
		change        func(*rig)
		wantSnapshots string
		wantExpired   bool // a day after the append
	}{
		"before later records":      {recoveryPoint: 2, wantSnapshots: "[2]", wantExpired: true},
		"the later of two":          {recoveryPoint: 3, wantSnapshots: "[3]", wantExpired: true},
		"none of unflushed records": {recoveryPoint: 1, wantSnapshots: "[]"},
		"also at the log's start":   {2, func(r *rig) { r.o.LogStartOffset = 2 }, "[2]", true},
		"none that is damaged":      {2, func(r *rig) { r.edit(2, segment.SnapshotSuffix, withGarbage) }, "[]", false},
	} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t)
			r.backfill()
			r.restart(nil) // takes a snapshot at offset 2
			second := readFile(t, r.mem, segmentPath(2, segment.SnapshotSuffix))
			r.add(1)
			r.crashed(func() {
				writeFile(t, r.mem, segmentPath(2, segment.SnapshotSuffix), second)
				r.o.RecoveryPoint = test.recoveryPoint
				r.o.NowMs += dayMs / 2
				if test.change != nil {
					test.change(r)
				}
			})
			expect(t, "the snapshots", r.snapshots.Offsets(), test.wantSnapshots)
			expect(t, "expired", len(r.ActiveProducers(backfillNowMs+dayMs)) == 0, test.wantExpired)
			expect(t, "the end of the producers' state", r.producers.EndOffset(), 3)
		})
	}
}

// Once new records have reached its offset, the snapshot would pass for their state.
func TestRecovery_RemovesAFlushedSnapshotOfLostRecords(t *testing.T) {
	r := newRig(t)
	r.backfill()
	r.crashed(func() {
		r.o.RecoveryPoint = 2
		r.edit(0, segment.LogSuffix, func(b []byte) []byte { return b[:len(b)/2] })
	})
	expect(t, "the log's end and the snapshots", []any{r.LogEndOffset(), r.snapshots.Offsets()}, "[1 []]")
}

// The marker that ends the snapshot's transaction was in a segment that has been deleted since.
func TestRecovery_IgnoresASnapshotBeforeTheFirstSegment(t *testing.T) {
	r := newRig(t)
	r.transact(7)
	r.roll()
	open := readFile(t, r.mem, segmentPath(1, segment.SnapshotSuffix))
	r.abort(7)
	r.roll()
	r.add(1)
	r.deleteBelow(2).crashed(func() {
		writeFile(t, r.mem, segmentPath(1, segment.SnapshotSuffix), open)
		removeFile(t, r.mem, segmentPath(2, segment.SnapshotSuffix))
		r.o.LogStartOffset, r.o.RecoveryPoint = 2, 2
	})
	expect(t, "the last stable offset", r.LastStableOffset(3), 3)
}

// No batch precedes offset 0, so a snapshot there can only describe another log.
func TestRecovery_IgnoresASnapshotAtOffsetZero(t *testing.T) {
	other := newRig(t)
	other.transact(7)
	other.roll()
	r := newRig(t, 2)
	r.crashed(func() {
		writeFile(t, r.mem, segmentPath(0, segment.SnapshotSuffix), readFile(t, other.mem, segmentPath(1, segment.SnapshotSuffix)))
	})
	expect(t, "the snapshots and the producers", []any{r.snapshots.Offsets(), r.ActiveProducers(1000)}, "[[] []]")
}
