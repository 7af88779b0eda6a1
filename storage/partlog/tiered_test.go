package partlog

import (
	"errors"
	"math/rand/v2"
	"slices"
	"syscall"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/epoch"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func tieredConfig() *Config {
	c := DefaultConfig()
	c.SegmentBytes, c.Tiered, c.RetentionMs, c.LocalRetentionMs = 250, true, 0, -1
	return c
}

// tieredLog has offsets 0 to 9 in segments of two, a new epoch at each, and a transaction open from 1.
func tieredLog(t *testing.T, fsys vfs.FS) *Log {
	l := mustOpen(t, Options{FS: fsys, Dir: "/t-0", Config: tieredConfig(), NowMs: 1000})
	for offset := range record.LeaderEpoch(10) {
		o := unattributed()
		if offset == 1 {
			o = record.BuilderOptions{ProducerID: 7, Transactional: true}
		}
		if _, err := l.AppendAsLeader(build(t, o, 40, 1000), offset/2, Client, 1000); err != nil {
			t.Fatal(err)
		}
	}
	if err := errors.Join(l.Flush(), fsys.SyncDir("/")); err != nil {
		t.Fatal(err)
	}
	return l
}

func offload(t *testing.T, l *Log, to int64, lastEpoch record.LeaderEpoch, want int64) {
	t.Helper()
	l.SetCopied(to, lastEpoch)
	if _, err := l.Retain(2000, 10); err != nil || l.LocalLogStartOffset() != want {
		t.Fatalf("copied to %d: the local log starts at %d, want %d; %v", to, l.LocalLogStartOffset(), want, err)
	}
}

// checkHead checks what a log must still know about the offloaded records of tieredLog.
func checkHead(t *testing.T, l *Log) {
	t.Helper()
	epochs := []epoch.Entry{{}, {Epoch: 1, StartOffset: 2}}
	if l.LogStartOffset() != 0 || l.LastStableOffset(l.LogEndOffset()) != 1 || !slices.Equal(l.Epochs()[:2], epochs) {
		t.Fatalf("log start %d, last stable offset %d, epochs %v", l.LogStartOffset(), l.LastStableOffset(l.LogEndOffset()), l.Epochs())
	}
}

func TestTiered_DeletesOnlyWhatHasACopy(t *testing.T) {
	l := tieredLog(t, vfs.NewMem())
	offload(t, l, 0, record.NoLeaderEpoch, 0)
	offload(t, l, 6, 1, 0) // of another history
	offload(t, l, 5, 2, 4)
	checkHead(t, l)
	if _, err := l.Read(3, 100, wholeFirstBatch, 10); !errors.As(err, new(*OffsetOutOfRange)) || !l.Offloaded(3) || l.Offloaded(4) {
		t.Fatalf("a read of an offloaded offset: %v", err)
	}
	untiered := *tieredConfig()
	untiered.Tiered = false
	l.SetConfig(&untiered)
	if l.LogStartOffset() != 4 || l.Offloaded(3) || !errors.Is(l.StartAfter(Head{EndOffset: 20}), ErrNotTiered) {
		t.Fatalf("without tiering the log starts at %d", l.LogStartOffset())
	}
}

func TestTiered_ATruncationIntoTheRemotePartStartsAgain(t *testing.T) {
	fsys := vfs.NewMem()
	l := tieredLog(t, fsys)
	offload(t, l, 6, 2, 6)
	if err := l.TruncateTo(6); err != nil {
		t.Fatal(err)
	}
	checkHead(t, l)
	err := l.TruncateTo(5)
	if offloaded, _ := OffloadedTo(fsys, "/t-0"); err != nil || l.LogEndOffset() != 0 || l.LastStableOffset(0) != 0 || offloaded != 0 {
		t.Fatalf("the log ends at %d and has offloaded up to %d; %v", l.LogEndOffset(), offloaded, err)
	}
}

