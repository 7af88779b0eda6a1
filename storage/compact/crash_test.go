package compact

import (
	"errors"
	"math/rand/v2"
	"strings"
	"syscall"
	"testing"

	"sluice/storage/partlog"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// crashed opens a crashed log with the checkpointed recovery point, but no cleaner offset from the
// interrupted compaction.
func (w *world) crashed(mem *vfs.Mem, recoveryPoint int64) *world {
	w.t.Helper()
	c := *w
	c.fs = mem
	c.reopen(partlog.Options{RecoveryPoint: recoveryPoint})
	return &c
}

// checkCrashed checks a log that was opened after a crash, compacts it to the end and checks it again.
func (w *world) checkCrashed(end int64) {
	w.t.Helper()
	defer w.log.Discard()
	if got := w.log.LogEndOffset(); got != end {
		w.t.Fatalf("log end offset %d, want %d", got, end)
	}
	if lost := w.log.Losses(); lost != nil {
		w.t.Fatalf("a crash is taken for a loss: %v", lost)
	}
	if start := w.log.LogStartOffset(); start != 0 {
		w.t.Fatalf("the log starts at %d", start)
	}
	w.expectNoTemporaryFile()
	w.check(w.log, w.cleanedTo)
	w.clean()
	w.check(w.log, w.cleanedTo)
	entries, err := w.fs.ReadDir(partition)
	if err != nil {
		w.t.Fatal(err)
	}
	for _, e := range entries {
		if strings.HasSuffix(e.Name(), ".swap") || strings.HasSuffix(e.Name(), ".cleaned") {
			w.t.Fatalf("%s is left", e.Name())
		}
	}
}

// Crashes by power failure and kill -9 follow every disk operation, also during recovery.
func TestClean_CrashAnywhere_LosesNothing(t *testing.T) { withEitherMap(t, testCrashAnywhere) }

func testCrashAnywhere(t *testing.T, mapBytes int64) {
	crashes := 0
	for seed := range uint64(2) {
		r := rand.New(rand.NewPCG(seed, 2))
		mem := vfs.NewMem()
		mem.SetRules(vfs.Rules{WindowsSharing: true}) // stricter, and otherwise the same
		faults := errorfs.Wrap(mem, nil)
		w := newWorld(t, faults)
		w.mapBytes = mapBytes
		w.config.SegmentBytes = 800 + r.IntN(3000)
		w.config.FileDeleteDelayMs = int64(r.IntN(2)) * 1000
		for range 3 {
			w.chaos(r, 25)
			w.roll()
			if err := w.log.Flush(); err != nil {
				t.Fatal(err)
			}
			recoveryPoint, end := w.log.RecoveryPoint(), w.log.LogEndOffset()
			var clones []*vfs.Mem
			faults.SetInject(func(op errorfs.Op, _ string, _ int) error {
				if op.Mutates() && r.IntN(2) == 0 {
					clones = append(clones, mem.CrashClone(vfs.CrashConfig{Rand: r, ProcessOnly: r.IntN(3) == 0}))
				}
				return nil
			})
			before := w.cleanedTo
			w.clean()
			faults.SetInject(nil)
			clones = append(clones, mem.CrashClone(vfs.CrashConfig{Rand: r}))
			after := w.cleanedTo
			w.cleanedTo = before
			for _, clone := range clones {
				crashes++
				if r.IntN(4) == 0 {
					w.crashAgain(clone, recoveryPoint, end, r)
				}
				w.crashed(clone, recoveryPoint).checkCrashed(end)
			}
			w.cleanedTo = after
		}
	}
	t.Logf("%d crashes", crashes)
}

// crashAgain crashes while the log is opened after a crash.
func (w *world) crashAgain(mem *vfs.Mem, recoveryPoint, end int64, r *rand.Rand) {
	w.t.Helper()
	first := mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}) // an identical copy
	var clones []*vfs.Mem
	c := *w
	c.fs = errorfs.Wrap(first, func(op errorfs.Op, _ string, _ int) error {
		if op.Mutates() {
			clones = append(clones, first.CrashClone(vfs.CrashConfig{Rand: r}))
		}
		return nil
	})
	c.reopen(partlog.Options{RecoveryPoint: recoveryPoint})
	c.log.Discard()
	for _, clone := range clones {
		w.crashed(clone, recoveryPoint).checkCrashed(end)
	}
}

// Each operation fails in turn with EIO and ENOSPC. Reads continue unless the swap failed, and a
// restart finds everything.
func TestClean_NthOperationFails_LosesNothing(t *testing.T) { withEitherMap(t, testNthOperationFails) }

func testNthOperationFails(t *testing.T, mapBytes int64) {
	for _, cause := range []error{syscall.EIO, syscall.ENOSPC} {
		for n := 1; ; n++ {
			mem := vfs.NewMem()
			faults := errorfs.Wrap(mem, nil)
			w := newWorld(t, faults)
			w.config.SegmentBytes, w.mapBytes = 1500, mapBytes
			w.chaos(rand.New(rand.NewPCG(3, 4)), 60)
			w.roll()
			if err := w.log.Flush(); err != nil {
				t.Fatal(err)
			}
			recoveryPoint, end := w.log.RecoveryPoint(), w.log.LogEndOffset()
			start := faults.Count()
			faults.SetInject(errorfs.FailNth(start+n, cause))
			_, _, err := (&Cleaner{Pace: unpaced, BufferBytes: 500}).Clean(w.task(w.candidate()))
			done := faults.Count() < start+n
			faults.SetInject(nil)
			var fault *partlog.Fault
			if err != nil && (!errors.As(err, &fault) || !errors.Is(err, cause)) {
				t.Fatalf("operation %d: %v", n, err)
			}
			if w.log.Flush() == nil { // otherwise the swap failed midway, and the directory goes offline
				w.check(w.log, 0)
			}
			w.log.Discard()
			w.crashed(mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}), recoveryPoint).checkCrashed(end)
			if done {
				t.Logf("%v: %d operations", cause, n-1)
				break
			}
		}
	}
}
