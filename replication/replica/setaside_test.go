package replica

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/protocol/record"
	"sluice/replication/internal/withhold"
	"sluice/replication/partition"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// usedDisk reports a volume of 100 GiB.
type usedDisk struct {
	vfs.FS
	freeGiB int64
}

func (d *usedDisk) Usage(string) (totalBytes, freeBytes int64, err error) {
	return 100 << 30, d.freeGiB << 30, nil
}

func (w removalWorld) expectStrays(want int) {
	w.t.Helper()
	w.set.janitor.reclaimSpace()
	entries, err := w.fs.ReadDir("/d1")
	w.must(err)
	if strays := slices.DeleteFunc(entries, func(e fs.DirEntry) bool { return !strings.HasSuffix(e.Name(), "-stray") }); len(strays) != want {
		w.t.Errorf("kept aside: %v, want %d", strays, want)
	}
}

func TestStartOver_KeepsTheRecordsWhileThereIsRoom(t *testing.T) {
	disk := &usedDisk{vfs.NewMem(), 50}
	w := newRemovalWorld(t, disk, 2)
	startOver := func() {
		w.must(w.follow(4, 5))
		at, err := w.r().StartOver(0)
		if err != nil || at != (partition.Position{LastEpoch: record.NoLeaderEpoch}) || w.set.committedTruncations.Load() != 0 {
			t.Errorf("%+v, %v; %d reported as lost", at, err, w.set.committedTruncations.Load())
		}
	}
	w.must(w.follow(0, 1))
	_, err := w.r().Truncate(0, 0) // loses a committed record, which stays
	w.must(err)
	w.restart()
	for _, restart := range []bool{true, false} {
		disk.freeGiB = 11
		startOver()
		if restart {
			w.restart()
		}
		disk.freeGiB = 10
		w.expectStrays(2)
		startOver()
		w.expectStrays(2)
		disk.freeGiB = 9
		w.expectStrays(1)
	}
}

// withGap returns a follower whose second segment is lost, and the offset at which that began.
func withGap(t *testing.T, disk vfs.FS) (w *world, r *Replica, gap int64) {
	w, r = formerLeader(t, disk)
	closed, _ := r.log().Closed()
	gap = closed[1].BaseOffset()
	s := &suspect{}
	s.loss.Store(&loss{Doubt: withhold.Damaged, GapOffset: &gap})
	r.suspect.Store(s)
	return w, r, gap
}

// The records after a gap may be the only copy, so they are kept whatever removes them, even on a nearly full disk.
func TestTruncate_KeepsTheRecordsAfterAGap(t *testing.T) {
	for name, truncate := range map[string]func(*Replica) (partition.Position, error){
		"at the end": func(r *Replica) (partition.Position, error) { return r.Truncate(1, 20) },
		"start at":   func(r *Replica) (partition.Position, error) { return r.StartAt(1, 50) },
		"start over": func(r *Replica) (partition.Position, error) { return r.StartOver(1) },
		"uncommitted": func(r *Replica) (partition.Position, error) {
			r.highWatermark.Store(0)
			return r.Truncate(1, 20)
		},
	} {
		w, r, gap := withGap(t, &usedDisk{vfs.NewMem(), 5})
		_, err := truncate(r)
		if kept := storedOffsets(t, w.fs, "-stray"); err != nil || !slices.Contains(kept, gap) || !slices.Contains(kept, 19) {
			t.Errorf("%s: kept %v, %v", name, kept, err)
		}
	}
}

func TestTruncate_FailureToKeepAsideIsNotReportedAsDone(t *testing.T) {
	faults := errorfs.Wrap(vfs.NewMem(), nil)
	w, r := formerLeader(t, faults)
	faults.SetInject(fullFor("-stray"))
	core, logged := observer.New(zap.WarnLevel)
	w.set.options.Log = zap.New(core)
	_, truncateErr := r.Truncate(1, 3)
	w.nowMs += 60_000
	_, startErr := r.StartOver(1)
	if truncateErr == nil || startErr == nil || r.LogEndOffset() != 20 || logged.FilterFieldKey("kept_in").Len() > 0 {
		t.Errorf("%v, %v; the log ends at %d; %v", truncateErr, startErr, r.LogEndOffset(), logged.All())
	}
}

func TestTruncate_LogsOnlyWhatItRemoves(t *testing.T) {
	w := newRemovalWorld(t, vfs.NewMem(), 2)
	core, logged := observer.New(zap.InfoLevel)
	w.set.options.Log = zap.New(core)
	w.must(w.follow(0, 0))
	for _, offset := range []int64{1, 0} {
		_, err := w.r().Truncate(0, offset)
		if err != nil || logged.Len() != int(1-offset) {
			t.Errorf("after a truncation to %d: %v, %v", offset, logged.All(), err)
		}
	}
}

func TestOutdated_UnknownAndZeroFreeSpace(t *testing.T) {
	disk := &usedDisk{vfs.NewMem(), -1}
	w := newRemovalWorld(t, disk, 2)
	w.must(w.follow(4, 5))
	_, err := w.r().StartOver(0)
	w.must(errors.Join(err, checkpoint.WriteFile(disk, "/d1/t-0/"+outdatedMarker, nil))) // as if restored by hand
	w.expectStrays(1)
	disk.freeGiB = 0
	w.expectStrays(0)
	if _, err := disk.Stat("/d1/t-0"); err != nil {
		t.Errorf("a partition's own directory is removed: %v", err)
	}
}
