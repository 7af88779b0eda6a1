package controller

import (
	"slices"
	"syscall"
	"testing"

	"sluice/replication/quorum"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// An incomplete snapshot is removed immediately. Each has a unique name, so they would accumulate
// on a full disk.
func TestSnapshot_LeavesNoPartialFiles(t *testing.T) {
	old, next := quorum.SnapshotID{EndOffset: 10, Epoch: 1}, quorum.SnapshotID{EndOffset: 20, Epoch: 1}
	for _, test := range []struct {
		what string
		do   func(c *Controller, fs *errorfs.FS) error
		want []string
	}{
		{"written on a full disk", func(c *Controller, fs *errorfs.FS) error {
			fs.SetInject(errorfs.FailWhen(func(op errorfs.Op, _ string) bool { return op == errorfs.OpWrite }, &errorfs.Short{Err: syscall.ENOSPC}))
			if err := writeSnapshotFile(fs, c.dir, old, []byte("content")); err == nil {
				t.Error("written on a full disk")
			}
			return nil
		}, nil},
		{"the leader has a newer one", func(c *Controller, _ *errorfs.FS) error {
			if err := c.snapshots.store(c, quorum.SnapshotPiece{ID: old, Bytes: []byte("a")}); err != nil {
				return err
			}
			return c.snapshots.store(c, quorum.SnapshotPiece{ID: next, Bytes: []byte("b")})
		}, []string{snapshotName(next) + partSuffix}},
	} {
		fs := errorfs.Wrap(vfs.NewMem(), nil)
		c := &Controller{dir: "/metadata", options: Options{FS: fs}}
		if err := fs.MkdirAll(c.dir, 0o755); err != nil {
			t.Fatal(err)
		}
		if err := test.do(c, fs); err != nil {
			t.Errorf("%s: %v", test.what, err)
		}
		entries, err := fs.ReadDir(c.dir)
		if err != nil {
			t.Fatal(err)
		}
		var names []string
		for _, e := range entries {
			names = append(names, e.Name())
		}
		if !slices.Equal(names, test.want) {
			t.Errorf("%s: left are %v, want %v", test.what, names, test.want)
		}
	}
}

// Retention treats the active controller's own records like any others.
func TestSnapshot_RetentionOfTheActiveController(t *testing.T) {
	fsys := vfs.NewMem()
	format(t, fsys)
	o := options(t, fsys)
	nowMs := o.NowMs()
	o.NowMs = func() int64 { return nowMs }
	o.Background = func(work func()) { work() }
	c, err := Open(o)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}()
	nowMs += 30 * 24 * 3_600_000 // time as the active controller
	c.options.Snapshots.MaxNewRecordBytes = 1
	registerInPlace(t, c)
	for _, days := range []int64{1, 1, 6} {
		if _, err := c.Step(); err != nil {
			t.Fatal(err)
		}
		if start := c.partition.LogStartOffset(); start != 0 || len(c.snapshots.stored) == 0 {
			t.Fatalf("the log begins at offset %d; snapshots %v", start, c.snapshots.stored)
		}
		nowMs += days * 24 * 3_600_000
	}
	if _, err := c.Step(); err != nil {
		t.Fatal(err)
	}
	if start := c.partition.LogStartOffset(); start == 0 {
		t.Error("the log is kept for more than metadata.max.retention.ms")
	}
}
