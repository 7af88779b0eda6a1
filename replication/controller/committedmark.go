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
//
// The file holds the value twice. An update overwrites it in place, and a power failure that tears
// the write then leaves one valid copy, old or new.
const committedFile = "sluice-committed-offset"

const (
	committedCopyBytes = 12 // the offset and its CRC-32C
	committedFileBytes = 2 * committedCopyBytes
	noCommittedMark    = -1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func encodeCommitted(offset int64) []byte {
	b := binary.BigEndian.AppendUint64(make([]byte, 0, committedFileBytes), uint64(offset))
	b = binary.BigEndian.AppendUint32(b, crc32.Checksum(b, castagnoli))
	return append(b, b...)
}

// readCommitted returns the highest valid copy, or noCommittedMark if there is none.
func readCommitted(fsys vfs.FS, dir string) (int64, error) {
	b, err := checkpoint.ReadFile(fsys, dir+"/"+committedFile, committedFileBytes)
	if err != nil && !errors.Is(err, fs.ErrNotExist) && !errors.As(err, new(*checkpoint.Corrupt)) {
		return noCommittedMark, err
	}
	offset := int64(noCommittedMark)
	for ; len(b) >= committedCopyBytes; b = b[committedCopyBytes:] {
		if crc32.Checksum(b[:8], castagnoli) == binary.BigEndian.Uint32(b[8:]) {
			offset = max(offset, int64(binary.BigEndian.Uint64(b)))
		}
	}
	return offset, nil
}

// committedMark is the open committedFile.
type committedMark struct {
	file   vfs.File
	offset int64
}

func (m *committedMark) open(fsys vfs.FS, dir string) (err error) {
	m.offset, err = readCommitted(fsys, dir)
	if err != nil {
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
