package vfs_test

import (
	"errors"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

func TestTimed_TellsWhatReachedTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk, syncs := errorfs.Wrap(vfs.NewMem(), nil), map[string][]time.Duration{}
		timed := vfs.NewTimed(disk, []string{"/a", "/a/b"}, func(dir string) func(time.Duration) {
			return func(took time.Duration) { syncs[dir] = append(syncs[dir], took) }
		})
		outer, inner := timed.Timers()[0], timed.Timers()[1]
		check := func(what string, err error, want vfs.Progress) {
			t.Helper()
			if got := inner.Progress(); err != nil || got != want {
				t.Fatalf("%s: %+v, %v; want %+v", what, got, err, want)
			}
		}
		check("mkdir", timed.MkdirAll("/a/b", 0o755), vfs.Progress{})
		f, err := timed.OpenFile("/a/b/f", os.O_RDWR|os.O_CREATE, 0o644)
		check("create", err, vfs.Progress{})
		check("a sync of nothing", errors.Join(f.Sync(), timed.SyncDir("/a/b")), vfs.Progress{})

		disk.SetInject(func(errorfs.Op, string, int) error {
			time.Sleep(2 * time.Second)
			return nil
		})
		done := make(chan error)
		go func() {
			_, err := f.WriteAt([]byte("x"), 0)
			done <- errors.Join(err, f.Sync())
		}()
		time.Sleep(time.Second)
		check("a write that blocks", nil, vfs.Progress{Running: true, Oldest: time.Second})
		if inner.Oldest() != time.Second || outer.Oldest() != 0 {
			t.Errorf("the oldest are %v and %v", inner.Oldest(), outer.Oldest())
		}
		check("its sync", <-done, vfs.Progress{Synced: true, Fastest: 2 * time.Second})

		disk.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpSync }, syscall.EIO))
		_, err = f.WriteAt([]byte("x"), 0)
		if !errors.Is(f.Sync(), syscall.EIO) {
			t.Error("the sync has not failed")
		}
		check("a failed sync", err, vfs.Progress{})
		if len(syncs) != 1 || len(syncs["/a/b"]) != 3 || syncs["/a/b"][2] != 2*time.Second {
			t.Errorf("observed %v", syncs)
		}
	})
}

// With direct I/O the write is the sync, and it counts once. Fetches need the file's descriptor.
func TestTimed_KeepsWhatTheSystemOffers(t *testing.T) {
	dir, syncs := filepath.ToSlash(t.TempDir()), 0
	timed := vfs.NewTimed(vfs.OS(), []string{dir}, func(string) func(time.Duration) { return func(time.Duration) { syncs++ } })
	f, err := timed.OpenFile(dir+"/f", os.O_RDWR|os.O_CREATE|vfs.WriteThrough, 0o644)
	if err != nil {
		t.Fatal(err)
	}
	_, sendable := f.(syscall.Conn)
	_, err = f.WriteAt(vfs.Aligned(vfs.BlockBytes), 0)
	if err := errors.Join(err, f.Sync(), f.Close()); err != nil || !sendable || syncs != 1 || !timed.Timers()[0].Progress().Synced {
		t.Errorf("sendable: %t, %d syncs, %v", sendable, syncs, err)
	}
}
