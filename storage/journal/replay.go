package journal

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path"
	"slices"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Found is what Replay has found in a log directory.
type Found struct {
	// Synced means that the last run has synced each record before it acknowledged it, except in the
	// topics of Unsynced, and that all of those records are now in their segments.
	Synced   bool
	Unsynced []uuid.UUID
	// BrokerEpoch is that of the last run if it is Synced, and has recorded one.
	BrokerEpoch *int64
	Bytes       int64 // written to segments
	// Damaged means that frames were missing, so acknowledged records may be lost.
	Damaged bool
	// KeptIn is the new path of a journal that was not replayed, because another program may have run since.
	KeptIn string
}

// Replay writes the journal's entries to their segments, syncs those, and empties the journal. The
// caller has locked the directory, and has opened no log. Each log then finds what a sync of its own
// files would have left. If inOrder is set, Replay starts no goroutine.
func Replay(fsys vfs.FS, dir string, inOrder bool) (found Found, err error) {
	entries, present, stale, err := inspect(fsys, dir)
	if err != nil || !present {
		return Found{}, err
	}
	// A restore from a backup can leave a clean shutdown marker beside a journal. The logs then need
	// their recovery, and may be of another run than the journal.
	_, err = fsys.Stat(path.Join(dir, checkpoint.CleanShutdownFile))
	restored := !stale && err == nil
	if restored {
		err = checkpoint.RemoveCleanShutdown(fsys, dir)
	} else if stale && slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return isJournalFile(dir, e.Name()) }) {
		found.KeptIn, err = setAside(fsys, dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return Found{}, err
	}
	if !stale {
		w := &rewriter{fs: fsys, dir: dir, partitions: map[string]*partitionDir{}}
		if opener, ok := fsys.(vfs.VolumeOpener); ok { // before the writes, so that it sees their errors
			w.volume = opener.OpenVolume(dir)
		}
		if w.volume != nil {
			defer w.volume.Close()
		}
		found.Damaged, err = scan(fsys, dir, w.write)
		if err := errors.Join(err, w.closeFiles()); err != nil {
			return Found{}, err
		}
		if err := w.sync(inOrder); err != nil {
			return Found{}, err
		}
		found.Bytes = w.bytes
	}
	if stale || restored || found.Damaged { // without the folder, the next start also knows of a possible loss
		if err := Remove(fsys, dir); err != nil {
			return Found{}, err
		}
		return found, fsys.SyncDir(dir)
	}
	found.Synced, found.Unsynced = true, marksIn(entries)
	if _, err = fsys.Stat(path.Join(dir, Guard)); err == nil {
		found.BrokerEpoch, err = takeEpoch(fsys, dir, entries)
	} else if errors.Is(err, fs.ErrNotExist) {
		err = restoreGuard(fsys, dir, entries)
	}
	if err != nil {
		return Found{}, err
	}
	for i := range 2 {
		if err := fsys.Remove(fileName(dir, i)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return Found{}, err
		}
	}
	// The logs are about to change without a Release, so no frame may return after a power failure.
	return found, fsys.SyncDir(path.Join(dir, Folder))
}

func isJournalFile(dir, name string) bool {
	return name == path.Base(fileName(dir, 0)) || name == path.Base(fileName(dir, 1))
}

// inspect lists the folder, and reports whether there is any trace of a journal and whether it is stale.
func inspect(fsys vfs.FS, dir string) (entries []fs.DirEntry, present, stale bool, err error) {
	has := func(name string) bool {
		_, statErr := fsys.Stat(path.Join(dir, name))
		if !errors.Is(statErr, fs.ErrNotExist) {
			err = errors.Join(err, statErr)
		}
		return statErr == nil
	}
	folder, witness, guard := has(Folder), has(Witness), has(Guard)
	if err == nil && folder {
		entries, err = fsys.ReadDir(path.Join(dir, Folder))
	}
	return entries, folder || witness || guard, !folder || !witness, err
}

