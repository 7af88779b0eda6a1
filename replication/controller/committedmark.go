package controller

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io/fs"
	"os"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// committedFile holds an offset below which this node's metadata log is committed and flushed.
// It lets a start tell a torn tail from lost records. Committed records are never truncated, so an
// outdated value remains a valid lower bound: updates need no sync, and Kafka or an earlier
// release may use the directory in between.
const committedFile = "sluice-committed-offset"

const (
	committedFileBytes = 12 // the offset and its CRC-32C
	noCommittedMark    = -1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodeCommitted(offset int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, committedFileBytes), uint64(offset))
	return binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
}

// readCommitted returns noCommittedMark if the file is missing or damaged.
func readCommitted(fsys vfs.FS, dir string) (int64, error) {
	b, err := checkpoint.ReadFile(fsys, dir+"/"+committedFile, committedFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*checkpoint.Corrupt)) {
		return noCommittedMark, err
	}
	if len(b) != committedFileBytes || crc32.Checksum(b[:8], castagnoli) != binary.BigEndian.Uint32(b[8:]) {
		return noCommittedMark, nil
	}
	return int64(binary.BigEndian.Uint64(b)), nil
}

// committedMark is the open committedFile.
type committedMark struct {
	file   vfs.File
	offset int64
}

func (m *committedMark) open(fsys vfs.FS, dir string) (err error) {
	if m.offset, err = readCommitted(fsys, dir); err != nil {
		return err
	}
	if m.offset == noCommittedMark {
		if err := checkpoint.WriteFile(fsys, dir+"/"+committedFile, encodeCommitted(0)); err != nil {
			return err
		}
	}
	f, err := fsys.OpenFile(dir+"/"+committedFile, os.O_WRONLY, 0)
	if err == nil {
		m.file = f
	}
	return err
}

// advance raises the mark. After a failed write the old value still holds, and the next call
// retries.
func (m *committedMark) advance(offset int64) {
	if offset <= m.offset {
		return
	}
	if _, err := m.file.WriteAt(encodeCommitted(offset), 0); err == nil {
		m.offset = offset
	}
}

func (m *committedMark) close() error {
	if m.file == nil {
		return nil
	}
	return errors.Join(m.file.Sync(), m.file.Close())
}
