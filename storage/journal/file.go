package journal

import (
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"strconv"
	"sync"
	"syscall"

	"sluice/storage/vfs"
)

// fileState says whether a file can take frames.
type fileState int8

const (
	usable   fileState = iota
	due                // it has been left for the other file, and its retirement has not begun
	retiring           // one goroutine owns it
)

// file is one of the journal's two files. They are used in turn and overwritten, because a write
// that changes no size and allocates no block needs no update of the file system's metadata.
type file struct {
	name string

	// These belong to the goroutine that is placing or retiring.
	open  vfs.File // nil until the first frame
	guard vfs.SyncGuard
	salt  uint64
	size  int64

	// Syncer.mu guards the rest.
	state      fileState
	awaited    bool   // a goroutine waits for its retirement
	used       int64  // bytes of the frames that have a place
	firstRound uint64 // of those frames
	writing    int    // frames that have a place and are not written yet
	confirmed  int    // frames that are durable
	// fresh is the largest value of used since Syncer.Trim has seen a Release. No earlier frame is left below it.
	fresh int64
	// shares has the extents that the frames have, and index finds a log among them.
	shares []share
	index  map[*Log]int
}

func fileName(dir string, i int) string { return path.Join(dir, Folder, strconv.Itoa(i)) }

// note records that the file is about to get a share's bytes.
func (f *file) note(one share) {
	i, known := f.index[one.log]
	if !known {
		if f.index == nil {
			f.index = map[*Log]int{}
		}
		i = len(f.shares)
		f.index[one.log] = i
		f.shares = append(f.shares, share{log: one.log})
	}
	held := &f.shares[i]
	for _, e := range one.extents {
		held.extents = extended(held.extents, e)
	}
}

// holds reports whether the file has bytes of a segment of l that begins at or before baseOffset.
func (f *file) holds(l *Log, baseOffset int64) bool {
	i, known := f.index[l]
	return known && f.shares[i].extents[0].segment.BaseOffset() <= baseOffset
}

// written follows each attempt to write a frame.
func (f *file) written(durable bool) {
	f.writing--
	if durable {
		f.confirmed++
	}
}

func (f *file) writeDurably(b []byte, position int64) error {
	if _, err := f.open.WriteAt(b, position); err != nil {
		return err
	}
	return f.guard.Sync(f.open)
}

// invalidate gives the file a new salt, after which it has no valid frame.
func (f *file) invalidate() error {
	f.salt = rand.Uint64() // the runtime's generator is unpredictable
	return f.writeDurably(encodeHeader(f.salt), 0)
}

func (f *file) create(fsys vfs.FS) (err error) {
	f.open, err = fsys.OpenFile(f.name, os.O_RDWR|os.O_CREATE|os.O_TRUNC|vfs.WriteThrough, 0o644)
	if err != nil {
		return err
	}
	f.size = headerBytes
	err = f.invalidate()
	if err == nil {
		err = fsys.SyncDir(path.Dir(f.name))
	}
	if err != nil {
		_ = f.close() // it has no frame, and the next attempt truncates it
	}
	return err
}

const (
	// A file grows ahead of small frames by its own size, within these bounds. A larger frame extends
	// the file itself: zeros would double its cost.
	minGrowthBytes, maxGrowthBytes = 64 << 10, 1 << 20
	// freeSpaceShare keeps a file below this fraction of the free space, which the logs need.
	freeSpaceShare = 16
)

var zeros = sync.OnceValue(func() []byte { return vfs.Aligned(maxGrowthBytes) })

// grow makes room for a frame that ends at end. It writes zeros, because the first write to a block
// that is only allocated changes metadata too.
func (s *Syncer) grow(f *file, frameBytes, end int64) error {
	size, step := end, int64(0)
	if frameBytes < minGrowthBytes {
		step = min(max(f.size, minGrowthBytes), maxGrowthBytes)
		size = max(f.size, headerBytes) + step
	}
	if !s.hasSpaceFor(size) {
		return syscall.ENOSPC
	}
	if f.open == nil {
		if err := s.Begin(); err != nil {
			return err
		}
		if err := f.create(s.o.FS); err != nil {
			return err
		}
	}
	if step > 0 {
		if _, err := f.open.WriteAt(zeros()[:step], f.size); err != nil {
			return err
		}
	}
	f.size = size
	return nil
}

// hasSpaceFor reports whether a file may have that size.
func (s *Syncer) hasSpaceFor(size int64) bool {
	_, free, err := s.o.FS.Usage(s.o.Dir)
	return err != nil || free < 0 || size <= free/freeSpaceShare
}

// empty makes the frames invalid. A copy-on-write file system needs space even to overwrite the
// header, so on a full one the file is removed. After a passing error, it can be called again.
func (f *file) empty(fsys vfs.FS) error {
	if f.open != nil {
		if err := f.invalidate(); !passing(err) {
			return err
		}
	}
	if err := f.close(); err != nil {
		return err
	}
	if err := fsys.Remove(f.name); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return fsys.SyncDir(path.Dir(f.name))
}

func (f *file) close() error {
	open := f.open
	f.open, f.size = nil, 0
	if open == nil {
		return nil
	}
	return open.Close()
}
