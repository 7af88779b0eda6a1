package vfs

import (
	"errors"
	"io/fs"
	"os"
	"path"

	"golang.org/x/sys/unix"
)

// syncFile uses fdatasync, which persists the length but skips fsync's write of the modification time.
func syncFile(f *os.File) error { return dropIfFailed(f, blockingSync(f, unix.SYS_FDATASYNC)) }

// dropIfFailed returns err. The kernel keeps the pages that it could not write, and marks them as clean.
// The next start would read them from the cache, and take their records for durable.
func dropIfFailed(f *os.File, err error) error {
	if err != nil {
		_ = control(f, func(fd int) error { return unix.Fadvise(fd, 0, 0, unix.FADV_DONTNEED) })
	}
	return err
}

func syncNames(dir *os.File) error { return blockingSync(dir, unix.SYS_FSYNC) }

// skipAccessTimes spares each read that follows an append an update of the inode, which is a third of
// the cost of a short read. Only the file's owner may do so.
func skipAccessTimes(f *os.File) {
	_ = control(f, func(fd int) error {
		_, err := unix.FcntlInt(uintptr(fd), unix.F_SETFL, unix.O_NOATIME)
		return err
	})
}

// openDirect opens a file whose writes bypass the page cache and are durable when they return. That
// takes one system call and, on a disk with forced unit access, no flush of its cache. It returns nil
// on other file systems than ext4 and XFS, which may ignore the flags, and on disks with large sectors.
func openDirect(name string, flag int, perm fs.FileMode) *os.File {
	if !writesInPlace(path.Dir(name)) {
		return nil
	}
	f, err := os.OpenFile(name, flag|unix.O_DIRECT|unix.O_DSYNC, perm)
	if err != nil {
		return nil // the caller's own attempt reports a lasting error
	}
	var stat unix.Statx_t
	_ = control(f, func(fd int) error { return unix.Statx(fd, "", unix.AT_EMPTY_PATH, unix.STATX_DIOALIGN, &stat) })
	if !takesBlocks(&stat) {
		_ = f.Close() // nothing was written
		return nil
	}
	return f
}

// takesBlocks reports whether a file accepts direct writes of BlockBytes. On a disk with larger
// sectors, each would fail. Linux before 6.1 reports no alignment, and has no such disks on most processors.
func takesBlocks(stat *unix.Statx_t) bool {
	return max(stat.Dio_offset_align, stat.Dio_mem_align) <= BlockBytes
}

// reserve allocates blocks without changing the size. It fails if that is unsupported or the disk
// is full.
func reserve(f *os.File, offset, length int64) bool {
	return control(f, func(fd int) error { return unix.Fallocate(fd, unix.FALLOC_FL_KEEP_SIZE, offset, length) }) == nil
}

// lockFile takes an open file description lock. Unlike flock, it conflicts with the record locks of
// Java's FileChannel, so Kafka and Sluice exclude each other from a data directory. Unlike those,
// it also excludes a second holder in the same process.
func lockFile(f *os.File) error {
	err := control(f, func(fd int) error {
		return unix.FcntlFlock(uintptr(fd), unix.F_OFD_SETLK, &unix.Flock_t{Type: unix.F_WRLCK})
	})
	if errors.Is(err, unix.EAGAIN) || errors.Is(err, unix.EACCES) {
		return ErrLocked
	}
	return err
}

func usage(dir string) (totalBytes, freeBytes int64, err error) {
	var s unix.Statfs_t
	if err := retryInterrupted(func() error { return unix.Statfs(dir, &s) }); err != nil {
		return 0, 0, err
	}
	totalBytes, freeBytes = sizesOf(&s)
	return totalBytes, freeBytes, nil
}

// sizesOf multiplies the blocks by Frsize. Bsize is the transfer size, which on virtiofs is 256 times that.
func sizesOf(s *unix.Statfs_t) (totalBytes, freeBytes int64) {
	if s.Blocks == 0 { // ramfs has no size, and would count as full
		return -1, -1
	}
	return int64(s.Blocks) * s.Frsize, int64(s.Bavail) * s.Frsize
}

// writesInPlace reports whether a directory is on ext4 or XFS. Only those are known to honour direct
// writes, and to keep the space of File.Reserve.
func writesInPlace(dir string) bool {
	var mount unix.Statfs_t
	if unix.Statfs(dir, &mount) != nil {
		return false
	}
	kind := uint32(mount.Type)
	return kind == unix.EXT4_SUPER_MAGIC || kind == unix.XFS_SUPER_MAGIC
}
