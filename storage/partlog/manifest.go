package partlog

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"os"
	"path"

	"sluice/storage/checkpoint"
	"sluice/storage/segment"
)

// ManifestFile holds fingerprints of a log's indexes and leader epochs, whose formats have no
// checksum. Open trusts what matches the manifest and verifies the rest against the batches. A
// missing, torn or outdated manifest therefore costs only time, and the file is never synced.
// Kafka ignores it. See docs/reference/formats/log.md.
const ManifestFile = "sluice-manifest"

const (
	manifestVersion     = 0
	manifestHeaderBytes = 10
	manifestEntryBytes  = 20
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// manifest is the decoded file. The zero value vouches for nothing.
type manifest struct {
	sum      uint32
	epochs   uint32
	segments map[int64]manifestEntry // by base offset
	// withoutEmptyRuns repeats the entries of the segments that have none; see Slice.MayHaveEmptyRuns. In
	// the file, their base offsets are complemented, so release 0.8 finds no segment for them.
	withoutEmptyRuns map[int64]manifestEntry
}

type manifestEntry struct {
	logBytes    int64
	fingerprint uint32
}

func entryOf(s *segment.Segment) manifestEntry { return manifestEntry{s.Size(), s.Fingerprint()} }

func (e manifestEntry) append(b []byte, baseOffset int64) []byte {
	b = binary.BigEndian.AppendUint64(b, uint64(baseOffset))
	b = binary.BigEndian.AppendUint64(b, uint64(e.logBytes))
	return binary.BigEndian.AppendUint32(b, e.fingerprint)
}

func (m manifest) vouchesFor(s *segment.Segment) bool {
	e, ok := m.segments[s.BaseOffset()]
	return ok && e == entryOf(s)
}

// restoreEmptyRuns spares the fetches of a loaded segment the search for empty runs, if it has none.
func (m manifest) restoreEmptyRuns(s *segment.Segment) {
	if m.withoutEmptyRuns[s.BaseOffset()] == entryOf(s) {
		s.NoteNoEmptyRuns(0, s.Size())
	}
}

func parseManifest(b []byte) manifest {
	if len(b) < manifestHeaderBytes || (len(b)-manifestHeaderBytes)%manifestEntryBytes != 0 {
		return manifest{}
	}
	m := manifest{binary.BigEndian.Uint32(b), binary.BigEndian.Uint32(b[6:]), map[int64]manifestEntry{}, map[int64]manifestEntry{}}
	if m.sum != crc32.Checksum(b[4:], castagnoli) || binary.BigEndian.Uint16(b[4:]) != manifestVersion {
		return manifest{}
	}
	for b = b[manifestHeaderBytes:]; len(b) > 0; b = b[manifestEntryBytes:] {
		e := manifestEntry{int64(binary.BigEndian.Uint64(b[8:])), binary.BigEndian.Uint32(b[16:])}
		if base := int64(binary.BigEndian.Uint64(b)); base >= 0 {
			m.segments[base] = e
		} else {
			m.withoutEmptyRuns[^base] = e
		}
	}
	return m
}

func (l *Log) readManifest() manifest {
	b, err := checkpoint.ReadFile(l.fs, path.Join(l.dir, ManifestFile), checkpoint.MaxBytes)
	if err != nil {
		return manifest{}
	}
	return parseManifest(b)
}

// saveManifestLocked rewrites the manifest if it has changed. A failed write is not an error of the
// log: the next Open verifies more.
func (l *Log) saveManifestLocked() {
	b := binary.BigEndian.AppendUint16(make([]byte, 4), manifestVersion)
	b = binary.BigEndian.AppendUint32(b, l.epochsFingerprint())
	for _, s := range l.list() {
		if _, unverified := l.unverified[s]; !s.Created() || unverified {
			continue
		}
		e := entryOf(s)
		b = e.append(b, s.BaseOffset())
		if !s.MayHaveEmptyRuns(0, e.logBytes) {
			b = e.append(b, ^s.BaseOffset())
		}
	}
	sum := crc32.Checksum(b[4:], castagnoli)
	if sum == l.manifestSum || len(b) == manifestHeaderBytes {
		return
	}
	binary.BigEndian.PutUint32(b, sum)
	// Without O_TRUNC, which makes ext4 flush the file on close.
	f, err := l.fs.OpenFile(path.Join(l.dir, ManifestFile), os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return
	}
	_, err = f.WriteAt(b, 0)
	if errors.Join(err, f.Truncate(int64(len(b))), f.Close()) == nil {
		l.manifestSum = sum
	}
}

// epochsFingerprint covers the log end offset and the leader epochs that begin before it.
func (l *Log) epochsFingerprint() uint32 {
	end := l.end.Load()
	b := binary.BigEndian.AppendUint64(nil, uint64(end))
	for _, e := range l.epochs.Entries() {
		if e.StartOffset < end {
			b = binary.BigEndian.AppendUint32(b, uint32(e.Epoch))
			b = binary.BigEndian.AppendUint64(b, uint64(e.StartOffset))
		}
	}
	return crc32.Checksum(b, castagnoli)
}
