package replica

import (
	"errors"
	"maps"
	"slices"
	"time"

	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
	"sluice/replication/isr"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
)

// This file decides when a replica that cannot write gives way, so that producers do not wait
// replica.lag.time.max.ms for it.

// epochSeen is a leader epoch, and when this broker first saw it.
type epochSeen struct {
	epoch record.LeaderEpoch
	atMs  int64
}

// leaderYieldsWithinMs is how long a leader without a log may take to hand over.
const leaderYieldsWithinMs = 2000

// yieldsFullDisk reports whether r should leave the ISR, by assignment to DirectoryLost, because
// its disk is full. The last ISR member stays and serves reads. A follower outside the ISR yields
// too, since the high watermark waits for one that was about to join.
func (a *assigner) yieldsFullDisk(r *Replica) bool {
	fault := (*partlog.Fault)(nil)
	if !errors.As(r.log().Stopped(), &fault) || !fault.Passing() {
		return false
	}
	p, ok := r.metadata()
	if !ok {
		return false
	}
	// An ELR member would lose its place there when it assigns its real directory again.
	self := a.set.options.NodeID
	return isr.HasSuccessor(p.ISR, self) && (!slices.Contains(p.ELR, self) || assignedTo(p, self) == metadata.DirectoryLost)
}

// cannotOpen reports whether a partition's log could not be opened in a directory that is online: the
// disk is full, the name is taken or the files are unreadable. Heartbeats report offline directories.
func (a *assigner) cannotOpen(t *topic, index int32) bool {
	if t.replicas[index] != nil {
		return false
	}
	if offline := (*partition.StorageOffline)(nil); errors.As(t.missing[index], &offline) {
		tp := logdir.TopicPartition{Topic: t.name, Partition: index}
		return slices.ContainsFunc(a.set.dirs, func(d *directory) bool { return d.dir.PartitionPath(tp) == offline.Dir })
	}
	return errors.As(t.missing[index], new(*partition.StorageFull))
}

func (a *assigner) noteUnopened(p *plan) {
	image, nowMs := a.set.image.Load(), a.set.lagClockMs(a.set.options.NowMs())
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.unopened == nil {
		a.unopened = map[topicpartition.Key]epochSeen{}
	}
	maps.DeleteFunc(a.unopened, func(key topicpartition.Key, _ epochSeen) bool {
		_, exists := image.TopicByID(key.TopicID)
		return !exists
	})
	for _, c := range p.changes {
		for _, i := range c.partitions {
			key, epoch := topicpartition.Key{TopicID: c.topic.id, Index: i}, c.registered.Partitions[i].LeaderEpoch
			switch seen, known := a.unopened[key]; {
			case !a.cannotOpen(c.topic, i):
				delete(a.unopened, key)
			case !known || seen.epoch != epoch:
				a.unopened[key] = epochSeen{epoch, nowMs}
				a.wake.Notify() // starts the timer of unopenedDue
			}
		}
	}
}

// unopenedDue fires when a follower without a log may have to yield, which no event announces.
func (a *assigner) unopenedDue() <-chan time.Time {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.unopened) == 0 {
		return nil
	}
	return time.After(leaderYieldsWithinMs * time.Millisecond)
}

// yieldsUnopened is yieldsFullDisk for an ISR member whose log could not be opened. If all replicas
// yielded together, none could lead once there is space. So a leader yields at once, and a follower
// only to a leader that has stayed, and therefore has a log.
func (a *assigner) yieldsUnopened(t *topic, index int32) bool {
	if !a.cannotOpen(t, index) || a.registeredAt(t.id, index, metadata.DirectoryLost) {
		return false
	}
	now, ok := a.set.image.Load().TopicByID(t.id)
	if !ok {
		return false
	}
	p, self := &now.Partitions[index], a.set.options.NodeID
	if !slices.Contains(p.ISR, self) || !isr.HasSuccessor(p.ISR, self) {
		return false
	}
	if p.Leader == self {
		return true
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	seen, known := a.unopened[topicpartition.Key{TopicID: t.id, Index: index}]
	return known && seen.epoch == p.LeaderEpoch && a.set.lagClockMs(a.set.options.NowMs())-seen.atMs >= leaderYieldsWithinMs
}
