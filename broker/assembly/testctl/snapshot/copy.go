package snapshot

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync/atomic"

	"golang.org/x/sync/errgroup"

	"sluice/broker/afterloss"
	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// workers is how many partitions are copied or removed at once, so that their fsyncs overlap.
const workers = 16

var stateFiles = []string{
	checkpoint.RecoveryPointFile, checkpoint.LogStartOffsetFile, checkpoint.HighWatermarkFile,
	checkpoint.CleanerOffsetFile, checkpoint.CleanShutdownFile, afterloss.TakeoversFile,
}

// state lists the entries of dir that a snapshot covers: the partitions, the metadata log and the
// checkpoints. It excludes the directory's identity, nested log directories and the user's files.
func (d Dir) state(dir string) ([]fs.DirEntry, error) {
	entries, err := d.FS.ReadDir(dir)
	entries = slices.DeleteFunc(entries, func(e fs.DirEntry) bool {
		if !e.IsDir() {
			return !slices.Contains(stateFiles, e.Name())
		}
		if _, kind, err := logdir.ParseDirName(e.Name()); err != nil || kind == logdir.Stray || kind == logdir.Deleted {
			return true
		}
		_, nested := d.FS.Stat(path.Join(dir, e.Name(), checkpoint.MetaPropertiesFile))
		if !errors.Is(nested, fs.ErrNotExist) {
			err = cmp.Or(err, nested)
		}
		return nested == nil
	})
	return entries, err
}

// copyState durably copies the state in from to a new directory below d, and returns its size.
func (d Dir) copyState(from, to string) (int64, error) {
	entries, err := d.state(from)
	if err := cmp.Or(err, d.FS.MkdirAll(to, 0o755)); err != nil {
		return 0, err
	}
	var bytes atomic.Int64
	var copies errgroup.Group
	copies.SetLimit(workers)
	for _, e := range entries {
		copies.Go(func() error { return d.copyEntry(from, to, e, &bytes) })
	}
	err = copies.Wait()
	for dir := to; err == nil; dir = path.Dir(dir) {
		if err = d.FS.SyncDir(dir); dir == d.join() {
			break
		}
	}
	return bytes.Load(), err
}

func (d Dir) copyEntry(from, to string, e fs.DirEntry, bytes *atomic.Int64) error {
	from, to = path.Join(from, e.Name()), path.Join(to, e.Name())
	if !e.IsDir() {
		n, err := vfs.CopyFile(d.FS, from, to)
		bytes.Add(n)
		return err
	}
	children, err := d.FS.ReadDir(from)
	if err := cmp.Or(err, d.FS.MkdirAll(to, 0o755)); err != nil {
		return err
	}
	for _, child := range children {
		if err := d.copyEntry(from, to, child, bytes); err != nil {
			return err
		}
	}
	return d.FS.SyncDir(to)
}
