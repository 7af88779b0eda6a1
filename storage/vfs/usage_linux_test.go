package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSizesOf_IgnoresTheTransferSize(t *testing.T) {
	virtiofs := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bavail: 3}
	if total, free := sizesOf(&virtiofs); total != 10*4096 || free != 3*4096 {
		t.Errorf("%d bytes, of which %d are free", total, free)
	}
}
