package producer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"os"
	"path"
	"slices"

	"sluice/protocol/record"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// A snapshot file has a header and one entry per producer. The sizes are in bytes:
//
//	header: version 2, CRC-32C of the rest 4, number of producers 4
//	entry:  producer id 8, epoch 2, last sequence 4, last offset 8, offset delta 4, timestamp 8,
//	        coordinator epoch 4, first offset of the open transaction 8
//
// An entry describes the producer's last batch. trailer.go describes what may follow the entries.
const (
	snapshotVersion     = 1
	snapshotHeaderBytes = 10
	snapshotCoveredAt   = 6
	snapshotEntryBytes  = 46
	maxSnapshotEntries  = 1_000_000 // as many as Kafka reads
	maxSnapshotBytes    = snapshotHeaderBytes + maxSnapshotEntries*snapshotEntryBytes + SnapshotTrailerBytes
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// CorruptSnapshot means that a snapshot is torn or damaged. The state is then rebuilt from an older
// one and the log.
type CorruptSnapshot struct{ Reason string }

func (e *CorruptSnapshot) Error() string { return "corrupt producer snapshot: " + e.Reason }

// Append appends the snapshot of the table to dst, producers by id.
func (t *Table) Append(dst []byte) []byte {
	start := len(dst)
	dst = binary.BigEndian.AppendUint16(dst, snapshotVersion)
	dst = append(dst, 0, 0, 0, 0)
	dst = binary.BigEndian.AppendUint32(dst, uint32(len(t.producers)))
	ids := slices.Sorted(maps.Keys(t.producers))
	for _, id := range ids {
		e := t.producers[id]
		last, ok := e.window.last()
		if !ok {
			last = appended{lastSeq: record.NoSequence, lastOffset: record.NoOffset}
		}
		last.timestampMs = e.lastTimestampMs
		dst = binary.BigEndian.AppendUint64(dst, uint64(id))
		dst = binary.BigEndian.AppendUint16(dst, uint16(e.epoch))
		dst = last.encode(dst)
		dst = binary.BigEndian.AppendUint32(dst, uint32(e.coordinatorEpoch))
		dst = binary.BigEndian.AppendUint64(dst, uint64(e.txnFirstOffset))
	}
	dst = t.appendTrailer(dst, ids, start+maxSnapshotBytes)
	sum := crc32.Checksum(dst[start+snapshotCoveredAt:], castagnoli)
	binary.BigEndian.PutUint32(dst[start+2:], sum)
	return dst
}

func (a appended) encode(dst []byte) []byte {
	dst = binary.BigEndian.AppendUint32(dst, uint32(a.lastSeq))
	dst = binary.BigEndian.AppendUint64(dst, uint64(a.lastOffset))
	dst = binary.BigEndian.AppendUint32(dst, uint32(a.offsetDelta))
	return binary.BigEndian.AppendUint64(dst, uint64(a.timestampMs))
}

func decodeAppended(b []byte) appended {
	return appended{
		lastSeq:     int32(binary.BigEndian.Uint32(b)),
		lastOffset:  int64(binary.BigEndian.Uint64(b[4:])),
		offsetDelta: int32(binary.BigEndian.Uint32(b[12:])),
		timestampMs: int64(binary.BigEndian.Uint64(b[16:])),
	}
}

// Load replaces the table by a snapshot taken at endOffset. Producers that have expired at nowMs
// are left out. After an error, a *CorruptSnapshot, the table is empty.
func (t *Table) Load(b []byte, endOffset, nowMs, expirationMs int64) error {
	t.Reset(endOffset)
	if len(b) < snapshotHeaderBytes {
		return &CorruptSnapshot{fmt.Sprintf("%d bytes are too few", len(b))}
	}
	if v := binary.BigEndian.Uint16(b); v != snapshotVersion {
		return &CorruptSnapshot{fmt.Sprintf("version is %d", int16(v))}
	}
	if sum := crc32.Checksum(b[snapshotCoveredAt:], castagnoli); sum != binary.BigEndian.Uint32(b[2:]) {
		return &CorruptSnapshot{"checksum does not match"}
	}
	count := int64(int32(binary.BigEndian.Uint32(b[6:])))
	b = b[snapshotHeaderBytes:]
	if count < 0 || count > maxSnapshotEntries || int64(len(b)) < count*snapshotEntryBytes {
		return &CorruptSnapshot{fmt.Sprintf("%d producers in %d bytes", count, len(b))}
	}
	rest := parseTrailer(b[count*snapshotEntryBytes:])
	if nowMs-rest.forgotten.activeMs < expirationMs {
		t.forgotten = rest.forgotten
	}
	for ; count > 0; count-- {
		id := record.ProducerID(binary.BigEndian.Uint64(b))
		e := newEntry()
		e.epoch = record.ProducerEpoch(binary.BigEndian.Uint16(b[8:]))
		last := decodeAppended(b[10:])
		e.lastTimestampMs = last.timestampMs
		e.coordinatorEpoch = int32(binary.BigEndian.Uint32(b[34:]))
		e.markerBound = endOffset - 1 // the snapshot does not say where the last marker is
		if first := int64(binary.BigEndian.Uint64(b[38:])); first >= 0 {
			e.txnFirstOffset = first
		}
		rest.fill(id, e)
		if last.lastOffset >= 0 {
			e.window.add(last)
		}
		b = b[snapshotEntryBytes:]
		if t.expired(e, nowMs, expirationMs) {
			continue
		}
		t.insert(id, e)
		if e.inTransaction() {
			t.txns.begin(e.txnFirstOffset)
		}
	}
	return nil
}

// Snapshots manages one log's producer snapshots, each named after its table's end offset.
type Snapshots struct {
	fs      vfs.FS
	dir     string
	offsets []int64 // ascending
	// unsynced are those that a crash may damage.
	unsynced []int64

	// Damaged, unless it is nil, is called for each file that LoadLatest removes.
	Damaged func(offset int64, reason error)
}

// NewSnapshots manages the existing files at offsets, which may be in any order.
func NewSnapshots(fs vfs.FS, dir string, offsets []int64) *Snapshots {
	return &Snapshots{fs: fs, dir: dir, offsets: slices.Sorted(slices.Values(offsets))}
}

func (s *Snapshots) path(offset int64) string {
	return path.Join(s.dir, segment.FileName(offset, segment.SnapshotSuffix))
}

// Offsets lists the files; it must not be modified.
func (s *Snapshots) Offsets() []int64 { return s.offsets }

// Latest is the newest file's offset; ok is false if there is none.
func (s *Snapshots) Latest() (offset int64, ok bool) {
	if len(s.offsets) == 0 {
		return 0, false
	}
	return s.offsets[len(s.offsets)-1], true
}

// Take writes a snapshot unless one exists at that offset. It is durable after Sync; until then its
// checksum detects damage. An empty snapshot is never synced: losing it costs one log replay.
func (s *Snapshots) Take(t *Table) error {
	i, found := slices.BinarySearch(s.offsets, t.end)
	if found {
		return nil
	}
	f, err := s.fs.OpenFile(s.path(t.end), os.O_RDWR|os.O_CREATE|os.O_TRUNC, 0o644)
	if err != nil {
		return err
	}
	_, err = f.WriteAt(t.Append(nil), 0)
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	s.offsets = slices.Insert(s.offsets, i, t.end)
	if len(t.producers) > 0 {
		s.unsynced = append(s.unsynced, t.end)
	}
	return nil
}

// Unsynced returns and clears the list of files to Sync.
func (s *Snapshots) Unsynced() []int64 {
	u := s.unsynced
	s.unsynced = nil
	return u
}

// Sync makes files durable, ignoring removed ones. It may run concurrently with other calls.
func (s *Snapshots) Sync(offsets []int64) error {
	for _, offset := range offsets {
		f, err := s.fs.OpenFile(s.path(offset), os.O_RDWR, 0)
		if errors.Is(err, os.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if err := errors.Join(f.Sync(), f.Close()); err != nil {
			return err
		}
	}
	return nil
}

// LoadLatest loads the newest snapshot in (0, offset] into the table, and removes damaged ones. If
// there is none, ok is false and the table is empty at offset 0.
func (s *Snapshots) LoadLatest(t *Table, offset, nowMs, expirationMs int64) (ok bool, err error) {
	for _, at := range slices.Backward(s.offsets) {
		if at > offset {
			continue
		}
		b, err := s.read(at)
		if err != nil {
			return false, err
		}
		damage := t.Load(b, at, nowMs, expirationMs)
		if damage == nil {
			return true, nil
		}
		if s.Damaged != nil {
			s.Damaged(at, damage)
		}
		if err := s.Remove(at); err != nil {
			return false, err
		}
	}
	t.Reset(0)
	return false, nil
}

func (s *Snapshots) read(offset int64) ([]byte, error) {
	f, err := s.fs.Open(s.path(offset))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return nil, err
	}
	b := make([]byte, min(size, maxSnapshotBytes))
	if n, err := f.ReadAt(b, 0); n < len(b) {
		return nil, err
	}
	return b, nil
}

// Remove removes a file.
func (s *Snapshots) Remove(offset int64) error {
	s.forget(offset)
	err := s.fs.Remove(s.path(offset))
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	return err
}

func (s *Snapshots) forget(offset int64) {
	if i, found := slices.BinarySearch(s.offsets, offset); found {
		s.offsets = slices.Delete(s.offsets, i, i+1)
	}
}

// MarkDeleted renames a snapshot for deletion and returns its new path, or "" if it does not exist.
func (s *Snapshots) MarkDeleted(offset int64) (string, error) {
	if _, found := slices.BinarySearch(s.offsets, offset); !found {
		return "", nil
	}
	s.forget(offset)
	name := s.path(offset)
	return name + segment.DeletedSuffix, s.fs.Rename(name, name+segment.DeletedSuffix)
}
