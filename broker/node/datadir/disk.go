package datadir

import (
	"context"
	"io/fs"
	"os"
	"path"
	"strings"
	"syscall"
	"time"

	"sluice/broker/service"
	"sluice/internal/wake"
	"sluice/storage/journal"
	"sluice/storage/logdir"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Disk is a node's file system with space held back in each of its directories.
//
// Getting out of a full disk takes some space: a start writes the quorum state and indexes, deleting
// a topic writes metadata, and a queue shrinks only if its acknowledgements are stored. Each
// directory therefore has a ReserveFile. When such a write fails for lack of space, Disk shortens
// that file by a step and repeats the write.
//
//   - The records of ordinary topics and the journal never use the reserve. Their files are not wrapped.
//   - The records of the coordinators' topics leave half, so that the logs can still be recovered.
//   - The other files of partitions leave a quarter, so that the node can still start.
//   - The metadata log and the checkpoints may use all of it.
//
// Writers release space on their own goroutines, and Step takes it back. Until then Usage counts the
// missing part as used, so that producers do not resume before the reserve is whole.
type Disk struct {
	vfs.FS
	isInternal func(topic string) bool
	reserves   []*reserve  // set by Hold
	released   wake.Signal // space has been released
	idle       bool        // the last Step found the reserves whole; only Step uses it
}

// refillInterval is the time between attempts to refill a reserve.
const refillInterval = time.Second

// NewDisk returns fsys without any reserve yet. isInternal names the coordinators' topics.
func NewDisk(fsys vfs.FS, isInternal func(topic string) bool) *Disk {
	return &Disk{FS: fsys, isInternal: isInternal, released: wake.NewSignal()}
}

// Hold creates or completes the reserves of dirs. Call it once, after locking the directories and
// before any concurrent use. A directory whose reserve cannot be created works without it.
func (d *Disk) Hold(dirs []string) {
	fsys := d.FS
	if timed, ok := fsys.(*vfs.Timed); ok {
		fsys = timed.FS
	}
	_, inMemory := fsys.(*vfs.Mem)
	for _, dir := range dirs {
		if r := openReserve(d.FS, dir, inMemory); r != nil {
			d.reserves = append(d.reserves, r)
		}
	}
	d.Refill()
}

// Refill takes free space into the reserves, and reports whether all are whole.
func (d *Disk) Refill() (whole bool) {
	whole = true
	for _, r := range d.reserves {
		_ = r.refill() // a full disk is retried, and the replicas report a failed one
		if r.missing() > 0 {
			whole = false
		}
	}
	return whole
}

// Step refills the reserves. It has no timer while they are whole.
func (d *Disk) Step(context.Context) (service.Due, error) {
	if d.idle { // the writer that has released space gets it first
		d.idle = false
		return service.After(refillInterval), nil
	}
	d.idle = d.Refill()
	if d.idle {
		return service.On(d.released), nil
	}
	return service.After(refillInterval), nil // a full disk has its own findings
}

// reserveOf returns the reserve of the innermost directory that is or contains name, or nil.
func (d *Disk) reserveOf(name string) (found *reserve) {
	for _, r := range d.reserves {
		rest, below := strings.CutPrefix(name, r.dir)
		if below && (rest == "" || rest[0] == '/') && (found == nil || len(r.dir) > len(found.dir)) {
			found = r
		}
	}
	return found
}

// floor returns how much of r a write to name must leave.
func (d *Disk) floor(r *reserve, name string) int64 {
	dir := path.Dir(name)
	if dir == path.Join(r.dir, journal.Folder) { // without space, the rounds sync in place
		return r.target
	}
	tp, kind, err := logdir.ParseDirName(path.Base(dir))
	if err != nil || dir == r.dir || name == r.dir || tp.Topic == logdir.MetadataTopic {
		return 0
	}
	_, suffix, _ := segment.ParseFileName(path.Base(name))
	switch {
	case !strings.HasPrefix(suffix, segment.LogSuffix):
		return r.target / 4
	case kind == logdir.Current && d.isInternal(tp.Topic):
		return r.target / 2
	}
	return r.target
}

// retry repeats op, which creates or grows name, for as long as it lacks space and the reserve has
// some to give.
func (d *Disk) retry(name string, op func() error) error {
	err := op()
	if !vfs.OutOfSpace(err) {
		return err
	}
	r := d.reserveOf(name)
	for r != nil && vfs.OutOfSpace(err) && r.release(d.floor(r, name)) {
		d.released.Notify()
		err = op()
	}
	return err
}

// OpenFile implements vfs.FS.
func (d *Disk) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	r := d.reserveOf(name)
	if r == nil || flag&(os.O_WRONLY|os.O_RDWR) == 0 {
		return d.FS.OpenFile(name, flag, perm)
	}
	var f vfs.File
	// Even an ordinary topic may create an empty segment, which retention needs to delete the last
	// one. The name takes space in the directory, so that is what the reserve is asked for.
	err := d.retry(path.Dir(name), func() (err error) {
		f, err = d.FS.OpenFile(name, flag, perm)
		return err
	})
	if err != nil || d.floor(r, name) == r.target {
		return f, err
	}
	if conn, ok := f.(syscall.Conn); ok {
		return sendableFile{reservingFile{f, d}, conn}, nil
	}
	return reservingFile{f, d}, nil
}

// MkdirAll implements vfs.FS.
func (d *Disk) MkdirAll(dir string, perm fs.FileMode) error {
	return d.retry(dir, func() error { return d.FS.MkdirAll(dir, perm) })
}

// Rename implements vfs.FS.
func (d *Disk) Rename(oldName, newName string) error {
	return d.retry(path.Dir(newName), func() error { return d.FS.Rename(oldName, newName) })
}

// Remove implements vfs.FS. A copy-on-write file system needs space even for that.
func (d *Disk) Remove(name string) error {
	return d.retry(path.Dir(name), func() error { return d.FS.Remove(name) })
}

// RemoveAll implements vfs.FS.
func (d *Disk) RemoveAll(name string) error {
	return d.retry(path.Dir(name), func() error { return d.FS.RemoveAll(name) })
}

// Usage implements vfs.FS. Space that the reserve is missing does not count as free.
func (d *Disk) Usage(dir string) (totalBytes, freeBytes int64, err error) {
	totalBytes, freeBytes, err = d.FS.Usage(dir)
	if r := d.reserveOf(dir); r != nil && freeBytes > 0 {
		freeBytes = max(0, freeBytes-r.missing())
	}
	return totalBytes, freeBytes, err
}

// OpenVolume implements vfs.VolumeOpener.
func (d *Disk) OpenVolume(dir string) vfs.Volume {
	if opener, ok := d.FS.(vfs.VolumeOpener); ok {
		return opener.OpenVolume(dir)
	}
	return nil
}

// Unwrap returns the underlying file system.
func (d *Disk) Unwrap() vfs.FS { return d.FS }

// reservingFile is a file whose writes may use the reserve.
type reservingFile struct {
	vfs.File
	disk *Disk
}

func (f reservingFile) WriteAt(b []byte, position int64) (n int, err error) {
	err = f.disk.retry(f.Name(), func() (err error) {
		n, err = f.File.WriteAt(b, position)
		return err
	})
	return n, err
}

// sendableFile is a reservingFile that still supports sendfile.
type sendableFile struct {
	reservingFile
	syscall.Conn
}