// Needed reports whether the segments lack bytes that Replay would write, as after a power failure.
// It changes nothing, and the directory must not be in use.
func Needed(fsys vfs.FS, dir string) (bool, error) {
	if _, present, stale, err := inspect(fsys, dir); err != nil || !present || stale {
		return false, err
	}
	errLacks := errors.New("a segment lacks an entry")
	_, err := scan(fsys, dir, func(e entry) error {
		f, err := fsys.Open(segmentName(dir, e))
		if err != nil {
			return err
		}
		has := e.isIn(f)
		if err := f.Close(); err != nil || has {
			return err
		}
		return errLacks
	})
	if errors.Is(err, errLacks) || errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// isIn reports whether a segment's file has the entry's bytes.
func (e entry) isIn(f vfs.File) bool {
	stored := make([]byte, len(e.bytes))
	return vfs.ReadFull(f, stored, e.position) == nil && bytes.Equal(stored, e.bytes)
}

func segmentName(dir string, e entry) string {
	return path.Join(dir, e.partition, segment.FileName(e.baseOffset, segment.LogSuffix))
}

// A rewriter writes entries to their segments.
type rewriter struct {
	fs         vfs.FS
	dir        string
	volume     vfs.Volume // may be nil
	partitions map[string]*partitionDir
	written    []*partitionDir // in the order of their first entries
	open       []*segmentFile
	bytes      int64
}

type partitionDir struct {
	path     string
	topicID  uuid.UUID // zero if the directory is missing
	segments []*segmentFile
}

type segmentFile struct {
	name       string
	baseOffset int64
	size       int64
	file       vfs.File // nil while it is closed
}

// write writes an entry, unless that would leave a hole. All bytes before an acknowledged entry are
// durable, or in earlier entries. So a hole means that the entry was never acknowledged, or that
// a file was lost, which the audit of the log must see.
func (w *rewriter) write(e entry) error {
	p, err := w.partition(e)
	if err != nil || p.topicID != e.topicID {
		return err
	}
	s, err := w.segment(p, e)
	if err != nil || s == nil || e.position > s.size {
		return err
	}
	// A copy-on-write file system needs space even to overwrite, and a full one must still start.
	if _, err := s.file.WriteAt(e.bytes, e.position); err != nil && (!vfs.OutOfSpace(err) || !e.isIn(s.file)) {
		return err
	}
	s.size = max(s.size, e.position+int64(len(e.bytes)))
	w.bytes += int64(len(e.bytes))
	return nil
}

// partition finds an entry's directory, and completes it if the crash has come before its sync.
func (w *rewriter) partition(e entry) (*partitionDir, error) {
	if p := w.partitions[e.partition]; p != nil && (!p.topicID.IsZero() || !e.beginsLog) {
		return p, nil
	}
	p := &partitionDir{path: path.Join(w.dir, e.partition)}
	w.partitions[e.partition] = p
	_, err := w.fs.Stat(p.path)
	if errors.Is(err, fs.ErrNotExist) {
		if !e.beginsLog {
			return p, nil
		}
		err = w.fs.MkdirAll(p.path, 0o755)
	}
	if err != nil {
		return nil, err
	}
	p.topicID, err = checkpoint.ReadPartitionMetadata(w.fs, p.path)
	if errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*checkpoint.Corrupt)) {
		p.topicID, err = e.topicID, checkpoint.CreatePartitionMetadata(w.fs, p.path, e.topicID)
	}
	w.written = append(w.written, p)
	return p, err
}

// segment opens an entry's file. It returns nil if that is missing and the entry does not begin the log.
// A later segment is missing only from files that were lost or restored from a backup. Creating it would
// hide that they end early: in a compacted log, the gap before it would pass for the cleaner's work.
func (w *rewriter) segment(p *partitionDir, e entry) (*segmentFile, error) {
	var s *segmentFile
	if n := len(p.segments); n > 0 && p.segments[n-1].baseOffset == e.baseOffset {
		s = p.segments[n-1]
	} else {
		s = &segmentFile{name: segmentName(w.dir, e), baseOffset: e.baseOffset}
	}
	if s.file != nil {
		return s, nil
	}
	if len(w.open) >= vfs.FilesOfLogs() {
		if err := w.closeFiles(); err != nil {
			return nil, err
		}
	}
	f, err := w.fs.OpenFile(s.name, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) && e.beginsLog {
		f, err = w.fs.OpenFile(s.name, os.O_RDWR|os.O_CREATE, 0o644)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	s.file = f
	w.open = append(w.open, s)
	if !slices.Contains(p.segments, s) {
		p.segments = append(p.segments, s)
	}
	s.size, err = f.Size()
	return s, err
}

func (w *rewriter) closeFiles() (err error) {
	for _, s := range w.open {
		err = errors.Join(err, s.file.Close())
		s.file = nil
	}
	w.open = nil
	return err
}

// sync makes all that was written durable. After a kill, the names may be only in the page cache too.
func (w *rewriter) sync(inOrder bool) error {
	// The error of a volume may belong to another program's file, so the files then decide.
	together := w.volume != nil && len(w.written) >= MinVolumeSync && w.volume.Sync() == nil
	err := each(len(w.written), inOrder, func(i int) error {
		p := w.written[i]
		if together && w.volume.Holds(p.path) {
			return nil
		}
		for _, s := range p.segments {
			if err := vfs.SyncFile(w.fs, s.name); err != nil {
				return err
			}
		}
		return checkpoint.SyncPartition(w.fs, p.path)
	})
	if err != nil {
		return err
	}
	return w.fs.SyncDir(w.dir)
}
