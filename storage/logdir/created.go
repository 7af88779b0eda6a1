package logdir

// A sync for each new partition would slow down the creation of topics, so they are synced together,
// before a checkpoint depends on them.

import (
	"cmp"
	"errors"
	"io/fs"
	"path"
	"sync"
	"sync/atomic"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// FileCreated has SyncCreated include a file in a partition's directory. A partition can have one.
func (d *Dir) FileCreated(tp TopicPartition, name string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	d.mu.created[tp] = name
}

func (d *Dir) hasCreatedFiles() bool {
	d.syncingCreated.Lock() // a running SyncCreated has taken its files, and may yet fail
	defer d.syncingCreated.Unlock()
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range d.mu.created {
		if name != "" {
			return true
		}
	}
	return false
}

// SyncCreated makes the directories created since the last call durable, and is cheap if there are
// none. Call it before reporting records as flushed, as WriteRecoveryPoints and MarkCleanShutdown
// do.
func (d *Dir) SyncCreated() error {
	d.syncingCreated.Lock()
	defer d.syncingCreated.Unlock()
	d.mu.Lock()
	created := d.mu.created
	if len(created) > 0 {
		d.mu.created = map[TopicPartition]string{}
	}
	d.mu.Unlock()
	if len(created) == 0 {
		return d.usable()
	}
	err := d.attempt(func() error {
		if err := d.syncPartitions(d.syncTogether(sortedPartitions(created)), created); err != nil {
			return err
		}
		return d.fs.SyncDir(d.path)
	})
	if err != nil {
		d.mu.Lock()
		defer d.mu.Unlock()
		for tp, name := range created { // the retry skips any deleted meanwhile
			d.mu.created[tp] = cmp.Or(d.mu.created[tp], name)
		}
	}
	return err
}

// maxConcurrentSyncs limits concurrent directory syncs. A disk syncs many files together nearly as
// fast as one.
const maxConcurrentSyncs = 64

func (d *Dir) syncPartitions(all []TopicPartition, files map[TopicPartition]string) error {
	var next atomic.Int64
	workers := maxConcurrentSyncs
	if d.o.InOrder {
		workers = 1
	}
	errs := make([]error, min(len(all), workers))
	var wait sync.WaitGroup
	for worker := range errs {
		wait.Go(func() {
			for i := int(next.Add(1)) - 1; i < len(all) && errs[worker] == nil; i = int(next.Add(1)) - 1 {
				errs[worker] = d.syncPartition(all[i], files[all[i]])
			}
		})
	}
	wait.Wait()
	return errors.Join(errs...)
}

// syncPartition syncs a partition's directory, and the file of that name unless it is empty. Either
// may have been deleted meanwhile.
func (d *Dir) syncPartition(tp TopicPartition, name string) error {
	if name != "" {
		if err := vfs.SyncFile(d.fs, path.Join(d.PartitionPath(tp), name)); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
	}
	if err := checkpoint.SyncPartition(d.fs, d.PartitionPath(tp)); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	return nil
}
