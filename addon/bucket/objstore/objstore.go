// Package objstore is the object store behind tiered storage: a bucket with the S3 API, or a directory.
//
// Keys are slash paths relative to the store's prefix. An object appears whole or not at all, and is
// durable once Put returns. A call that fails may still take effect, even later. Stores are safe for
// concurrent use.
package objstore

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"

	"sluice/internal/progress"
	"sluice/protocol/ext/bucket"
	"sluice/storage/vfs"
)

// The errors that callers act on.
var (
	ErrNotFound = errors.New("no such object")
	ErrExists   = errors.New("the object exists")
	ErrArchived = errors.New("the object is archived, and cannot be read until the store has restored it")
	ErrTooLarge = errors.New("the object is too large")
)

// ToEnd is the length of a Get that reads the rest of the object.
const ToEnd = -1

const copyBufferBytes = 1 << 20

// Store holds objects.
type Store interface {
	// Put writes the first size bytes of content, replacing any object of that key.
	Put(ctx context.Context, key string, content io.ReaderAt, size int64) error
	// Create is Put for a new key. It returns ErrExists otherwise, even if the object has the same
	// content. Of concurrent calls at most one succeeds, unless Probe reports a server without
	// conditional writes: then two can, if one takes over a second. After any other error the
	// object may exist, and a second call then returns ErrExists.
	Create(ctx context.Context, key string, content []byte) error
	// Get reads a range of positive length, or ToEnd. The reader ends early if the object does.
	Get(ctx context.Context, key string, position, length int64) (io.ReadCloser, error)
	// Delete removes an object. A missing one is not an error.
	Delete(ctx context.Context, key string) error
	// List yields the objects whose keys start with prefix, in no defined order. It ends after an error.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]
	// URL names an object for an operator. It contains no credentials.
	URL(key string) string
}

// Object is an entry of a listing.
type Object struct {
	Key   string
	Bytes int64
	// Archived means that its storage class cannot be read, unless it has been restored for a while.
	Archived bool
}

// Readable reports whether a listed object can be read. It makes a request only for an archived one.
func Readable(ctx context.Context, s Store, o Object) (bool, error) {
	if !o.Archived {
		return true, nil
	}
	r, err := s.Get(ctx, o.Key, 0, 1)
	switch {
	case errors.Is(err, ErrArchived), errors.Is(err, ErrNotFound):
		return false, nil
	case err != nil:
		return false, fmt.Errorf("read %s: %w", s.URL(o.Key), err)
	}
	return true, r.Close()
}

// Open returns the store at a location, without contacting it. fsys holds a directory store. getenv
// supplies the AWS_ variables of an S3 store.
func Open(l bucket.Location, fsys vfs.FS, getenv func(string) string) (Store, error) {
	if l.Dir != "" {
		return NewDirectory(fsys, l.Dir, l.Prefix), nil
	}
	return openS3(l, getenv)
}

// PutBytes is Put for content in memory.
func PutBytes(ctx context.Context, s Store, key string, content []byte) error {
	return s.Put(ctx, key, bytes.NewReader(content), int64(len(content)))
}

// eachBlock passes the first size bytes of content to write, in order.
func eachBlock(ctx context.Context, content io.ReaderAt, size int64, write func(block []byte, position int64) (int, error)) error {
	buffer := make([]byte, min(size, copyBufferBytes))
	for at := int64(0); at < size; at += copyBufferBytes {
		block := buffer[:min(size-at, copyBufferBytes)]
		if err := errors.Join(ctx.Err(), vfs.ReadFull(content, block, at)); err != nil {
			return err
		}
		if _, err := write(block, at); err != nil {
			return err
		}
		if len(block) >= progress.StepBytes {
			progress.Made(ctx)
		}
	}
	return nil
}

type readCloser struct {
	io.Reader
	io.Closer
}

// ReadAll returns a whole object, or ErrTooLarge if it exceeds maxBytes.
func ReadAll(ctx context.Context, s Store, key string, maxBytes int64) ([]byte, error) {
	r, err := s.Get(ctx, key, 0, ToEnd)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	content, err := io.ReadAll(io.LimitReader(r, maxBytes+1))
	if err == nil && int64(len(content)) > maxBytes {
		return nil, fmt.Errorf("%w: the limit is %d bytes", ErrTooLarge, maxBytes)
	}
	return content, err
}
