package sim

import (
	"strings"
	"syscall"

	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// The log directories of a node. The first one holds the metadata log, too.
var directoryPaths = []string{"/a", "/b"}

// disk is a node's storage, which survives crashes. Each of its directories can fail.
type disk struct {
	*vfs.Mem
	fault [2]diskFault // by directory
	ailed bool         // a fault hit this incarnation, so its logs will not close cleanly
	// crashIn counts down the disk writes until a crash in mid-operation. left is the disk after it.
	crashIn int
	lossy   bool
	left    *vfs.Mem
}

// diskFault is a directory's failure mode.
type diskFault int8

const (
	sound     diskFault = iota
	gone                // the device does not respond
	readOnly            // remounted read-only, as after an error
	full                // every write fails
	exhausted           // the whole volume has run out of pages; only on the first directory
)

func (t diskFault) String() string {
	return [...]string{"sound", "gone", "read-only", "full", "exhausted"}[t]
}

// inject is the errorfs.Inject of a node's disk.
func (n *node) inject(op errorfs.Op, path string, _ int) error {
	d := &n.disk
	if d.crashIn > 0 && op.Mutates() {
		d.crashIn--
		if d.crashIn == 0 {
			d.lossy = d.lossy && n.mayLose(n)
			if n.mayEnd(n) {
				d.left = d.crashed(n.world, d.lossy)
			}
		}
	}
	for i, dir := range directoryPaths {
		if d.fault[i] == sound || path != dir && !strings.HasPrefix(path, dir+"/") || op == errorfs.OpClose {
			continue
		}
		switch {
		case d.fault[i] == gone:
			return syscall.EIO
		case d.fault[i] == readOnly && op.Mutates():
			return syscall.EROFS
		case d.fault[i] == full && (op == errorfs.OpWrite || op == errorfs.OpCreate || op == errorfs.OpMkdirAll):
			return syscall.ENOSPC
		}
	}
	return nil
}

// crashed returns the disk after a kill or, if lossy, after a power failure that loses some
// unflushed data.
func (d *disk) crashed(w *world, lossy bool) *vfs.Mem {
	config := vfs.CrashConfig{ProcessOnly: !lossy}
	if lossy && w.random.IntN(3) > 0 {
		config.Rand = w.random
	}
	return d.Mem.CrashClone(config)
}
