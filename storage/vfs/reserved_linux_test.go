package vfs_test

import (
	"errors"
	"os"
	"syscall"
	"testing"

	"sluice/storage/vfs"
)

func TestReserved_WorksWithoutFreeDescriptors(t *testing.T) {
	dir := t.TempDir()
	var limit syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &limit); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: 128, Max: limit.Max}); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = syscall.Setrlimit(syscall.RLIMIT_NOFILE, &limit) })
	reserved := vfs.WithReserve(vfs.OS(), 2)
	defer reserved.Close()

	for round := range 10 { // more rounds than placeholders: they must be taken back
		for {
			f, err := os.Open(os.DevNull)
			if vfs.OutOfDescriptors(err) {
				break
			} else if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = f.Close() })
		}
		f, err := reserved.OpenFile(dir+"/quorum-state", os.O_RDWR|os.O_CREATE, 0o644)
		if err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
		_, err = reserved.ReadDir(dir)
		if err := errors.Join(err, reserved.SyncDir(dir), f.Close()); err != nil {
			t.Fatalf("round %d: %v", round, err)
		}
	}
}
