package datadir

import (
	"errors"
	"os"
	"path"
	"sync"
	"sync/atomic"

	"sluice/storage/vfs"
)

// ReserveFile holds a directory's reserved space. It has no content, and Kafka ignores it.
const ReserveFile = "sluice-reserve"

const (
	maxReserveBytes = 16 << 20
	// reserveShare keeps the reserve to this fraction of a small volume.
	reserveShare = 16
	// reserveStepBytes is released at a time. Any writer may take released space, so it is small.
	reserveStepBytes = 64 << 10
)

// reserve is the ReserveFile of one directory. The file is open only while it changes.
type reserve struct {
	fs     vfs.FS
	dir    string
	target int64 // the size when it is whole
	// sparse means that the file system charges for a file's size, so no byte needs writing.
	sparse bool

	mu   sync.Mutex   // held while the file changes
	size atomic.Int64 // of the file, at most target; written under mu
}

// openReserve returns nil if the size of the volume is unknown.
func openReserve(fsys vfs.FS, dir string, sparse bool) *reserve {
	total, _, err := fsys.Usage(dir)
	if err != nil || total < 0 {
		return nil
	}
	r := &reserve{fs: fsys, dir: dir, target: min(maxReserveBytes, total/reserveShare), sparse: sparse}
	if info, err := fsys.Stat(r.path()); err == nil {
		r.size.Store(min(info.Size(), r.target))
	}
	return r
}

func (r *reserve) path() string { return path.Join(r.dir, ReserveFile) }

func (r *reserve) missing() int64 { return r.target - r.size.Load() }

// release frees one step unless that leaves less than floor, and reports whether it did.
func (r *reserve) release(floor int64) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	size := max(r.size.Load()-reserveStepBytes, floor)
	if size >= r.size.Load() {
		return false
	}
	f, err := r.fs.OpenFile(r.path(), os.O_WRONLY, 0)
	if err != nil {
		return false
	}
	defer f.Close()
	if f.Truncate(size) != nil {
		return false
	}
	r.size.Store(size)
	_ = f.Sync() // a journaling file system reuses the blocks only after a commit
	return true
}

// refill grows the file towards its target with the space that is free now.
func (r *reserve) refill() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.missing() == 0 {
		return nil
	}
	_, free, err := r.fs.Usage(r.dir)
	// One step stays free, or the write that has just released it would release it again.
	growth := min(r.missing(), free-reserveStepBytes)
	if err != nil || growth <= 0 {
		return err
	}
	f, err := r.fs.OpenFile(r.path(), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	err = r.allocateLocked(f, r.size.Load(), growth)
	if size, sizeErr := f.Size(); sizeErr == nil { // a failed write may have added a part
		r.size.Store(min(size, r.target))
	}
	return errors.Join(err, f.Close())
}

func (r *reserve) allocateLocked(f vfs.File, offset, length int64) error {
	end := offset + length
	if r.sparse || f.Reserve(offset, length) {
		if offset == 0 && !r.sparse {
			// The first write to a preallocated block changes the file system's metadata, which a Probe
			// must not wait for.
			_, _ = f.WriteAt(make([]byte, min(length, vfs.BlockBytes)), 0)
		}
		return f.Truncate(end)
	}
	zeros := make([]byte, min(length, 1<<20))
	for ; offset < end; offset += int64(len(zeros)) {
		if _, err := f.WriteAt(zeros[:min(int64(len(zeros)), end-offset)], offset); err != nil {
			return err
		}
	}
	return nil
}
