package partlog

import (
	"errors"
	"math"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// Each file operation fails in turn. The log must report the error and reject further writes, and
// its flushed records must survive reopening.
func TestLog_EveryOperationMayFail(t *testing.T) {
	for n := 1; ; n++ {
		mem := vfs.NewMem()
		if err := errors.Join(mem.MkdirAll("/t-0", 0o755), mem.SyncDir("/")); err != nil {
			t.Fatal(err)
		}
		fs := errorfs.Wrap(mem, nil)
		c := DefaultConfig()
		c.SegmentBytes, c.IndexIntervalBytes, c.RetentionBytes, c.FileDeleteDelayMs = 700, 0, 1500, 0
		options := Options{FS: fs, Dir: "/t-0", Config: c, Handles: segment.NewHandles(2)}
		var failedOp errorfs.Op
		advisory := false
		fs.SetInject(func(op errorfs.Op, name string, k int) error {
			if k == n {
				failedOp, advisory = op, name == "/t-0/"+ManifestFile
			}
			switch {
			case k != n:
				return nil
			case op == errorfs.OpWrite:
				return &errorfs.Short{Err: syscall.ENOSPC}
			}
			return syscall.EIO
		})
		flushed, err := scenario(options)
		failed := fs.Count() >= n
		if failed && err == nil && !advisory && failedOp != errorfs.OpClose { // of files that are read or have been synced
			t.Fatalf("operation %d, %s, failed without an error", n, failedOp)
		}
		var fault *Fault
		if err != nil && !errors.As(err, &fault) {
			t.Fatalf("operation %d: %v is no *Fault", n, err)
		}
		l, err := Open(Options{FS: mem.CrashClone(vfs.CrashConfig{}), Dir: "/t-0", Config: c, RecoveryPoint: 0})
		if err != nil {
			t.Fatalf("operation %d: open again: %v", n, err)
		}
		if l.LogEndOffset() < flushed {
			t.Fatalf("operation %d: log ends at %d, flushed was %d", n, l.LogEndOffset(), flushed)
		}
		readAll(t, l)
		l.Discard()
		if !failed {
			if n < 50 {
				t.Fatalf("the scenario has only %d operations", n)
			}
			return
		}
	}
}

// scenario runs a mix of operations until one fails, and returns the flushed offset.
func scenario(o Options) (flushed int64, err error) {
	l, err := Open(o)
	if err != nil {
		return 0, err
	}
	defer l.Discard()
	epoch := record.LeaderEpoch(0)
	var failure error
	step := func(err error) bool {
		if failure == nil {
			failure = err
		}
		return err == nil
	}
	for i := range int64(12) {
		b, err := record.NewBuilder(record.BuilderOptions{ProducerID: 3, BaseSequence: int32(i), Transactional: i > 6}).
			Add(record.Record{TimestampMs: i, Value: make([]byte, 150)}).Build()
		if err != nil {
			return 0, err
		}
		if i == 5 {
			epoch++
		}
		if _, err := l.AppendAsLeader(b, epoch, Client, i); !step(err) {
			// Nothing more is accepted.
			if _, err := l.AppendAsLeader(b, epoch, Client, i); err == nil {
				return 0, errors.New("appended after a fault")
			}
			return flushed, failure
		}
		if i == 8 {
			if !step(l.TruncateTo(8)) {
				return min(flushed, 8), failure
			}
			flushed = min(flushed, 8)
			return flushed, finishScenario(l, &flushed)
		}
		if i%3 == 2 {
			if !step(l.Flush()) {
				return flushed, failure
			}
			flushed = l.RecoveryPoint()
		}
	}
	return flushed, failure
}

func finishScenario(l *Log, flushed *int64) error {
	marker, err := record.NewBuilder(record.BuilderOptions{ProducerID: 3, BaseSequence: -1, Transactional: true, Control: true}).
		Add(record.ControlRecord(record.EndTxnMarker{}, 1)).Build()
	if err != nil {
		return err
	}
	for _, step := range []func() error{
		func() error { _, err := l.AppendAsLeader(marker, 1, Coordinator, 10); return err },
		l.Flush,
		func() error { *flushed = l.RecoveryPoint(); return l.AdvanceLogStartOffset(2) },
		func() error { _, err := l.Retain(20, l.LogEndOffset()); return err },
		func() error { _, _, err := l.OffsetForTimestamp(5, l.LogEndOffset()); return err },
		func() error { _, err := l.AbortedTransactions(l.LogStartOffset(), l.LogEndOffset()); return err },
		func() error { return l.Roll(math.MaxInt64, 30) },
		l.Close,
	} {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
