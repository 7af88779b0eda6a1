package vfs

import (
	"fmt"
	"io/fs"
	"os"
	"sync"

	"golang.org/x/sys/unix"
)

// osVolume uses syncfs, which reports the write errors since its descriptor was opened.
type osVolume struct {
	dir  *os.File
	stat unix.Stat_t
	mu   sync.Mutex
	err  error // kept, because the kernel reports an error only once
}

// OpenVolume implements VolumeOpener for local file systems. On FUSE, overlay and network file
// systems, syncfs may not reach the disk or may hide errors.
func (osFS) OpenVolume(dir string) Volume {
	var system unix.Utsname
	var mount unix.Statfs_t
	if unix.Uname(&system) != nil || !syncfsReportsErrors(unix.ByteSliceToString(system.Release[:])) || unix.Statfs(dir, &mount) != nil {
		return nil
	}
	switch uint32(mount.Type) {
	case unix.EXT4_SUPER_MAGIC, unix.XFS_SUPER_MAGIC, unix.BTRFS_SUPER_MAGIC:
	default:
		return nil
	}
	v := &osVolume{}
	err := unix.Stat(dir, &v.stat)
	if err == nil {
		v.dir, err = os.Open(dir)
	}
	if err != nil {
		return nil
	}
	return v
}

// syncfsReportsErrors reports whether the kernel is 5.17 or later. Earlier ones drop writeback or
// journal errors.
func syncfsReportsErrors(release string) bool {
	var major, minor int
	_, err := fmt.Sscanf(release, "%d.%d", &major, &minor)
	return err == nil && (major > 5 || major == 5 && minor >= 17)
}

func (v *osVolume) Holds(dir string) bool {
	var stat unix.Stat_t
	return unix.Stat(dir, &stat) == nil && stat.Dev == v.stat.Dev
}

func (v *osVolume) Sync() error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.err != nil {
		return v.err
	}
	if err := control(v.dir, unix.Syncfs); err != nil {
		v.err = &fs.PathError{Op: "syncfs", Path: v.dir.Name(), Err: err}
	} else {
		v.err = v.dir.Sync() // without a journal, ext4 writes metadata after syncfs' cache flush
	}
	return v.err
}

func (v *osVolume) Close() error { return v.dir.Close() }
