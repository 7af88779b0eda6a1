// Package checkpoint reads and writes a log directory's small files in Kafka's formats: offset and
// leader epoch checkpoints, meta.properties, partition.metadata and the clean shutdown marker.
//
// Files are replaced atomically, so a crash leaves the old or the new contents. Reads are bounded,
// and a parse error names the file and line. Writes to one file must not overlap.
package checkpoint

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"

	"sluice/storage/vfs"
)

// MaxBytes limits file reads. It fits a million partitions with the longest topic name.
const MaxBytes = 512 << 20

// temporarySuffix is Kafka's, so either program overwrites what the other left.
const temporarySuffix = ".tmp"

// Corrupt is the error for a malformed file.
type Corrupt struct {
	Path   string
	Line   int // from 1; 0 for the file as a whole
	Reason string
}

func (e *Corrupt) Error() string {
	if e.Line == 0 {
		return fmt.Sprintf("%s: %s", e.Path, e.Reason)
	}
	return fmt.Sprintf("%s: line %d: %s", e.Path, e.Line, e.Reason)
}

// WriteFile atomically and durably replaces a file. After an error or a crash, the file has either
// the old or the new content. Writes to one name must not overlap.
func WriteFile(fsys vfs.FS, name string, content []byte) error {
	if err := replace(fsys, name, content); err != nil {
		return err
	}
	if err := fsys.SyncDir(path.Dir(name)); err != nil {
		return fmt.Errorf("replace %s: %w", name, err)
	}
	return nil
}

// replace is WriteFile without the directory sync, so a crash may restore the old contents.
func replace(fsys vfs.FS, name string, content []byte) error {
	temporary := name + temporarySuffix
	err := writeDurably(fsys, temporary, content)
	if err == nil {
		if err = fsys.Rename(temporary, name); err == nil {
			return nil
		}
	}
	if removeErr := fsys.Remove(temporary); removeErr != nil && !errors.Is(removeErr, fs.ErrNotExist) {
		err = errors.Join(err, removeErr)
	}
	return fmt.Errorf("replace %s: %w", name, err)
}

func writeDurably(fsys vfs.FS, name string, content []byte) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(content, 0)
	if err == nil {
		err = f.Sync()
	}
	return errors.Join(err, f.Close())
}

// ReadFile reads a file of at most maxBytes; a larger one is a *Corrupt error.
func ReadFile(fsys vfs.FS, name string, maxBytes int64) ([]byte, error) {
	f, err := fsys.Open(name)
	if err != nil {
		return nil, err
	}
	content, err := readAll(f, name, maxBytes)
	if err = errors.Join(err, f.Close()); err != nil {
		return nil, err
	}
	return content, nil
}

func readAll(f vfs.File, name string, maxBytes int64) ([]byte, error) {
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	if size > maxBytes {
		return nil, &Corrupt{Path: name, Reason: fmt.Sprintf("%d bytes, the limit is %d", size, maxBytes)}
	}
	content := make([]byte, size)
	n, err := f.ReadAt(content, 0)
	if err != nil && !errors.Is(err, io.EOF) {
		return nil, err
	}
	return content[:n], nil
}
