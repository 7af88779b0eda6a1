package journal

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"sluice/protocol/uuid"
	"sluice/storage/vfs"
)

// Folder is in a log directory from a broker's start to its clean stop. It has the journal's files,
// the broker epoch, and a mark for each topic that does not sync. Kafka refuses a log directory that
// has a folder of such a name, so it cannot open one that needs a replay.
const Folder = "sluice-journal"

// Witness is a directory beside Folder. A release before 0.10 ignores the folder, and a replay would
// undo what it has done since. But it takes the witness for the future log of an unknown partition,
// and durably renames that before it opens any log.
const Witness = witnessPartition + ".witness-future"

// Guard is a second future log of that partition, with which such a release refuses the directory. It
// would otherwise serve logs that lack the journal's records.
const Guard = witnessPartition + ".guard-future"

const (
	witnessPartition = "sluice-journal-2147483647"
	markPrefix       = "unsynced-"
	epochPrefix      = "broker-epoch-"
)

// Begin creates the folder, whose presence tells the next start that this run has synced. The first
// frame calls it too, so a failure for lack of space needs no retry.
func (s *Syncer) Begin() error {
	s.folding.Lock()
	defer s.folding.Unlock()
	if s.folded {
		return nil
	}
	if err := s.o.FS.MkdirAll(path.Join(s.o.Dir, Folder), 0o755); err != nil {
		return err
	}
	// The witness makes the folder count, so the marks come first.
	if err := s.writeEpoch(); err != nil {
		return err
	}
	if err := s.writeMarks(slices.SortedFunc(maps.Keys(s.unsynced), uuid.UUID.Compare)); err != nil {
		return err
	}
	for _, name := range []string{Guard, Witness} {
		if err := createFutureLog(s.o.FS, path.Join(s.o.Dir, name)); err != nil {
			return err
		}
	}
	if err := s.o.FS.SyncDir(s.o.Dir); err != nil {
		return err
	}
	s.folded = true
	return nil
}

// createFutureLog creates Guard or Witness.
func createFutureLog(fsys vfs.FS, dir string) error {
	if err := fsys.MkdirAll(dir, 0o755); err != nil {
		return err
	}
	return touch(fsys, path.Join(dir, "keep")) // many copy tools leave out an empty directory
}

// restoreGuard adopts a journal whose last run was one of release 0.10. That release has renamed the guard,
// and has left the epoch of an earlier run, by which the disk would pass for an old copy.
func restoreGuard(fsys vfs.FS, dir string, entries []fs.DirEntry) error {
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), epochPrefix) {
			if err := fsys.Remove(path.Join(dir, Folder, e.Name())); err != nil {
				return err
			}
		}
	}
	if err := fsys.SyncDir(path.Join(dir, Folder)); err != nil {
		return err
	}
	err := createFutureLog(fsys, path.Join(dir, Guard))
	if vfs.OutOfSpace(err) { // a full disk must still start
		return nil
	}
	return errors.Join(err, fsys.SyncDir(dir))
}

// SetBrokerEpoch durably records which run the folder belongs to, or has Begin do so. After a crash,
// the controller can then tell this disk from a copy of an earlier run.
func (s *Syncer) SetBrokerEpoch(epoch int64) error {
	s.folding.Lock()
	defer s.folding.Unlock()
	s.epoch = &epoch
	if !s.folded {
		return nil
	}
	return s.writeEpoch()
}

// writeEpoch keeps the epoch in the name of an empty file, because a full disk still permits a rename.
func (s *Syncer) writeEpoch() (err error) {
	switch {
	case s.epoch == nil:
		return nil
	case s.storedEpoch == nil:
		err = touch(s.o.FS, epochName(s.o.Dir, *s.epoch))
	case *s.storedEpoch != *s.epoch:
		err = s.o.FS.Rename(epochName(s.o.Dir, *s.storedEpoch), epochName(s.o.Dir, *s.epoch))
	}
	if err != nil {
		return err
	}
	s.storedEpoch = s.epoch
	return s.o.FS.SyncDir(path.Join(s.o.Dir, Folder))
}

