package partlog

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// fillDisk appends until a disk that becomes full at a random point refuses, or stops short of that.
// It returns the acknowledged batches.
func fillDisk(t *testing.T, l *Log, mem *vfs.Mem, random *rand.Rand) (acknowledged []record.Batch) {
	fullAt, stopsShort := 1+random.IntN(30), random.IntN(4) == 0
	for i := 0; ; i++ {
		if i == fullAt {
			mem.SetFreeBytes(0)
			if stopsShort {
				return acknowledged
			}
		}
		b := build(t, record.BuilderOptions{ProducerID: 7, BaseSequence: int32(i)}, 1+random.IntN(3000), 1000)
		_, err := l.AppendAsLeader(b, 0, Client, 1000)
		if l.LogEndOffset() > int64(i) {
			acknowledged = append(acknowledged, b)
		}
		if vfs.OutOfSpace(err) {
			return acknowledged
		}
		if err == nil && random.IntN(8) == 0 {
			err = l.Flush()
		}
		if err != nil && !vfs.OutOfSpace(err) {
			t.Fatal(err)
		}
	}
}

// With no free byte, each way to delete records frees their segments. The remaining records and the
// log end offset survive that and a kill at any step of it, and no crash is taken for a loss.
func TestReclaim_NeedsNoFreeSpace(t *testing.T) {
	for seed := range uint64(300) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 1))
			mem, c := vfs.NewMem(), DefaultConfig()
			mem.SetRules(vfs.Rules{WindowsSharing: random.IntN(2) == 0})
			c.SegmentBytes, c.IndexIntervalBytes, c.RetentionMs = []int{8000, 1 << 20}[random.IntN(2)], random.IntN(2)*4096, -1
			fs := errorfs.Wrap(mem, nil)
			l := mustOpen(t, Options{FS: fs, Dir: "/t-0", Config: c, NowMs: 1000})
			if err := mem.SyncDir("/"); err != nil {
				t.Fatal(err)
			}
			batches := fillDisk(t, l, mem, random)
			end := l.LogEndOffset()

			deletedTo, expired := end, *c
			switch random.IntN(3) {
			case 0:
				expired.RetentionMs = 1
			case 1:
				expired.RetentionBytes = 0
			default:
				deletedTo = min(end, random.Int64N(2*end))
				if err := l.AdvanceLogStartOffset(deletedTo); err != nil {
					t.Fatal(err)
				}
			}
			l.SetConfig(&expired)
			reopen := func(disk *vfs.Mem, recoveryPoint int64, powerFailed bool) {
				disk.SetFreeBytes(-1)
				after := mustOpen(t, Options{FS: disk, Dir: "/t-0", Config: c, RecoveryPoint: recoveryPoint, NowMs: 2000})
				defer after.Discard()
				if after.Losses() != nil || after.LogStartOffset() > deletedTo || after.LogEndOffset() < recoveryPoint || !powerFailed && after.LogEndOffset() < end {
					t.Fatalf("reopened from %d to %d with losses %v; was deleted to %d of %d", after.LogStartOffset(), after.LogEndOffset(), after.Losses(), deletedTo, end)
				}
				for _, b := range readAll(t, after) {
					if b.BaseOffset() < end && !bytes.Equal(b, batches[b.BaseOffset()]) {
						t.Fatalf("batch %d has changed", b.BaseOffset())
					}
				}
			}
			recoveryPoint := l.RecoveryPoint()
			fs.SetInject(func(op errorfs.Op, _ string, _ int) error {
				if op.Mutates() {
					reopen(mem.CrashClone(vfs.CrashConfig{ProcessOnly: true}), recoveryPoint, false)
					reopen(mem.CrashClone(vfs.CrashConfig{Rand: random}), recoveryPoint, true)
				}
				return nil
			})
			if _, err := l.Reclaim(2000, end); err != nil && !vfs.OutOfSpace(err) {
				t.Fatal(err)
			}
			if err := l.Purge(); err != nil {
				t.Fatal(err)
			}
			fs.SetInject(nil)

			if l.LogStartOffset() != deletedTo || l.LogEndOffset() != end || len(readAll(t, l)) != int(end-deletedTo) {
				t.Fatalf("log from %d to %d, want %d to %d", l.LogStartOffset(), l.LogEndOffset(), deletedTo, end)
			}
			var bases []int64
			for _, name := range listDir(t, mem) {
				if base, suffix, _ := segment.ParseFileName(name); strings.HasPrefix(suffix, segment.LogSuffix) {
					bases = append(bases, base)
				}
			}
			if len(bases) > 1 && bases[1] <= deletedTo || deletedTo == end && bases[0] != end {
				t.Fatalf("segments %v remain after deleting to %d of %d", bases, deletedTo, end)
			}
			l.CloseIdleFiles()
			reopen(mem, l.RecoveryPoint(), false)
		})
	}
}

