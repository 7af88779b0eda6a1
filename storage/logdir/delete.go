package logdir

import (
	"cmp"
	"maps"
	"slices"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// A directory is renamed when it stops being a partition's, and a deleted one is removed later.
// Windows refuses the rename while any program has one of its files open, and a full disk may refuse
// it too. The partition is then gone all the same, and the rename is retried by RemoveDeleted and
// before the name is used again.

// departure is the rename of a current or future directory.
type departure struct {
	TopicPartition
	from, to string
	kind     Kind  // Deleted or Stray
	sinceMs  int64 // of a deletion
}

// deletion is a directory that waits to be removed.
type deletion struct {
	name    string
	sinceMs int64 // math.MinInt64 if found by Open
}

// DeletePartition renames a partition directory for RemoveDeleted. A missing partition is not an
// error. The log must be closed; reads of open files continue.
func (d *Dir) DeletePartition(tp TopicPartition, nowMs int64) error {
	_, err := d.retireCurrent(tp, Deleted, nowMs)
	return err
}

// MarkStray renames an unassigned partition's directory, keeping its data, and returns the new
// path, or "" if it does not exist.
func (d *Dir) MarkStray(tp TopicPartition) (string, error) {
	name, err := d.retireCurrent(tp, Stray, 0)
	if err != nil || name == "" {
		return "", err
	}
	return d.file(name), nil
}

// retireCurrent returns the directory's new name, or "" if the partition does not exist. The rename
// need not be durable: a directory that reappears under its old name is recognized by its topic id.
func (d *Dir) retireCurrent(tp TopicPartition, kind Kind, nowMs int64) (string, error) {
	d.mu.Lock()
	_, exists := d.mu.current[tp]
	d.mu.Unlock()
	if !exists {
		return "", d.usable()
	}
	name, err := d.depart(departure{TopicPartition: tp, from: DirName(tp), kind: kind, sinceMs: nowMs})
	if err != nil {
		return "", err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	delete(d.mu.current, tp)
	delete(d.mu.created, tp)
	d.releaseNameLocked(tp)
	return name, nil
}

// depart chooses the new name, and renames the directory now or queues it in leaving.
func (d *Dir) depart(dep departure) (name string, err error) {
	err = d.do(func() (err error) {
		dep.to, err = markedName(dep.TopicPartition, dep.kind, d.o.Random)
		return err
	})
	if err != nil {
		return "", err
	}
	err = d.rename(dep)
	postponed := err != nil && d.usable() == nil
	d.mu.Lock()
	defer d.mu.Unlock()
	if postponed {
		d.mu.leaving = append(d.mu.leaving, dep)
		return dep.to, nil
	}
	d.mu.departed[folded(dep.TopicPartition)] = true
	return dep.to, err
}

func (d *Dir) rename(dep departure) error {
	if err := d.attempt(func() error { return d.fs.Rename(d.file(dep.from), d.file(dep.to)) }); err != nil {
		return err
	}
	if dep.kind == Deleted {
		d.mu.Lock()
		defer d.mu.Unlock()
		d.mu.deleted = append(d.mu.deleted, deletion{dep.to, dep.sinceMs})
	}
	return nil
}

// maxDeparted bounds Dir.mu.departed, from which on any creation syncs.
const maxDeparted = 10_000

// syncDeparture precedes the reuse of a partition's name. The journal can hold the new log's records
// before its directory is durable. If a power failure brought the old directory back, a replay would
// have no place for them.
func (d *Dir) syncDeparture(tp TopicPartition) error {
	d.mu.Lock()
	var covered []TopicPartition
	if d.mu.departed[folded(tp)] || len(d.mu.departed) >= maxDeparted {
		covered = slices.Collect(maps.Keys(d.mu.departed))
	}
	d.mu.Unlock()
	if covered == nil {
		return nil
	}
	if err := d.fs.SyncDir(d.path); err != nil {
		return err
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, name := range covered {
		delete(d.mu.departed, name)
	}
	return nil
}

// vacate retries the refused renames of the selected partitions.
func (d *Dir) vacate(selected func(TopicPartition) bool) error {
	d.vacating.Lock()
	defer d.vacating.Unlock()
	d.mu.Lock()
	leaving := slices.Clone(d.mu.leaving)
	d.mu.Unlock()
	var refused error
	for _, dep := range leaving {
		if !selected(dep.TopicPartition) {
			continue
		}
		err := d.rename(dep)
		if vfs.OutOfSpace(err) && dep.kind == Deleted { // the new name needs space; a removal does not
			err = d.attempt(func() error { return d.removeInPlace(d.file(dep.from)) })
		}
		if err != nil {
			refused = cmp.Or(refused, err)
			continue
		}
		d.mu.Lock()
		d.mu.leaving = slices.DeleteFunc(d.mu.leaving, func(other departure) bool { return other == dep })
		d.mu.departed[folded(dep.TopicPartition)] = true
		d.mu.Unlock()
	}
	return refused
}

// removeInPlace removes a directory that still has its partition's name. The topic id goes last:
// without it, a new topic of that name would adopt whatever a crash leaves.
func (d *Dir) removeInPlace(dir string) error {
	entries, err := d.fs.ReadDir(dir)
	if err != nil {
		return err
	}
	for _, e := range entries {
		if e.Name() == checkpoint.PartitionMetadataFile {
			continue
		}
		if err := d.fs.RemoveAll(dir + "/" + e.Name()); err != nil {
			return err
		}
	}
	if err := d.fs.SyncDir(dir); err != nil {
		return err
	}
	return d.fs.RemoveAll(dir)
}

// RemoveDeleted removes the deleted directories found by Open, then those deleted at least delayMs
// ago, and returns their number. One that cannot be removed now does not hold up the others.
func (d *Dir) RemoveDeleted(nowMs, delayMs int64) (removed int, err error) {
	refused := d.vacate(func(TopicPartition) bool { return true })
	var kept []deletion
	for {
		next, ok := d.nextDeleted(nowMs - delayMs)
		if !ok {
			break
		}
		if err := d.attempt(func() error { return d.fs.RemoveAll(d.file(next.name)) }); err != nil {
			kept = append(kept, next)
			refused = cmp.Or(refused, err)
			continue
		}
		removed++
	}
	d.mu.Lock()
	d.mu.deleted = slices.Insert(d.mu.deleted, 0, kept...)
	d.mu.Unlock()
	return removed, cmp.Or(refused, d.usable())
}

// nextDeleted dequeues the oldest deletion if it is due.
func (d *Dir) nextDeleted(limitMs int64) (next deletion, ok bool) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if len(d.mu.deleted) == 0 || d.mu.deleted[0].sinceMs > limitMs {
		return deletion{}, false
	}
	next = d.mu.deleted[0]
	d.mu.deleted = d.mu.deleted[1:]
	return next, true
}

// AwaitsRemoval reports whether a deleted directory of the partition is still on disk.
func (d *Dir) AwaitsRemoval(tp TopicPartition) bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, deleted := range d.mu.deleted {
		if named, _, err := ParseDirName(deleted.name); err == nil && named == tp {
			return true
		}
	}
	return slices.ContainsFunc(d.mu.leaving, func(dep departure) bool { return dep.TopicPartition == tp })
}
