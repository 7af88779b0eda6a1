// Package buckettest prepares the bucket's add-on for tests on whole clusters.
package buckettest

import (
	"io/fs"

	addon "sluice/addon/bucket"
	"sluice/addon/bucket/objstore"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// SkipFlushes applies to the buckets that this process opens later. No test cuts the power of a bucket,
// and flushing its files would only slow the tests down.
func SkipFlushes() {
	addon.OpenStore = func(l bucket.Location, fsys vfs.FS, getenv func(string) string) (objstore.Store, error) {
		return objstore.Open(l, unflushedFS{fsys}, getenv)
	}
}

type unflushedFS struct{ vfs.FS }

func (unflushedFS) SyncDir(string) error { return nil }

func (u unflushedFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	return unflushedFile{f}, nil
}

type unflushedFile struct{ vfs.File }

func (unflushedFile) Sync() error { return nil }
