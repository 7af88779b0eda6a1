package replica

import (
	"slices"

	"sluice/replication/partition"
)

// A broker whose disk does not keep up stays unfenced if some partition has no other replica. It then
// leaves the other partitions one by one, as on a full disk: it assigns their replicas to
// metadata.DirectoryLost, and stops fetching them, or their leaders would take it back into the ISR.

// diskBehind makes a fetcher wait until Replica.Ready, as on a full disk.
type diskBehind struct{}

func (diskBehind) Error() string { return "a disk of this broker does not keep up" }
func (diskBehind) Unwrap() error { return &partition.StorageFull{} }

// SetYielding makes the replicas leave the partitions that have enough others in sync, or return. It
// does not block.
func (s *Set) SetYielding(yielding bool) {
	if s.yielding.Swap(yielding) != yielding {
		s.assigner.wake.Notify()
	}
}

// yieldsSlowDisk reports whether the broker is yielding, and the partition can be written without r.
func (r *Replica) yieldsSlowDisk() bool {
	if !r.set.yielding.Load() || !r.set.canResign() {
		return false
	}
	p, ok := r.metadata()
	if !ok {
		return false
	}
	others := len(p.ISR)
	if slices.Contains(p.ISR, r.set.options.NodeID) {
		others--
	}
	return others >= r.set.image.Load().Minimum(p, r.config.Load().MinInSyncReplicas)
}

// pausedForSlowDisk returns an error if a follower must not fetch.
func (r *Replica) pausedForSlowDisk() error {
	if !r.yieldsSlowDisk() {
		r.paused.Store(false)
		return nil
	}
	r.paused.Store(true)
	r.set.assigner.check(r)
	return diskBehind{}
}

// pausedInISR reports whether r must repeat its assignment, which removes it from the ISR again. An idle
// follower pauses only at the next record, and may have rejoined by then.
func (r *Replica) pausedInISR() bool {
	if !r.paused.Load() || !r.yieldsSlowDisk() {
		return false
	}
	p, ok := r.metadata()
	return ok && slices.Contains(p.ISR, r.set.options.NodeID)
}
