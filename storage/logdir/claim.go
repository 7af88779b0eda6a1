package logdir

import (
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
)

// A partition's directory is named after its topic, but a file system may not keep every two topic
// names apart. This file makes sure that no partition writes to the directory of another.

// UnusableName means that a partition cannot have a directory of its own on this file system.
type UnusableName struct {
	TopicPartition
	Reason string
}

func (e *UnusableName) Error() string {
	return fmt.Sprintf("cannot store %s: %s", e.TopicPartition, e.Reason)
}

// FoldsCase reports whether names that differ only in case are the same name in the directory, as on
// macOS and Windows by default.
func (d *Dir) FoldsCase() bool { return d.foldsCase }

// probeCase looks for meta.properties in upper case, which takes no write.
func (d *Dir) probeCase() error {
	_, err := d.fs.Stat(d.file(strings.ToUpper(checkpoint.MetaPropertiesFile)))
	d.foldsCase = err == nil
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

func folded(tp TopicPartition) TopicPartition {
	return TopicPartition{Topic: strings.ToLower(tp.Topic), Partition: tp.Partition}
}

// claimName reserves the name of a partition that has no directory yet. The caller creates the
// directory or calls releaseNameLocked.
func (d *Dir) claimName(tp TopicPartition, topicID uuid.UUID) error {
	if !filepath.IsLocal(DirName(tp)) { // such as aux.events-0, before Windows 11
		return &UnusableName{tp, "the system reserves the name for a device"}
	}
	// The claim precedes the look at the disk, because two partitions may be created concurrently.
	d.mu.Lock()
	owner, taken := d.mu.owners[folded(tp)]
	if !taken {
		d.ownNameLocked(tp)
	}
	d.mu.Unlock()
	if taken && owner != tp {
		return &UnusableName{tp, fmt.Sprintf("%s ignores case and already holds %s; delete one of the two topics", d.path, owner)}
	}
	err := d.vacate(func(other TopicPartition) bool { return other == tp || d.foldsCase && folded(other) == folded(tp) })
	if err == nil {
		err = d.checkAdoptable(tp, topicID)
	}
	if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.releaseNameLocked(tp)
	}
	return err
}

// checkAdoptable checks a directory that has the partition's name although Open did not list it. It
// must be the partition's own, as behind a symbolic link, or what a failed creation has left.
func (d *Dir) checkAdoptable(tp TopicPartition, topicID uuid.UUID) error {
	dir := d.PartitionPath(tp)
	var entries []fs.DirEntry
	var stored uuid.UUID
	err := d.attempt(func() (err error) {
		_, err = d.fs.Stat(dir)
		if err == nil {
			entries, err = d.fs.ReadDir(dir)
		}
		if err == nil {
			stored, err = checkpoint.ReadPartitionMetadata(d.fs, dir)
		}
		if errors.Is(err, fs.ErrNotExist) || errors.As(err, new(*checkpoint.Corrupt)) {
			return nil
		}
		return err
	})
	hasData := slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return e.Name() != checkpoint.PartitionMetadataFile })
	if err != nil || stored == topicID || !hasData {
		return err
	}
	return &UnusableName{tp, fmt.Sprintf("%s exists and does not belong to the topic id %s", dir, topicID)}
}

func (d *Dir) ownNameLocked(tp TopicPartition) {
	if d.foldsCase {
		d.mu.owners[folded(tp)] = tp
	}
}

// releaseNameLocked ends the partition's claim unless it still has a directory.
func (d *Dir) releaseNameLocked(tp TopicPartition) {
	_, current := d.mu.current[tp]
	_, copying := d.mu.future[tp]
	if !current && !copying && d.mu.owners[folded(tp)] == tp {
		delete(d.mu.owners, folded(tp))
	}
}
