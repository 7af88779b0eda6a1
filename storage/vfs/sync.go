package vfs

import (
	"errors"
	"os"
	"sync"
	"unsafe"
)

// WriteThrough is a flag of OpenFile for a file in which a Sync follows each write. Where that is
// faster, the write then goes straight to the disk, and Sync has nothing left to do. The address,
// position and length of each write must be multiples of 4096 bytes.
const WriteThrough = 1 << 30

// BlockBytes is the unit of a write with WriteThrough.
const BlockBytes = 4096

// Aligned returns n zeros at an address that WriteThrough accepts.
func Aligned(n int) []byte {
	b := make([]byte, n+BlockBytes)
	skip := int(-uintptr(unsafe.Pointer(&b[0])) & (BlockBytes - 1))
	return b[skip : skip+n : skip+n]
}

// A SyncGuard syncs one file for several goroutines. Linux reports a lost write to only one of the
// syncs that overlap, and to no later one, so an unguarded success would prove nothing.
type SyncGuard struct {
	mu  sync.Mutex
	err error
}

// Sync syncs f, unless an earlier sync has failed. It returns the first failure.
func (g *SyncGuard) Sync(f File) error { return g.run(f, File.Sync) }

// WriteBack is Sync for File.WriteBack, which can take the report of a lost write too.
func (g *SyncGuard) WriteBack(f File) error { return g.run(f, File.WriteBack) }

func (g *SyncGuard) run(f File, sync func(File) error) error {
	g.mu.Lock()
	defer g.mu.Unlock()
	if g.err == nil {
		g.err = sync(f)
	}
	return g.err
}

// SyncFile syncs a file by its name.
func SyncFile(fsys FS, name string) error {
	f, err := fsys.OpenFile(name, os.O_RDWR, 0) // Windows syncs only a file that is open for writing
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
