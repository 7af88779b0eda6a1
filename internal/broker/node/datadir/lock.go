package datadir

import (
	"errors"
	"fmt"
	"io"
	"io/fs"

	"sluice/broker/config"
	"sluice/storage/vfs"
)

const lockFile = "/.lock"

// Lock locks the formatted directories of a stopped node, so that it cannot start.
func Lock(fsys vfs.FS, c *config.Broker) (unlock func() error, err error) {
	var locks []io.Closer
	unlock = func() (err error) {
		for _, lock := range locks {
			err = errors.Join(err, lock.Close())
		}
		return err
	}
	for _, dir := range All(c, false) {
		if formatted, _ := isFormatted(fsys, dir); !formatted { // a failed disk must not prevent a recovery
			continue
		}
		lock, err := fsys.Lock(dir + lockFile)
		if errors.Is(err, vfs.ErrLocked) {
			err = fmt.Errorf("%s is %w: stop this node first", dir, vfs.ErrLocked)
		}
		if err != nil {
			return nil, errors.Join(err, unlock())
		}
		locks = append(locks, lock)
	}
	return unlock, nil
}

// InUse reports whether a node holds the lock of any of its directories. It creates no lock file, which another
// user than the node's could leave it unable to open.
func InUse(fsys vfs.FS, c *config.Broker) (bool, error) {
	for _, dir := range All(c, false) {
		if _, err := fsys.Stat(dir + lockFile); errors.Is(err, fs.ErrNotExist) {
			continue
		}
		lock, err := fsys.Lock(dir + lockFile)
		if errors.Is(err, vfs.ErrLocked) {
			return true, nil
		}
		if err == nil {
			err = lock.Close()
		}
		if err != nil {
			return false, err
		}
	}
	return false, nil
}
