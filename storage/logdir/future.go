package logdir

import (
	"fmt"
	"os"
	"slices"

	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
)

// A partition moves here through a future directory, which is filled from the current log and then
// renamed (KIP-113). Each step is durable on return, so that a restart can resume; moves are rare
// enough to afford that.

// future is the directory of a future log.
type future struct {
	name    string
	topicID uuid.UUID // zero if unknown
}

// FitsFuture reports whether the future directory's name is within the length limit (KAFKA-4893).
func FitsFuture(tp TopicPartition) bool {
	name, err := markedName(tp, Future, zeros{})
	return err == nil && len(name) <= maxNameBytes
}

// zeros stands for random bytes where only the length of the name counts.
type zeros struct{}

func (zeros) Read(b []byte) (int, error) {
	clear(b)
	return len(b), nil
}

// Future returns the partition's future directory, if any.
func (d *Dir) Future(tp TopicPartition) (Partition, bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	f, ok := d.mu.future[tp]
	return Partition{tp, Future, d.file(f.name), f.topicID}, ok
}

// CreateFuture creates a future directory and returns its path. d must hold neither a current nor a
// future log of the partition.
func (d *Dir) CreateFuture(tp TopicPartition, topicID uuid.UUID) (string, error) {
	if !validTopic(tp.Topic) || tp.Partition < 0 || topicID.IsZero() || !FitsFuture(tp) {
		return "", fmt.Errorf("create future log of %q partition %d, topic id %s: invalid partition or name too long", tp.Topic, tp.Partition, topicID)
	}
	d.mu.Lock()
	_, current := d.mu.current[tp]
	_, copying := d.mu.future[tp]
	d.mu.Unlock()
	if current || copying {
		return "", fmt.Errorf("create future log of %s: log directory %s already has the partition", tp, d.path)
	}
	name, err := markedName(tp, Future, d.o.Random)
	if err != nil {
		return "", err
	}
	if err := d.claimName(tp, topicID); err != nil {
		return "", err
	}
	dir := d.file(name)
	err = d.attempt(func() error {
		err := d.fs.MkdirAll(dir, 0o755)
		if err == nil {
			err = checkpoint.CreatePartitionMetadata(d.fs, dir, topicID)
		}
		if err == nil {
			err = checkpoint.SyncPartition(d.fs, dir)
		}
		if err == nil {
			err = d.fs.SyncDir(d.path)
		}
		if err != nil { // clean up, or the next start could find two future logs
			if left := d.fs.RemoveAll(dir); left != nil {
				d.Fail(left)
			}
		}
		return err
	})
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		d.releaseNameLocked(tp)
		return "", err
	}
	d.mu.future[tp] = future{name, topicID}
	return dir, nil
}

// PromoteFuture renames a future directory to the partition's name and returns its path. Its log
// must be closed.
func (d *Dir) PromoteFuture(tp TopicPartition) (string, error) {
	d.mu.Lock()
	f, ok := d.mu.future[tp]
	d.mu.Unlock()
	if !ok {
		return "", fmt.Errorf("log directory %s has no future log of %s: %w", d.path, tp, os.ErrNotExist)
	}
	dir := d.PartitionPath(tp)
	// An unclean shutdown may have left unsynced directory entries.
	if err := d.do(func() error { return d.fs.SyncDir(d.file(f.name)) }); err != nil {
		return "", err
	}
	if err := d.attempt(func() error { return d.fs.Rename(d.file(f.name), dir) }); err != nil {
		return "", err
	}
	if err := d.do(func() error { return d.fs.SyncDir(d.path) }); err != nil {
		return "", err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.mu.future, tp)
	d.mu.current[tp] = f.topicID
	return dir, nil
}

// DeleteFuture is DeletePartition for a future directory. A missing one is not an error.
func (d *Dir) DeleteFuture(tp TopicPartition, nowMs int64) error {
	return d.retireFuture(tp, Deleted, nowMs)
}

// MarkFutureStray is MarkStray for a future directory. A missing one is not an error.
func (d *Dir) MarkFutureStray(tp TopicPartition) error { return d.retireFuture(tp, Stray, 0) }

func (d *Dir) retireFuture(tp TopicPartition, kind Kind, nowMs int64) error {
	d.mu.Lock()
	f, ok := d.mu.future[tp]
	d.mu.Unlock()
	if !ok {
		return d.usable()
	}
	if _, err := d.depart(departure{TopicPartition: tp, from: f.name, kind: kind, sinceMs: nowMs}); err != nil {
		return err
	}
	d.mu.Lock()
	delete(d.mu.future, tp)
	d.releaseNameLocked(tp)
	d.mu.Unlock()
	return d.do(func() error { return d.fs.SyncDir(d.path) })
}

// RetirePartition is a durable DeletePartition for a moved partition, whose stale log must not
// reappear after a crash. If its rename has to wait, the metadata tells the two copies apart.
func (d *Dir) RetirePartition(tp TopicPartition, nowMs int64) error {
	if err := d.DeletePartition(tp, nowMs); err != nil {
		return err
	}
	return d.do(func() error { return d.fs.SyncDir(d.path) })
}

// IsOrphan reports whether p is a future log without a current one in any of the directories. It may then
// be the last copy, because the disk that it was leaving has failed.
func (ds Dirs) IsOrphan(p Partition) bool {
	return p.Kind == Future && !slices.ContainsFunc(ds, func(d *Dir) bool {
		d.mu.Lock()
		defer d.mu.Unlock()
		id, current := d.mu.current[p.TopicPartition]
		return current && id == p.TopicID
	})
}
