package vfs

import (
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"time"

	"sluice/internal/wake"
)

// Timed is a file system that times what changes the disk, for each of some directories. A disk that
// hangs returns no error, so nothing else would show it. Reads and other paths pass untimed.
type Timed struct {
	FS
	timers []*Timer
	begun  wake.Signal
}

// NewTimed wraps fsys. An operation counts for the innermost of dirs that contains its path.
// observer returns, for each of them, a function that gets the duration of every successful sync, and
// must not block.
func NewTimed(fsys FS, dirs []string, observer func(dir string) func(time.Duration)) *Timed {
	t := &Timed{FS: fsys, begun: wake.NewSignal()}
	for _, dir := range dirs {
		t.timers = append(t.timers, &Timer{dir: dir, created: time.Now(), begun: t.begun, observe: observer(dir)})
	}
	return t
}

// Timers returns a Timer for each directory, in the order of NewTimed.
func (t *Timed) Timers() []*Timer { return t.timers }

// Begun is notified when an operation begins, so that its one observer can sleep while the disks do.
func (t *Timed) Begun() wake.Signal { return t.begun }

// Unwrap returns the underlying file system.
func (t *Timed) Unwrap() FS { return t.FS }

// timerOf returns nil for a path outside the directories.
func (t *Timed) timerOf(name string) (found *Timer) {
	for _, timer := range t.timers {
		rest, below := strings.CutPrefix(name, timer.dir)
		if below && (rest == "" || rest[0] == '/') && (found == nil || len(timer.dir) > len(found.dir)) {
			found = timer
		}
	}
	return found
}

func (t *Timed) run(name string, kind operation, op func() error) error {
	timer := t.timerOf(name)
	if timer == nil {
		return op()
	}
	return timer.run(kind, op)
}

// OpenFile implements FS.
func (t *Timed) OpenFile(name string, flag int, perm fs.FileMode) (File, error) {
	timer := t.timerOf(name)
	if timer == nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return t.FS.OpenFile(name, flag, perm)
	}
	var f File
	err := timer.run(change, func() (err error) {
		f, err = t.FS.OpenFile(name, flag, perm)
		return err
	})
	if err != nil {
		return nil, err
	}
	_, direct := f.(directFile)
	timed := &timedFile{File: f, timer: timer, direct: direct}
	if conn, ok := f.(syscall.Conn); ok {
		return sendableTimedFile{timed, conn}, nil
	}
	return timed, nil
}

// MkdirAll implements FS.
func (t *Timed) MkdirAll(dir string, perm fs.FileMode) error {
	return t.run(dir, change, func() error { return t.FS.MkdirAll(dir, perm) })
}

// Remove implements FS.
func (t *Timed) Remove(name string) error {
	return t.run(name, change, func() error { return t.FS.Remove(name) })
}

// RemoveAll implements FS.
func (t *Timed) RemoveAll(name string) error {
	return t.run(name, change, func() error { return t.FS.RemoveAll(name) })
}

// Rename implements FS.
func (t *Timed) Rename(oldName, newName string) error {
	return t.run(newName, change, func() error { return t.FS.Rename(oldName, newName) })
}

// SetModified implements FS.
func (t *Timed) SetModified(name string, atMs int64) error {
	return t.run(name, change, func() error { return t.FS.SetModified(name, atMs) })
}

// SyncDir implements FS.
func (t *Timed) SyncDir(dir string) error {
	return t.run(dir, anySync, func() error { return t.FS.SyncDir(dir) })
}

// OpenVolume implements VolumeOpener.
func (t *Timed) OpenVolume(dir string) Volume {
	opener, ok := t.FS.(VolumeOpener)
	if !ok {
		return nil
	}
	volume, timer := opener.OpenVolume(dir), t.timerOf(dir)
	if volume == nil || timer == nil {
		return volume
	}
	return timedVolume{volume, timer}
}

type timedVolume struct {
	Volume
	timer *Timer
}

func (v timedVolume) Sync() error { return v.timer.run(anySync, v.Volume.Sync) }

type timedFile struct {
	File
	timer  *Timer
	direct bool        // each write is a sync, and Sync does nothing
	dirty  atomic.Bool // set after a write, and cleared before a sync
}

// sendableTimedFile is a timedFile that still supports sendfile.
type sendableTimedFile struct {
	*timedFile
	syscall.Conn
}

func (f *timedFile) WriteAt(b []byte, position int64) (n int, err error) {
	kind := change
	if f.direct {
		kind = syncOfBytes
	}
	err = f.timer.run(kind, func() (err error) {
		n, err = f.File.WriteAt(b, position)
		return err
	})
	f.dirty.Store(true)
	return n, err
}

func (f *timedFile) Truncate(size int64) error {
	return f.timer.run(change, func() error { return f.File.Truncate(size) })
}

func (f *timedFile) Reserve(offset, length int64) bool {
	defer f.timer.end(f.timer.begin(), change)
	return f.File.Reserve(offset, length)
}

func (f *timedFile) WriteBack() error { return f.timer.run(change, f.File.WriteBack) }

func (f *timedFile) Sync() error {
	if f.direct {
		return f.File.Sync()
	}
	kind := anySync
	if f.dirty.Swap(false) {
		kind = syncOfBytes
	}
	return f.timer.run(kind, f.File.Sync)
}