func epochName(dir string, epoch int64) string {
	return path.Join(dir, Folder, epochPrefix+strconv.FormatInt(epoch, 10))
}

// takeEpoch returns the broker epoch among the folder's entries, or nil. Of several, as after a backup
// was unpacked over the folder, it leaves only the oldest: the logs may be as old.
func takeEpoch(fsys vfs.FS, dir string, entries []fs.DirEntry) (*int64, error) {
	var epochs []int64
	for _, e := range entries {
		text, isEpoch := strings.CutPrefix(e.Name(), epochPrefix)
		if epoch, err := strconv.ParseInt(text, 10, 64); isEpoch && err == nil {
			epochs = append(epochs, epoch)
		}
	}
	if len(epochs) == 0 {
		return nil, nil
	}
	slices.Sort(epochs)
	for _, later := range epochs[1:] {
		if err := fsys.Remove(epochName(dir, later)); err != nil {
			return nil, err
		}
	}
	return &epochs[0], nil
}

// Mark durably records that topics acknowledge records before they are synced. After a crash, Replay
// returns them.
func (s *Syncer) Mark(topics []uuid.UUID) error {
	s.folding.Lock()
	defer s.folding.Unlock()
	added := slices.DeleteFunc(slices.Clone(topics), func(id uuid.UUID) bool { return s.unsynced[id] })
	if s.folded { // without the folder, every topic counts as marked
		if err := s.writeMarks(added); err != nil {
			return err
		}
	}
	for _, id := range added {
		s.unsynced[id] = true
	}
	return nil
}

// Unmark removes the mark of a topic that is synced or deleted. A mark that stays costs only a
// needless check after a crash, so the removal is neither checked nor synced.
func (s *Syncer) Unmark(topic uuid.UUID) {
	s.folding.Lock()
	defer s.folding.Unlock()
	if s.unsynced[topic] {
		delete(s.unsynced, topic)
		_ = s.o.FS.Remove(s.markName(topic))
	}
}

func (s *Syncer) markName(topic uuid.UUID) string {
	return path.Join(s.o.Dir, Folder, markPrefix+topic.String())
}

func (s *Syncer) writeMarks(topics []uuid.UUID) error {
	if len(topics) == 0 {
		return nil
	}
	for _, id := range topics {
		if err := touch(s.o.FS, s.markName(id)); err != nil {
			return err
		}
	}
	return s.o.FS.SyncDir(path.Join(s.o.Dir, Folder))
}

func touch(fsys vfs.FS, name string) error {
	f, err := fsys.OpenFile(name, os.O_WRONLY|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	return f.Close()
}

// marksIn returns the topics that the folder's entries mark.
func marksIn(entries []fs.DirEntry) (topics []uuid.UUID) {
	for _, e := range entries {
		if text, isMark := strings.CutPrefix(e.Name(), markPrefix); isMark {
			if id, err := uuid.Parse(text); err == nil {
				topics = append(topics, id)
			}
		}
	}
	return topics
}

// Remove removes a journal that has no frame to replay. The next sync of the log directory, as for
// the clean shutdown marker, makes that durable.
func Remove(fsys vfs.FS, dir string) error {
	witness := path.Join(dir, Witness)
	_, err := fsys.Stat(witness)
	if err == nil {
		err = fsys.RemoveAll(witness)
	}
	if err == nil { // or a crash could leave the witness, and a folder that has lost some marks
		err = fsys.SyncDir(dir)
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return errors.Join(fsys.RemoveAll(path.Join(dir, Guard)), fsys.RemoveAll(path.Join(dir, Folder)))
}

// setAside keeps a stale journal, which may have the only copy of some records. It gets the name of
// a partition's truncated records, so that it expires as those do.
func setAside(fsys vfs.FS, dir string) (keptIn string, err error) {
	keptIn = path.Join(dir, fmt.Sprintf("%s.truncated%d-stray", witnessPartition, time.Now().UnixMilli()))
	return keptIn, fsys.Rename(path.Join(dir, Folder), keptIn)
}