func TestTiered_ALoweredStartSurvivesARestart(t *testing.T) {
	fsys := vfs.NewMem()
	l := tieredLog(t, fsys)
	if err := l.AdvanceLogStartOffset(5); err != nil {
		t.Fatal(err)
	}
	offload(t, l, 0, record.NoLeaderEpoch, 5)
	history := []epoch.Entry{{}, {Epoch: 1, StartOffset: 2}, {Epoch: 2, StartOffset: 4}}
	if err := l.LowerLogStartOffset(0, history); err != nil {
		t.Fatal(err)
	}
	reopen := func() *Log { return mustOpen(t, Options{FS: fsys, Dir: "/t-0", Config: tieredConfig(), NowMs: 2000}) }
	for _, l = range []*Log{l, reopen()} {
		if l.LogStartOffset() != 0 || l.LocalLogStartOffset() != 5 || !slices.Equal(l.Epochs()[:3], history) {
			t.Fatalf("the log starts at %d, locally at %d, with the epochs %v", l.LogStartOffset(), l.LocalLogStartOffset(), l.Epochs())
		}
	}
}

func TestTiered_ATruncationAfterALoweredStartForgetsTheRemotePart(t *testing.T) {
	fsys := vfs.NewMem()
	l := tieredLog(t, fsys)
	if err := errors.Join(l.AdvanceLogStartOffset(1), l.LowerLogStartOffset(0, []epoch.Entry{{}}), l.TruncateTo(0)); err != nil {
		t.Fatal(err)
	}
	if offloaded, _ := OffloadedTo(fsys, "/t-0"); offloaded != 0 {
		t.Fatalf("offloaded to %d", offloaded)
	}
}

func TestTiered_ALostSegmentIsNotTakenForAnOffloadedOne(t *testing.T) {
	fsys := vfs.NewMem()
	offload(t, tieredLog(t, fsys), 4, 1, 4) // the deleted files are still there
	if err := fsys.Remove("/t-0/00000000000000000004.log"); err != nil {
		t.Fatal(err)
	}
	if gap := MissingHead(fsys, "/t-0", 0); gap == nil || gap.From != 4 || gap.To != 6 {
		t.Fatalf("%+v", gap)
	}
}

func TestTiered_APurgedSegmentDoesNotExplainALostOne(t *testing.T) {
	fsys := vfs.NewMem()
	l := tieredLog(t, fsys)
	if err := l.AdvanceLogStartOffset(3); err != nil {
		t.Fatal(err)
	}
	offload(t, l, 0, record.NoLeaderEpoch, 3) // the deleted files are still there
	if gap := MissingHead(fsys, "/t-0", 0); gap != nil {
		t.Fatalf("before the loss: %+v", gap)
	}
	if err := fsys.Remove("/t-0/00000000000000000002.log"); err != nil {
		t.Fatal(err)
	}
	if gap := MissingHead(fsys, "/t-0", 0); gap == nil || gap.From != 3 || gap.To != 4 {
		t.Fatalf("%+v", gap)
	}
}

func TestTiered_RecordsItsStartBeforeRetentionRuns(t *testing.T) {
	fsys := vfs.NewMem()
	tieredLog(t, fsys)
	if offloaded, known := OffloadedTo(fsys, "/t-0"); offloaded != 0 || !known {
		t.Fatalf("offloaded to %d, known: %v", offloaded, known)
	}
}

// TestTiered_PowerFailureAtEveryStep interrupts an offload, and the start after a remote part.
func TestTiered_PowerFailureAtEveryStep(t *testing.T) {
	export, err := tieredLog(t, vfs.NewMem()).Export(4)
	if err != nil {
		t.Fatal(err)
	}
	for name, change := range map[string]func(*Log) error{
		"offload": func(l *Log) error {
			l.SetCopied(8, 3)
			_, err := l.Retain(2000, 10)
			return err
		},
		"start after": func(l *Log) error { return errors.Join(l.TruncateTo(0), l.StartAfter(export.Head)) },
	} {
		for steps, done := 0, false; !done; steps++ {
			mem, left := vfs.NewMem(), -1
			l := tieredLog(t, errorfs.Wrap(mem, func(errorfs.Op, string, int) error {
				if left == 0 {
					return syscall.EIO
				}
				left--
				return nil
			}))
			left = steps
			done = change(l) == nil && left > 0
			crashed := mem.CrashClone(vfs.CrashConfig{Rand: rand.New(rand.NewPCG(uint64(steps), 1))})
			if gap := MissingHead(crashed, "/t-0", 0); gap != nil {
				t.Fatalf("%s, step %d: %+v looks lost", name, steps, gap)
			}
			if l := mustOpen(t, Options{FS: crashed, Dir: "/t-0", Config: tieredConfig(), NowMs: 2000}); l.LogEndOffset() > 2 {
				checkHead(t, l)
			} else if done {
				t.Fatalf("%s: the log ends at %d", name, l.LogEndOffset())
			}
		}
	}
}