// Whichever file is open on Windows, retention deletes what it can, the log keeps accepting appends,
// and the rest goes once the file is closed.
func TestRetain_FileInUse(t *testing.T) {
	holdFile := func(name string) func(*testing.T, *Log, *vfs.Mem) func() {
		return func(t *testing.T, _ *Log, mem *vfs.Mem) func() {
			f, err := mem.Open(name)
			if err != nil {
				t.Fatal(err)
			}
			return func() { f.Close() }
		}
	}
	for name, test := range map[string]struct {
		hold      func(*testing.T, *Log, *vfs.Mem) (release func())
		afterward bool  // the file is opened between its rename and its removal
		start     int64 // while it is open
	}{
		"log":      {hold: holdFile(segmentPath(1, segment.LogSuffix)), start: 1},
		"index":    {hold: holdFile(segmentPath(1, segment.TimeSuffix)), start: 1},
		"snapshot": {hold: holdFile(segmentPath(1, segment.SnapshotSuffix)), start: 3},
		"deleted":  {hold: holdFile(segmentPath(1, segment.LogSuffix+segment.DeletedSuffix)), afterward: true, start: 3},
		"consumer": {start: 1, hold: func(t *testing.T, l *Log, _ *vfs.Mem) func() {
			s, err := l.Read(1, 1000, wholeFirstBatch, 3)
			if err != nil {
				t.Fatal(err)
			}
			s.Keep()
			return func() { s.Close() }
		}},
	} {
		t.Run(name, func(t *testing.T) {
			mem, c := vfs.NewMem(), DefaultConfig()
			mem.SetRules(vfs.Rules{WindowsSharing: true})
			c.SegmentBytes, c.RetentionMs, c.FileDeleteDelayMs = 200, 100, 10
			l := mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: c})
			for range 3 {
				mustAppend(t, l, plain(t, 100, 0), 0)
			}
			retain := func(nowMs, wantStart int64) {
				t.Helper()
				if _, err := l.Retain(nowMs, l.LogEndOffset()); err != nil || l.LogStartOffset() != wantStart {
					t.Fatalf("at %d ms the log starts at %d, want %d: %v", nowMs, l.LogStartOffset(), wantStart, err)
				}
			}
			if test.afterward {
				retain(1000, test.start)
			}
			release := test.hold(t, l, mem)
			retain(1000, test.start)
			retain(2000, test.start)
			mustAppend(t, l, plain(t, 100, 1<<40), 2000)
			if got := len(readAll(t, l)); got != int(4-test.start) {
				t.Errorf("%d batches are readable", got)
			}
			release()
			retain(100_000, 3)
			retain(200_000, 3)
			if err := l.Close(); err != nil {
				t.Fatal(err)
			}
			mustOpen(t, Options{FS: mem, Dir: "/t-0", Config: c, LogStartOffset: 3, CleanShutdown: true, RecoveryPoint: 4})
			for _, name := range listDir(t, mem) {
				if base, _, ok := segment.ParseFileName(name); ok && base < 3 {
					t.Errorf("%s remains", name)
				}
			}
		})
	}
}

// A truncation that Windows refuses stops the log transiently, and succeeds after reopening.
func TestTruncateTo_FileInUse(t *testing.T) {
	mem, c := vfs.NewMem(), DefaultConfig()
	mem.SetRules(vfs.Rules{WindowsSharing: true})
	c.SegmentBytes = 200
	options := Options{FS: mem, Dir: "/t-0", Config: c}
	l := mustOpen(t, options)
	for range 4 {
		mustAppend(t, l, plain(t, 100, 0), 0)
	}
	s, err := l.Read(2, 1000, wholeFirstBatch, 4)
	if err != nil {
		t.Fatal(err)
	}
	var fault *Fault
	if err := l.TruncateTo(0); !errors.As(err, &fault) || !fault.Passing() {
		t.Fatalf("truncation under a reader: %v", err)
	}
	if _, err := l.Reclaim(0, 0); err != fault {
		t.Errorf("deletion from a half truncated log: %v", err)
	}
	s.Close()
	l.CloseIdleFiles()
	l = mustOpen(t, options)
	if err := l.TruncateTo(0); err != nil || l.LogEndOffset() != 0 {
		t.Errorf("after reopening, the log ends at %d: %v", l.LogEndOffset(), err)
	}
}
