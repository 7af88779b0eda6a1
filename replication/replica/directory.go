package replica

import (
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/protocol/uuid"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
)

// offsets is the content of a checkpoint file.
type offsets = map[logdir.TopicPartition]int64

// directory is one log directory as the set uses it.
type directory struct {
	dir     *logdir.Dir
	planned int // replicas in it, for choosing the emptiest; Apply's alone
	offline atomic.Pointer[partition.StorageOffline]
	// unopened are the logs that were there at the start and have not been opened since, with the topic's id; zero where the folder does not
	// say it. What the checkpoints say of them stays as it is.
	unopened struct {
		sync.Mutex
		logs map[logdir.TopicPartition]uuid.UUID
	}
	strays   map[logdir.TopicPartition]bool // marked as stray by the first Apply
	toldFull seldom
	// leftCopy says that a copy in it was left as it was when the directory of its log failed, and not flushed.
	leftCopy atomic.Bool

	// What the checkpoint files hold, so that an idle broker does not write them over and over; the background jobs' alone.
	written map[string]offsets
}

func newDirectory(dir *logdir.Dir) *directory {
	d := &directory{dir: dir, written: map[string]offsets{}, strays: map[logdir.TopicPartition]bool{}}
	d.unopened.logs = map[logdir.TopicPartition]uuid.UUID{}
	for _, p := range dir.Partitions() {
		if p.Kind == logdir.Current {
			d.unopened.logs[p.TopicPartition] = p.TopicID
		}
	}
	if err := dir.Failure(); err != nil {
		d.goOffline(err)
	}
	return d
}

// Path is the directory.
func (d *directory) Path() string { return d.dir.Path() }

// offlineError is nil while the directory works.
func (d *directory) offlineError() error {
	if err := d.offline.Load(); err != nil {
		return err
	}
	return nil
}

// goOffline reports whether the directory worked until now.
func (d *directory) goOffline(err error) bool {
	if !d.offline.CompareAndSwap(nil, &partition.StorageOffline{Dir: d.Path(), Err: err}) {
		return false
	}
	d.dir.Fail(err)
	return true
}

// cordoned reports whether a directory is closed for new replicas (KIP-1066).
func (s *Set) cordoned(d *directory) bool {
	image := s.image.Load()
	return image != nil && image.CordonsDirectories() && slices.Contains(s.options.Broker().CordonedDirs, d.Path())
}

// CordonedDirectories are the ids of the directories that are closed for new replicas; nil where that cannot be, or is not known yet.
func (s *Set) CordonedDirectories() []uuid.UUID {
	if image := s.image.Load(); image == nil || !image.CordonsDirectories() {
		return nil
	}
	ids := []uuid.UUID{}
	for _, d := range s.dirs {
		if s.cordoned(d) && !d.dir.ID().IsZero() {
			ids = append(ids, d.dir.ID())
		}
	}
	return ids
}

// holds reports whether the directory has a log of the partition that was there at the start and has not been opened since.
func (d *directory) holds(tp logdir.TopicPartition, id uuid.UUID) bool {
	d.unopened.Lock()
	defer d.unopened.Unlock()
	found, ok := d.unopened.logs[tp]
	return ok && (found == id || found.IsZero())
}

// add notes a log that has the partition's name since now, and has yet to be opened.
func (d *directory) add(tp logdir.TopicPartition, id uuid.UUID) {
	d.unopened.Lock()
	defer d.unopened.Unlock()
	d.unopened.logs[tp] = id
}

// forget takes a log out of those that have not been opened: it has been, or is not the partition's any more. It reports whether it was one.
func (d *directory) forget(tp logdir.TopicPartition) bool {
	d.unopened.Lock()
	defer d.unopened.Unlock()
	_, ok := d.unopened.logs[tp]
	delete(d.unopened.logs, tp)
	return ok
}

// hasUnopened reports whether any log that was there at the start has not been opened.
func (d *directory) hasUnopened() bool {
	d.unopened.Lock()
	defer d.unopened.Unlock()
	return len(d.unopened.logs) > 0
}

// ofUnopened is what a checkpoint says of the logs that have not been opened.
func (d *directory) ofUnopened(found offsets) offsets {
	d.unopened.Lock()
	defer d.unopened.Unlock()
	kept := offsets{}
	for tp := range d.unopened.logs {
		if at, ok := found[tp]; ok {
			kept[tp] = at
		}
	}
	return kept
}

// directoryOf is the directory that a fault is about; otherwise the one given.
func (s *Set) directoryOf(fault *partlog.Fault, otherwise *directory) *directory {
	for _, d := range s.dirs {
		if fault.Path == d.Path() || strings.HasPrefix(fault.Path, d.Path()+"/") {
			return d
		}
	}
	return otherwise
}

// checkpoints is what the directory's files said about one log when it was opened.
type checkpoints struct {
	logStartOffset, highWatermark int64
	recoveryPoint, cleanedTo      int64 // -1 if the file has no entry
	clean                         bool
}

// unknown is for a log that the files do not know.
var unknown = checkpoints{recoveryPoint: -1, cleanedTo: -1}

func (d *directory) found(tp logdir.TopicPartition) checkpoints {
	orNone := func(stored offsets) int64 {
		if at, ok := stored[tp]; ok {
			return at
		}
		return -1
	}
	return checkpoints{
		logStartOffset: d.dir.LogStartOffsets()[tp], recoveryPoint: orNone(d.dir.RecoveryPoints()), highWatermark: d.dir.HighWatermarks()[tp],
		cleanedTo: orNone(d.dir.CleanerOffsets()), clean: d.dir.CleanShutdown(),
	}
}

// checkpoint writes one offset of every log of the directory, if any of them differs from what was written last.
func (d *directory) checkpoint(name string, next offsets, write func(offsets) error) error {
	if before, ok := d.written[name]; ok && maps.Equal(before, next) {
		return nil
	}
	if err := write(next); err != nil {
		return err
	}
	d.written[name] = next
	return nil
}

// tellFull logs that a directory has no room left.
func (s *Set) tellFull(d *directory, err error) {
	if d.toldFull.due(s.options.NowMs()) {
		s.options.Log.Error("a log directory is full, or too many files are open: produce requests to it fail until there is room, what is there can be read",
			zap.String("dir", d.Path()), zap.Error(err))
	}
}
