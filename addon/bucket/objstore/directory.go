package objstore

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"iter"
	"math"
	"os"
	"path"
	"strings"
	"sync"
	"time"

	"sluice/internal/progress"
	"sluice/internal/retry"
	"sluice/storage/vfs"
)

const (
	// partSuffix marks a file that is being written. Delete removes one that a crash has left.
	partSuffix = "+part"
	// lockFile serializes Create among the processes that share the directory.
	lockFile    = "+lock"
	lockRetry   = 10 * time.Millisecond
	lockTimeout = 10 * time.Second
	// A key's element can exceed the limit on file names, as with a long topic name and its id. It is
	// then split, and each directory but the last ends in continued.
	maxElementBytes = 240
	continued       = "+"
)

// directory is a Store with one file for each object.
type directory struct {
	fs           vfs.FS
	root, prefix string
	// names keeps Delete from removing an empty directory in which Put is about to create a file.
	names sync.RWMutex
}

// NewDirectory returns the store in root, which it creates with the first object.
func NewDirectory(fsys vfs.FS, root, prefix string) Store {
	return &directory{fs: fsys, root: path.Clean(root), prefix: prefix}
}

func (d *directory) URL(key string) string {
	return "file:///" + strings.TrimPrefix(path.Join(d.root, splitLongElements(d.prefix+key)), "/")
}

func (d *directory) path(key string) (string, error) {
	key = d.prefix + key
	if !validKey(key) {
		return "", fmt.Errorf("%q is not a valid key", key)
	}
	return path.Join(d.root, splitLongElements(key)), nil
}

func validKey(key string) bool {
	return fs.ValidPath(key) && key != "." && !strings.ContainsAny(key, `\:`+continued)
}

func splitLongElements(key string) string {
	var elements []string
	for element := range strings.SplitSeq(key, "/") {
		for len(element) > maxElementBytes {
			elements = append(elements, element[:maxElementBytes]+continued)
			element = element[maxElementBytes:]
		}
		elements = append(elements, element)
	}
	return strings.Join(elements, "/")
}

func (d *directory) Put(ctx context.Context, key string, content io.ReaderAt, size int64) error {
	name, err := d.path(key)
	if err != nil {
		return err
	}
	f, err := d.createPart(name)
	if err != nil {
		return err
	}
	err = errors.Join(fill(ctx, f, content, size), f.Close())
	if err == nil {
		err = d.fs.Rename(name+partSuffix, name)
	}
	if err != nil {
		_ = d.fs.Remove(name + partSuffix) // Delete tries again
		return err
	}
	// Any directory up to the root may be new, and so may the root.
	for dir := path.Dir(name); dir != d.root; dir = path.Dir(dir) {
		if err := d.fs.SyncDir(dir); err != nil {
			return err
		}
	}
	_ = d.fs.SyncDir(path.Dir(d.root)) // it may be unreadable, and then the root is not new
	return d.fs.SyncDir(d.root)
}

func (d *directory) createPart(name string) (vfs.File, error) {
	d.names.RLock()
	defer d.names.RUnlock()
	if err := d.fs.MkdirAll(path.Dir(name), 0o755); err != nil {
		return nil, err
	}
	return d.fs.OpenFile(name+partSuffix, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
}

func fill(ctx context.Context, f vfs.File, content io.ReaderAt, size int64) error {
	if err := eachBlock(ctx, content, size, f.WriteAt); err != nil {
		return err
	}
	return f.Sync()
}

// lock waits for other callers of Create, in any process.
func (d *directory) lock(ctx context.Context) (lock io.Closer, err error) {
	for range (retry.Policy{First: lockRetry, Patience: lockTimeout}).Loop(ctx) {
		lock, err = d.fs.Lock(path.Join(d.root, lockFile))
		if !errors.Is(err, vfs.ErrLocked) {
			return lock, err
		}
	}
	return nil, cmp.Or(ctx.Err(), err)
}

func (d *directory) Create(ctx context.Context, key string, content []byte) error {
	name, err := d.path(key)
	if err != nil {
		return err
	}
	if err := d.fs.MkdirAll(d.root, 0o755); err != nil {
		return err
	}
	lock, err := d.lock(ctx)
	if err != nil {
		return err
	}
	defer lock.Close()
	switch _, err := d.fs.Stat(name); {
	case err == nil:
		return ErrExists
	case !errors.Is(err, fs.ErrNotExist):
		return err
	}
	return d.Put(ctx, key, bytes.NewReader(content), int64(len(content)))
}

func (d *directory) Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error) {
	name, err := d.path(key)
	if err != nil {
		return nil, err
	}
	f, err := d.fs.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrNotFound
	}
	if err != nil {
		return nil, err
	}
	if length == ToEnd {
		length = math.MaxInt64 - position
	}
	return readCloser{progress.Reader(ctx, io.NewSectionReader(f, position, length)), f}, nil
}

func (d *directory) Delete(_ context.Context, key string) error {
	name, err := d.path(key)
	if err != nil {
		return err
	}
	for _, file := range []string{name + partSuffix, name} {
		if err := d.fs.Remove(file); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := d.fs.SyncDir(path.Dir(name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	d.names.Lock()
	defer d.names.Unlock()
	for dir := path.Dir(name); dir != d.root; dir = path.Dir(dir) {
		if notEmpty := d.fs.Remove(dir); notEmpty != nil {
			break
		}
	}
	return nil
}

func (d *directory) List(ctx context.Context, prefix string) iter.Seq2[Object, error] {
	return func(yield func(Object, error) bool) {
		dir, stem := d.enclosing(d.prefix + prefix)
		if _, err := d.walk(ctx, dir, stem, d.prefix+prefix, yield); err != nil {
			yield(Object{}, err)
		}
	}
}

// enclosing returns a directory that has all keys with a prefix, and how the keys below it begin. Each upload
// lists some keys, and a walk from the root would read an entry for every topic.
func (d *directory) enclosing(prefix string) (dir, stem string) {
	parent, _ := path.Split(prefix)
	name := strings.TrimSuffix(parent, "/")
	if !validKey(name) { // it could lead out of the root
		return d.root, ""
	}
	dir = path.Join(d.root, splitLongElements(name))
	if info, err := d.fs.Stat(dir); errors.Is(err, fs.ErrNotExist) || err == nil && info.IsDir() {
		return dir, parent
	}
	return d.root, "" // an element may be an object, which cannot be read as a directory
}

// walk yields the objects below dir, whose keys start with stem.
func (d *directory) walk(ctx context.Context, dir, stem, prefix string, yield func(Object, error) bool) (more bool, err error) {
	entries, err := d.fs.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	if err := errors.Join(err, ctx.Err()); err != nil {
		return false, err
	}
	for _, e := range entries {
		key := stem + e.Name()
		more = true
		if e.IsDir() {
			key = strings.TrimSuffix(key+"/", continued+"/")
			if strings.HasPrefix(key, prefix) || strings.HasPrefix(prefix, key) {
				more, err = d.walk(ctx, path.Join(dir, e.Name()), key, prefix, yield)
			}
		} else if strings.HasPrefix(key, prefix) && !strings.Contains(key, continued) {
			info, err := e.Info()
			if err != nil && !errors.Is(err, fs.ErrNotExist) {
				return false, err
			}
			more = err != nil || yield(Object{Key: key[len(d.prefix):], Bytes: info.Size()}, nil)
		}
		if !more {
			return false, err
		}
	}
	return true, nil
}
