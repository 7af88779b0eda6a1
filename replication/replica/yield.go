package replica

import (
	"slices"

	"sluice/replication/isr"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// A broker whose disk does not keep up, or that another does not reach, stays unfenced if some partition
// needs it. It then leaves the other partitions one by one, as on a full disk: it assigns their replicas to
// metadata.DirectoryLost, and stops fetching them, or their leaders would take it back into the ISR.

// brokerYields makes a fetcher wait until Replica.Ready, as on a full disk.
type brokerYields struct{}

func (brokerYields) Error() string { return "this broker has left the partition to the other replicas" }
func (brokerYields) Unwrap() error { return &partition.StorageFull{} }

// A Yielding is how far a broker leaves its partitions.
type Yielding struct {
	// Leaves applies to the partitions that have enough other replicas in sync.
	Leaves bool
	// Resigns applies to the others, as Replica.Resign does. Their missing replicas could never catch up with a
	// leader that they do not reach, so that the broker would be needed for ever.
	Resigns bool
}

// SetYielding does not block.
func (s *Set) SetYielding(y Yielding) {
	left, resigned := s.yielding.Swap(y.Leaves), s.resigning.Swap(y.Resigns)
	if (Yielding{left, resigned}) != y {
		s.assigner.wake.Notify()
	}
}

// yieldsWithBroker reports whether the broker is yielding, and the partition can be written without r.
func (r *Replica) yieldsWithBroker() bool {
	if !r.set.yielding.Load() || !r.set.canResign() {
		return false
	}
	p, ok := r.metadata()
	if !ok {
		return false
	}
	minimum := r.set.image.Load().Minimum(p, r.config.Load().MinInSyncReplicas)
	return isr.WritableWithout(p.ISR, minimum, func(id metadata.BrokerID) bool { return id == r.set.options.NodeID })
}

// pausedToYield returns an error if a follower must not fetch.
func (r *Replica) pausedToYield() error {
	if !r.yieldsWithBroker() {
		r.paused.Store(false)
		return nil
	}
	r.paused.Store(true)
	r.set.assigner.check(r)
	return brokerYields{}
}

// pausedInISR reports whether r must repeat its assignment, which removes it from the ISR again. An idle
// follower pauses only at the next record, and may have rejoined by then.
func (r *Replica) pausedInISR() bool {
	if !r.paused.Load() || !r.yieldsWithBroker() {
		return false
	}
	p, ok := r.metadata()
	return ok && slices.Contains(p.ISR, r.set.options.NodeID)
}
