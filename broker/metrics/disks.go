package metrics

import "time"

// Disks is the state of a node's log directories and of its metadata directory.
type Disks struct {
	Dirs       []Disk
	HandedOver bool // the broker has left some or all of its partitions because of a disk
	// Blocked means that a disk completes nothing. The other sources of State would wait for locks that its
	// writers hold, so the scrape leaves them out. Otherwise it would fail, and not show the cause.
	Blocked bool
}

// Disk is one of those directories.
type Disk struct {
	Path   string
	Oldest time.Duration // the age of the oldest write or sync that is running
	Slow   bool
}

// SyncObserver returns the function that records the syncs in a directory. Call it once for each.
func (b *Broker) SyncObserver(dir string) func(time.Duration) {
	h := new(histogram)
	b.syncs.Store(dir, h)
	return h.observe
}

func (b *Broker) collectSyncs(emit *page) {
	for dir, h := range b.syncs.Range {
		emit.sendHistogram(diskSyncDuration, h.(*histogram), label(dir.(string)))
	}
}

func (d Disks) collect(emit *page) {
	for _, dir := range d.Dirs {
		emit.send(diskOldest, dir.Oldest.Seconds(), label(dir.Path))
		emit.send(diskSlow, boolean(dir.Slow), label(dir.Path))
	}
	emit.send(diskHandedOver, boolean(d.HandedOver))
}
