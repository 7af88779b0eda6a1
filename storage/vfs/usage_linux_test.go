package vfs

import (
	"testing"

	"golang.org/x/sys/unix"
)

func TestSizesOf_AFileSystemWithoutASize(t *testing.T) {
	if total, free := sizesOf(&unix.Statfs_t{Bsize: 4096, Frsize: 4096}); total != -1 || free != -1 {
		t.Errorf("ramfs has %d bytes, of which %d are free", total, free)
	}
}

func TestTakesBlocks(t *testing.T) {
	for sectorBytes, want := range map[uint32]bool{0: true, 512: true, 4096: true, 16384: false} {
		if got := takesBlocks(&unix.Statx_t{Dio_offset_align: sectorBytes, Dio_mem_align: 512}); got != want {
			t.Errorf("sectors of %d bytes: %t", sectorBytes, got)
		}
	}
}

func TestSizesOf_IgnoresTheTransferSize(t *testing.T) {
	virtiofs := unix.Statfs_t{Bsize: 1 << 20, Frsize: 4096, Blocks: 10, Bavail: 3}
	if total, free := sizesOf(&virtiofs); total != 10*4096 || free != 3*4096 {
		t.Errorf("%d bytes, of which %d are free", total, free)
	}
}
