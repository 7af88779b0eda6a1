package partlog

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A flush raises the recovery point to the end of a segment that rolled meanwhile. Recovery skips
// that segment, so its indexes must be durable, or consumers could read aborted records.
func TestFlush_SegmentIsClosedMeanwhile(t *testing.T) {
	mem := vfs.NewMem()
	if err := errors.Join(mem.MkdirAll("/t-0", 0o755), mem.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	fs := errorfs.Wrap(mem, nil)
	config := DefaultConfig()
	config.SegmentBytes = 1000
	later := func(func()) {} // the rolled segment's flush, which the power failure preempts
	l := mustOpen(t, Options{FS: fs, Dir: "/t-0", Config: config, Background: later})
	o := record.BuilderOptions{ProducerID: 7, Transactional: true, LeaderEpoch: record.NoLeaderEpoch}
	mustAppend(t, l, build(t, o, 100, 1), 1)
	o.BaseSequence, o.Control = record.NoSequence, true
	marker, err := record.NewBuilder(o).Add(record.ControlRecord(record.EndTxnMarker{}, 2)).Build()
	if err != nil {
		t.Fatal(err)
	}
	if _, err := l.AppendMarker(marker, 0, 0, 1); err != nil {
		t.Fatal(err)
	}
	rolled := false
	fs.SetInject(func(op errorfs.Op, path string, _ int) error {
		if op == errorfs.OpSync && strings.HasSuffix(path, ".log") && !rolled {
			rolled = true
			mustAppend(t, l, plain(t, 900, 3), 1)
		}
		return nil
	})
	if err := l.Flush(); err != nil {
		t.Fatal(err)
	}
	if l.Segments() != 2 || l.RecoveryPoint() != 2 {
		t.Fatalf("%d segments, flushed up to %d", l.Segments(), l.RecoveryPoint())
	}
	after := mustOpen(t, Options{FS: mem.CrashClone(vfs.CrashConfig{}), Dir: "/t-0", Config: config, RecoveryPoint: l.RecoveryPoint()})
	aborted, err := after.AbortedTransactions(0, 2)
	if want := []AbortedTransaction{{ProducerID: 7}}; err != nil || !slices.Equal(aborted, want) {
		t.Errorf("aborted transactions %v, %v; want %v", aborted, err, want)
	}
}

// A late flush of a rolled segment, whose end is past the truncated log's, must not count
// concurrent appends as flushed.
func TestFlush_LogWasTruncatedBefore(t *testing.T) {
	fs := errorfs.Wrap(vfs.NewMem(), nil)
	config := DefaultConfig()
	config.SegmentBytes = 1000
	var late []func()
	l := mustOpen(t, Options{FS: fs, Dir: "/t-0", Config: config, Background: func(task func()) { late = append(late, task) }})
	o := unattributed()
	o.ProducerID, o.ProducerEpoch, o.BaseSequence = 7, 0, 0
	mustAppend(t, l, build(t, o, 30, 1), 1) // so that there is a snapshot to be synced, too
	for range 11 {
		mustAppend(t, l, plain(t, 30, 1), 1)
	}
	if l.Segments() != 2 || len(late) == 0 {
		t.Fatalf("%d segments, %d tasks", l.Segments(), len(late))
	}
	if err := l.TruncateTo(1); err != nil {
		t.Fatal(err)
	}
	mustAppend(t, l, plain(t, 30, 1), 1)
	synced, appended := false, false
	fs.SetInject(func(op errorfs.Op, path string, _ int) error {
		synced = synced || op == errorfs.OpSync && strings.HasSuffix(path, ".log")
		if op == errorfs.OpSyncDir && synced && !appended { // after the file syncs
			appended = true
			mustAppend(t, l, plain(t, 30, 1), 1)
		}
		return nil
	})
	late[len(late)-1]()
	if !appended || l.LogEndOffset() != 3 || l.RecoveryPoint() != 2 {
		t.Errorf("appended meanwhile %v: the log ends at %d and counts as flushed up to %d, want 3 and 2", appended, l.LogEndOffset(), l.RecoveryPoint())
	}
}
