package snapshot

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"slices"
	"sync"
	"sync/atomic"

	"sluice/storage/checkpoint"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// workers is how many partitions are copied at once, so that their fsyncs overlap.
const workers = 16

var stateFiles = []string{
	checkpoint.RecoveryPointFile, checkpoint.LogStartOffsetFile, checkpoint.HighWatermarkFile,
	checkpoint.CleanerOffsetFile, checkpoint.CleanShutdownFile,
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
	err = parallel(entries, func(e fs.DirEntry) error { return d.copyEntry(from, to, e, &bytes) })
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

// parallel calls f for the entries and returns the first error.
func parallel(entries []fs.DirEntry, f func(fs.DirEntry) error) error {
	var all sync.WaitGroup
	failures := make([]error, min(workers, len(entries)))
	for w := range failures {
		all.Go(func() {
			for i := w; i < len(entries) && failures[w] == nil; i += workers {
				failures[w] = f(entries[i])
			}
		})
	}
	all.Wait()
	return cmp.Or(failures...)
}
