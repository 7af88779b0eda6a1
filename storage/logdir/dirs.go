package logdir

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/segment"
	"sluice/storage/vfs"
)

// Dirs are the log directories of one broker, in the order of its configuration.
type Dirs []*Dir

// OpenAll opens a broker's log directories. One with an I/O error is returned offline, provided
// that another works.
//
// Problems that need an operator are errors: a directory that is locked, listed twice, has a
// duplicate id, or belongs to another cluster or node. So is an unformatted one, whose volume may
// be unmounted, unless Create is set; it then takes the others' cluster and node ids.
func OpenAll(fsys vfs.FS, paths []string, o Options) (Dirs, error) {
	if len(paths) == 0 {
		return nil, errors.New("no log directory is configured")
	}
	seen := map[string]bool{}
	for _, p := range paths {
		if seen[path.Clean(p)] {
			return nil, fmt.Errorf("log directory %s is configured twice", p)
		}
		seen[path.Clean(p)] = true
	}
	if first, ok := firstFormatted(fsys, paths); ok {
		o.othersFormatted = true
		o.ClusterID = cmp.Or(o.ClusterID, first.ClusterID)
		if o.NodeID < 0 {
			o.NodeID = first.NodeID
		}
	}
	var dirs Dirs
	for _, p := range paths {
		d, err := Open(fsys, p, o)
		if broken := (*ioFault)(nil); errors.As(err, &broken) {
			d, err = &Dir{fs: fsys, path: path.Clean(p), o: o}, nil
			d.Fail(broken.err)
		}
		if err != nil {
			return nil, errors.Join(err, dirs.Close())
		}
		dirs = append(dirs, d)
	}
	dirs.dropUnfinishedCopies()
	if err := dirs.check(); err != nil {
		return nil, errors.Join(err, dirs.Close())
	}
	return dirs, nil
}

// firstFormatted returns the first meta.properties that can be read.
func firstFormatted(fsys vfs.FS, paths []string) (checkpoint.MetaProperties, bool) {
	for _, p := range paths {
		m, err := checkpoint.ReadMetaProperties(fsys, path.Clean(p))
		if err == nil && m.ClusterID != "" && m.NodeID >= 0 {
			return m, true
		}
	}
	return checkpoint.MetaProperties{}, false // Open reports the errors
}

// dropUnfinishedCopies deletes a partition's second directory if it has neither a topic id nor data. A power
// failure leaves one during a creation, and a start without its disk then creates the partition elsewhere.
// check would refuse to start with both.
func (dirs Dirs) dropUnfinishedCopies() {
	copies := map[TopicPartition]int{}
	for _, d := range dirs.Live() {
		for _, p := range d.Partitions() {
			if p.Kind == Current {
				copies[p.TopicPartition]++
			}
		}
	}
	for _, d := range dirs.Live() {
		for _, p := range d.Partitions() {
			if p.Kind == Current && p.TopicID.IsZero() && copies[p.TopicPartition] > 1 && !d.mayHaveData(p) {
				_ = d.DeletePartition(p.TopicPartition, 0) // after a failure, the directory is offline or check refuses
				copies[p.TopicPartition]--
			}
		}
	}
}

func (d *Dir) mayHaveData(p Partition) bool {
	entries, err := d.fs.ReadDir(p.Path)
	return err != nil || slices.ContainsFunc(entries, func(e fs.DirEntry) bool {
		info, err := e.Info()
		return err != nil || strings.HasSuffix(e.Name(), segment.LogSuffix) && info.Size() > 0
	})
}

// check validates the directories against each other.
func (dirs Dirs) check() error {
	if len(dirs.Live()) == 0 {
		reasons := make([]error, len(dirs))
		for i, d := range dirs {
			reasons[i] = d.Failure()
		}
		return fmt.Errorf("all log directories are offline: %w", errors.Join(reasons...))
	}
	type place struct {
		dir     *Dir
		topicID uuid.UUID
	}
	ids, partitions := map[uuid.UUID]*Dir{}, map[TopicPartition]place{}
	for _, d := range dirs.Live() {
		if other, ok := ids[d.ID()]; ok {
			return fmt.Errorf("log directories %s and %s have the same directory id %s: one is a copy of the other", other.path, d.path, d.ID())
		}
		ids[d.ID()] = d
		for _, p := range d.Partitions() {
			if p.Kind != Current {
				continue
			}
			// The metadata resolves duplicates that have topic ids. They come from a crash at the
			// end of a move, or from a directory that was offline while the topic was recreated.
			if other, ok := partitions[p.TopicPartition]; ok && (p.TopicID.IsZero() || other.topicID.IsZero()) {
				return fmt.Errorf("%s is in %s and in %s: remove the copy in the directory that failed last", p.TopicPartition, other.dir.path, d.path)
			}
			partitions[p.TopicPartition] = place{d, p.TopicID}
		}
	}
	return nil
}

// Live returns the online directories.
func (dirs Dirs) Live() Dirs {
	return slices.DeleteFunc(slices.Clone(dirs), func(d *Dir) bool { return d.Failure() != nil })
}

// Close closes all directories.
func (dirs Dirs) Close() error {
	var errs []error
	for _, d := range dirs {
		if err := d.Close(); err != nil && !errors.Is(err, fs.ErrClosed) {
			errs = append(errs, err)
		}
	}
	return errors.Join(errs...)
}
