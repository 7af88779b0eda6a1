package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"math"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
)

// Partition is the directory of one partition.
type Partition struct {
	TopicPartition
	Kind Kind // Current or Future
	Path string
	// TopicID is zero if unknown, as after a power failure before the partition's first flush. None
	// of its records were then reported durable.
	TopicID uuid.UUID
}

// InconsistentTopicID means that a partition's directory exists and belongs to another topic of the
// same name.
type InconsistentTopicID struct {
	TopicPartition
	Stored, Wanted uuid.UUID
}

func (e *InconsistentTopicID) Error() string {
	return fmt.Sprintf("the directory of %s belongs to the topic id %s, not %s", e.TopicPartition, e.Stored, e.Wanted)
}

// scan lists the directory.
func (d *Dir) scan() error {
	d.mu.current, d.mu.future, d.mu.created = map[TopicPartition]uuid.UUID{}, map[TopicPartition]future{}, map[TopicPartition]string{}
	d.mu.owners = map[TopicPartition]TopicPartition{}
	d.mu.departed = map[TopicPartition]bool{}
	if err := d.probeCase(); err != nil {
		return err
	}
	entries, err := d.fs.ReadDir(d.path)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if !e.IsDir() {
			continue
		}
		name := e.Name()
		tp, kind, err := ParseDirName(name)
		switch {
		case err != nil, tp.Topic == MetadataTopic, kind == Stray: // not managed here
		case kind == Deleted:
			d.mu.deleted = append(d.mu.deleted, deletion{name, math.MinInt64})
		case kind == Future:
			if other, ok := d.mu.future[tp]; ok {
				return fmt.Errorf("%s has two future logs, %s and %s: remove one", tp, other.name, name)
			}
			id, err := d.topicID(name)
			if err != nil {
				return err
			}
			d.mu.future[tp] = future{name, id}
			d.ownNameLocked(tp)
		default:
			id, err := d.topicID(name)
			if err != nil {
				return err
			}
			if id.IsZero() {
				if _, err := checkpoint.ReadMetaProperties(d.fs, d.file(name)); err == nil {
					continue // a nested log directory named like a partition
				}
			}
			d.mu.current[tp] = id
			d.ownNameLocked(tp)
		}
	}
	return nil
}

// topicID reads a partition directory's topic id, or returns zero if it has none.
func (d *Dir) topicID(name string) (uuid.UUID, error) {
	id, err := checkpoint.ReadPartitionMetadata(d.fs, d.file(name))
	if corrupt := (*checkpoint.Corrupt)(nil); errors.As(err, &corrupt) {
		d.mu.warnings = append(d.mu.warnings, fmt.Errorf("the partition's topic is unknown: %w", err))
		return uuid.UUID{}, nil
	}
	if errors.Is(err, fs.ErrNotExist) {
		return uuid.UUID{}, nil
	}
	return id, err
}

// Partitions lists the partitions in the directory, current before future, in order. The
// controller's log is not among them.
func (d *Dir) Partitions() []Partition {
	d.mu.Lock()
	defer d.mu.Unlock()
	partitions := make([]Partition, 0, len(d.mu.current)+len(d.mu.future))
	for _, tp := range sortedPartitions(d.mu.current) {
		partitions = append(partitions, Partition{tp, Current, d.PartitionPath(tp), d.mu.current[tp]})
	}
	for _, tp := range sortedPartitions(d.mu.future) {
		f := d.mu.future[tp]
		partitions = append(partitions, Partition{tp, Future, d.file(f.name), f.topicID})
	}
	return partitions
}

// Count is the number of partitions, current and future.
func (d *Dir) Count() int {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.mu.current) + len(d.mu.future)
}

// PartitionPath is where the current log of a partition is, whether or not it exists.
func (d *Dir) PartitionPath(tp TopicPartition) string { return d.file(DirName(tp)) }

// CreatePartition creates a partition directory and returns its path. An existing one is kept if
// its topic id matches; otherwise the error is *InconsistentTopicID. The error is *UnusableName if
// the file system cannot give the partition a directory of its own. A new directory survives power
// loss only after SyncCreated, or through the journal.
func (d *Dir) CreatePartition(tp TopicPartition, topicID uuid.UUID) (string, error) {
	if !validTopic(tp.Topic) || tp.Partition < 0 {
		return "", fmt.Errorf("create %q partition %d: invalid topic or partition", tp.Topic, tp.Partition)
	}
	if topicID.IsZero() {
		return "", fmt.Errorf("create %s: no topic id", tp)
	}
	d.mu.Lock()
	stored, exists := d.mu.current[tp]
	d.mu.Unlock()
	dir := d.PartitionPath(tp)
	switch {
	case exists && stored == topicID:
		return dir, d.usable()
	case exists && !stored.IsZero():
		return "", &InconsistentTopicID{TopicPartition: tp, Stored: stored, Wanted: topicID}
	case !exists:
		if err := d.claimName(tp, topicID); err != nil {
			return "", err
		}
	}
	err := d.attempt(func() error {
		if err := d.syncDeparture(tp); err != nil {
			return err
		}
		if err := d.fs.MkdirAll(dir, 0o755); err != nil {
			return err
		}
		return checkpoint.CreatePartitionMetadata(d.fs, dir, topicID)
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.releaseNameLocked(tp)
		return "", err
	}
	d.mu.current[tp] = topicID
	d.mu.created[tp] = ""
	return dir, nil
}
