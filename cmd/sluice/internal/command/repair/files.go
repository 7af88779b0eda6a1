package repair

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/vfs"
)

const bufferBytes = 256 << 10

// readBatches calls visit for the batches between two positions, which a scan has found valid.
func readBatches(f vfs.File, from, to int64, visit func(record.Batch) error) error {
	r := bufio.NewReaderSize(io.NewSectionReader(f, from, to-from), bufferBytes)
	for b := record.Batch(nil); from < to; from += int64(len(b)) {
		header, err := r.Peek(record.HeaderBytes)
		if err != nil {
			return err
		}
		size := max(record.HeaderBytes, min(record.SizeOf(header), to-from))
		b = slices.Grow(b[:0], int(size))[:size]
		if _, err := io.ReadFull(r, b); err != nil {
			return err
		}
		if !b.ValidCRC() {
			return fmt.Errorf("%s changed at byte %d while it was being read", f.Name(), from)
		}
		if err := visit(b); err != nil {
			return err
		}
	}
	return nil
}

// createFile writes and syncs a new file. It never overwrites one, and leaves none if it fails.
func createFile(fsys vfs.FS, name string, fill func(io.Writer) error) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	w := bufio.NewWriterSize(io.NewOffsetWriter(f, 0), bufferBytes)
	if err := errors.Join(fill(w), w.Flush(), f.Sync(), f.Close()); err != nil {
		return errors.Join(err, fsys.Remove(name))
	}
	return nil
}

func copyFile(fsys vfs.FS, from, to string, size int64) error {
	f, err := fsys.Open(from)
	if err != nil {
		return err
	}
	err = createFile(fsys, to, func(w io.Writer) error {
		_, err := io.Copy(w, io.NewSectionReader(f, 0, size))
		return err
	})
	return errors.Join(err, f.Close())
}

func ignoreMissing(err error) error {
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}
