package compact

import (
	"bufio"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"os"

	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// A spillFile lets one compaction handle any number of keys, by an external merge sort:
//
//  1. Whenever the offset map is full, append writes its entries as a run. The map is ordered by hash,
//     so the run is sorted already. Each run covers its own range of offsets.
//  2. merge reads all runs side by side, and finds the latest entry of each hash. It overwrites the
//     start of each run with the offsets of those entries, the run's survivors.
//  3. The rewriter goes through the log, and loads the survivors of one run at a time.
//
// Nothing reads the file after a crash, so it is never synced.
type spillFile struct {
	cleaning     *partlog.Cleaning
	rewriteBytes int64 // the space that the rewrite may need
	pace         func(bytes int) error

	file  vfs.File // nil before the first run and after remove
	bytes int64    // the file's size
	runs  []*sortedRun
}

// A sortedRun is a section of a spill file.
type sortedRun struct {
	first    int64 // its lowest offset; the others are stored relative to this one, plus one
	position int64 // in the file
	// count and checksum describe its entries, and after the merge its survivors.
	count    int
	checksum uint32
}

// survivorBytes is the size of a survivor's relative offset.
const survivorBytes = 4

// errNoRoom means that the disk is too full for a spill file. The compaction then ends where the
// offset map becomes full, and the next one goes on from there.
var errNoRoom = errors.New("no room for the keys of a compaction")

// errSpillChanged keeps a damaged spill file from choosing the records that a compaction removes.
var errSpillChanged = errors.New("the compaction's temporary file does not match its checksum")

// append adds the entries of a map that is not empty, as a new run.
func (f *spillFile) append(m *offsetMap) error {
	bytes := int64(m.count) * entryBytes
	if f.bytes+bytes > f.room() {
		return errNoRoom
	}
	if f.file == nil {
		fsys, name := f.cleaning.TemporaryFile()
		file, err := fsys.OpenFile(name, os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
		if err != nil {
			return f.fault(err)
		}
		f.file = file
	}
	out := &section{file: f, position: f.bytes}
	w := bufio.NewWriterSize(out, int(min(bytes, maxSpillBufferBytes)))
	for _, e := range m.table {
		if e.next == 0 {
			continue
		}
		if _, err := w.Write(e.appendTo(w.AvailableBuffer())); err != nil {
			return err
		}
	}
	if err := w.Flush(); err != nil {
		return err
	}
	f.runs = append(f.runs, &sortedRun{first: m.first, position: f.bytes, count: m.count, checksum: out.checksum})
	f.bytes += bytes
	return nil
}

// room returns the size that the file may reach. It leaves the space for the rewrite, and half of the
// rest for other writers. Otherwise it could fill a disk that a compaction in passes would have freed.
func (f *spillFile) room() int64 { return (freeBytes(f.cleaning)-f.rewriteBytes)/2 + f.bytes/2 }

// remove deletes the file, if there is one.
func (f *spillFile) remove() error {
	if f.file == nil {
		return nil
	}
	_ = f.file.Close() // its content no longer matters
	f.file = nil
	fsys, name := f.cleaning.TemporaryFile()
	if err := fsys.Remove(name); err != nil && !errors.Is(err, os.ErrNotExist) {
		return f.cleaning.Fault(err)
	}
	return nil
}

// fault classifies an error of creating or writing the file.
func (f *spillFile) fault(err error) error {
	if vfs.OutOfSpace(err) {
		return fmt.Errorf("%w: %w", errNoRoom, err)
	}
	return f.cleaning.Fault(err)
}

// A section reads or writes a spill file from some position on, at the cleaner's pace.
type section struct {
	file     *spillFile
	position int64  // of the next byte
	checksum uint32 // of the bytes so far
}

func (s *section) Read(b []byte) (int, error) {
	if err := vfs.ReadFull(s.file.file, b, s.position); err != nil {
		return 0, s.file.cleaning.Fault(err)
	}
	return s.advance(b)
}

func (s *section) Write(b []byte) (int, error) {
	if _, err := s.file.file.WriteAt(b, s.position); err != nil {
		return 0, s.file.fault(err)
	}
	return s.advance(b)
}

func (s *section) advance(b []byte) (int, error) {
	s.position += int64(len(b))
	s.checksum = crc32.Update(s.checksum, crc32.IEEETable, b)
	if err := s.file.pace(len(b)); err != nil {
		return 0, err
	}
	return len(b), nil
}

const (
	minSpillBufferBytes = 256
	maxSpillBufferBytes = 512 << 10
)

// A runReader reads the entries or the survivors of a run.
type runReader struct {
	section  section
	buffered *bufio.Reader
	checksum uint32 // that the section must have at the end
	item     []byte // the last one that next has returned
}

func (f *spillFile) read(r *sortedRun, itemBytes, bufferBytes int) *runReader {
	bytes := r.count * itemBytes
	in := &runReader{section: section{file: f, position: r.position}, checksum: r.checksum, item: make([]byte, itemBytes)}
	in.buffered = bufio.NewReaderSize(io.LimitReader(&in.section, int64(bytes)), min(bytes, bufferBytes))
	return in
}

// next returns the next item, which is valid until the next call, or nil at the end. The items count
// only once it has returned nil without an error.
func (r *runReader) next() ([]byte, error) {
	_, err := io.ReadFull(r.buffered, r.item)
	switch {
	case err == nil:
		return r.item, nil
	case !errors.Is(err, io.EOF):
		return nil, err
	case r.section.checksum != r.checksum:
		return nil, errSpillChanged
	}
	return nil, nil
}

func (e mapEntry) appendTo(b []byte) []byte {
	b = binary.LittleEndian.AppendUint64(b, e.high)
	b = binary.LittleEndian.AppendUint32(b, e.low)
	return binary.LittleEndian.AppendUint32(b, e.next)
}

func parseEntry(b []byte) mapEntry {
	return mapEntry{binary.LittleEndian.Uint64(b), binary.LittleEndian.Uint32(b[8:]), binary.LittleEndian.Uint32(b[12:])}
}
