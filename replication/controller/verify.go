package controller

import (
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/quorum"
	"sluice/storage/batchscan"
	"sluice/storage/checkpoint"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// A survey is a read-only examination of the metadata log's directory. It runs before anything
// opens the log, because recovery would truncate the log at the first damaged batch.
type survey struct {
	fs  vfs.FS
	dir string

	damage   error    // the first finding, which names a file; nil for at most a torn tail
	unusable []string // paths of damaged files other than segments

	committed int64 // the log must reach this offset
	marked    bool  // committed comes from committedFile
	closed    bool  // there is no committedFile, but the node stopped cleanly

	// What can be kept: the newest valid snapshot and the unbroken run of batches after it.
	snapshot  quorum.SnapshotID
	bootstrap bool // the snapshot at offset 0 is valid
	intact    []extent
	intactEnd int64
	epoch     record.LeaderEpoch // of the last intact batch
	epochs    []EpochStart       // of the batches in the segments, ascending

	// The position of the scan.
	next      int64
	lastEpoch record.LeaderEpoch
	torn      bool
}

// extent is a byte range of a segment file.
type extent struct {
	path       string
	from, to   int64
	baseOffset int64
	control    bool // the range is a single control batch
}

// surveyLog examines a directory, which may be missing. The error is an I/O error.
func surveyLog(fsys vfs.FS, dir string) (*survey, error) {
	s := &survey{fs: fsys, dir: dir}
	entries, err := fsys.ReadDir(dir)
	if errors.Is(err, fs.ErrNotExist) {
		return s, nil
	}
	if err != nil {
		return nil, err
	}
	s.committed, err = readCommitted(fsys, dir)
	if err != nil {
		return nil, err
	}
	s.marked = s.committed != noCommittedMark
	if !s.marked {
		s.closed, _, err = checkpoint.ReadCleanShutdown(fsys, path.Dir(dir))
		if err != nil {
			return nil, err
		}
	}
	var bases []int64
	for _, e := range entries {
		switch offset, suffix, _ := segment.ParseFileName(e.Name()); {
		case suffix == segment.LogSuffix:
			bases = append(bases, offset)
		case suffix == segment.SnapshotSuffix && s.closed:
			s.committed = offset // a clean stop names a producer snapshot after the log end offset
		default:
			if err := s.checkFile(e.Name()); err != nil {
				return nil, err
			}
		}
	}
	return s, s.checkSegments(bases)
}

func (s *survey) found(format string, args ...any) {
	if s.damage == nil {
		s.damage = fmt.Errorf(format, args...)
	}
}

func (s *survey) segmentPath(base int64) string {
	return s.dir + "/" + segment.FileName(base, segment.LogSuffix)
}

// checkFile parses a file that is not a segment. Snapshots must come in ascending order.
func (s *survey) checkFile(name string) (err error) {
	switch id, isSnapshot := parseSnapshotName(name); {
	case isSnapshot:
		if _, err = readSnapshot(s.fs, s.dir+"/"+name, func(logrecord.ClusterRecord) error { return nil }); err == nil {
			s.snapshot, s.bootstrap = id, s.bootstrap || id.EndOffset == 0
		}
	case name == quorumStateFile:
		_, err = readQuorumState(s.fs, s.dir, nil)
	case name == checkpoint.PartitionMetadataFile:
		err = checkTopicID(s.fs, s.dir)
	}
	if err == nil || errors.As(err, new(*fs.PathError)) {
		return err
	}
	s.found("%w", err)
	s.unusable = append(s.unusable, s.dir+"/"+name)
	return nil
}

func (s *survey) checkSegments(bases []int64) error {
	s.next, s.intactEnd, s.epoch = s.snapshot.EndOffset, s.snapshot.EndOffset, s.snapshot.Epoch
	previous := ""
	for i, base := range bases {
		switch {
		case i == 0 && base > s.next:
			s.found("offsets %d to %d are missing: no snapshot or segment, such as %s, precedes %s", s.next, base-1, s.segmentPath(s.next), s.segmentPath(base))
		case i > 0 && base > s.next && s.marked && s.next >= s.committed:
			return nil // a power failure during a roll
		case i > 0 && base != s.next:
			s.missing(previous, base)
		}
		s.next, previous = base, s.segmentPath(base)
		if err := s.checkSegment(previous, i == len(bases)-1); err != nil || s.torn {
			return err
		}
	}
	if max(s.next, s.snapshot.EndOffset) < s.committed {
		s.missing(previous, s.committed)
	}
	return nil
}

// missing reports that the log breaks off after the segment previous, and should reach end.
func (s *survey) missing(previous string, end int64) {
	if previous == "" {
		s.found("offsets %d to %d are missing: there is no segment, such as %s", s.next, end-1, s.segmentPath(s.next))
		return
	}
	s.found("%s ends at offset %d instead of %d: it is truncated or outdated, or %s is missing", previous, s.next, end, path.Base(s.segmentPath(s.next)))
}

// checkSegment scans a segment, and resumes after each damaged range.
func (s *survey) checkSegment(name string, last bool) error {
	f, err := s.fs.Open(name)
	if err != nil {
		return err
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil {
		return err
	}
	var scanner batchscan.Scanner
	for position := int64(0); position >= 0; {
		position, err = segment.ScanValid(f, position, size, s.next, func(b record.Batch, at segment.Location) error {
			s.checkBatch(name, b, at)
			return nil
		})
		if err != nil || position == size {
			return err
		}
		tail, err := scanner.Tail(f, position, size, min(s.next, s.intactEnd))
		if err != nil {
			return err
		}
		if s.damage == nil && !s.closed && s.next >= s.committed && (s.marked || last && tail.NextHeader < 0) {
			s.torn = tail.Torn
			if s.torn {
				return nil
			}
		}
		s.found("%s: the batch at offset %d (byte %d) is corrupt or truncated", name, s.next, position)
		if position = tail.NextHeader; position >= 0 {
			s.next = min(s.next, s.intactEnd)
		}
	}
	return nil
}

// checkBatch checks the two header fields that the checksum does not cover. The metadata log has
// no gaps, and each leader begins its epoch with a control batch.
func (s *survey) checkBatch(name string, b record.Batch, at segment.Location) {
	epoch := b.LeaderEpoch()
	follows := func(e record.LeaderEpoch) bool {
		return epoch > 0 && (epoch == e || epoch > e && (b.IsControl() || e == 0))
	}
	if at.BaseOffset != s.next || !follows(s.lastEpoch) {
		s.found("%s: the batch at byte %d has offset %d and epoch %d, but follows offset %d of epoch %d", name, at.Position, at.BaseOffset, epoch, s.next-1, s.lastEpoch)
	}
	if epoch > s.lastEpoch && s.damage == nil {
		s.epochs = append(s.epochs, EpochStart{epoch, at.BaseOffset, b.CRC()})
	}
	s.next, s.lastEpoch = at.NextOffset, epoch
	if at.BaseOffset != s.intactEnd {
		return
	}
	if !follows(s.epoch) {
		// Either this batch or the control batch before it has the wrong epoch. Keep neither.
		if n := len(s.intact) - 1; n >= 0 && s.intact[n].control {
			s.intactEnd, s.intact = s.intact[n].baseOffset, s.intact[:n]
			s.forgetEpochsFrom(s.intactEnd)
		}
		return
	}
	s.intactEnd, s.epoch = at.NextOffset, epoch
	if n := len(s.intact) - 1; n >= 0 && s.intact[n].path == name && s.intact[n].to == at.Position && !s.intact[n].control && !b.IsControl() {
		s.intact[n].to += at.Bytes
		return
	}
	s.intact = append(s.intact, extent{name, at.Position, at.Position + at.Bytes, at.BaseOffset, b.IsControl()})
}

// forgetEpochsFrom keeps a wrong epoch out of the History, which would contradict that of every intact copy.
func (s *survey) forgetEpochsFrom(offset int64) {
	s.epochs = slices.DeleteFunc(s.epochs, func(e EpochStart) bool { return e.Offset >= offset })
	s.epoch = s.snapshot.Epoch
	if n := len(s.epochs); n > 0 {
		s.epoch = max(s.epoch, s.epochs[n-1].Epoch)
	}
}
