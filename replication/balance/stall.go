package balance

import (
	"fmt"
	"slices"

	"sluice/protocol/topicpartition"
)

// Stall is a reassignment in progress that cannot complete as things are.
type Stall struct {
	ID      topicpartition.Name
	Problem string // a clause for an operator
	// Hopeless means that waiting does not help: a new replica's broker is lost, or lacks the space.
	Hopeless bool
	// Cancel means that it is hopeless and safe to cancel, after which a plan can move the partition.
	Cancel bool
}

func (s Stall) String() string { return obstacle{problem: s.Problem, first: s.ID, count: 1}.String() }

// Cancellation returns the move that cancels the reassignment.
func (s Stall) Cancellation() Move {
	return Move{Topic: s.ID.Topic, Partition: s.ID.Partition}
}

// Stalls returns the stalled reassignments, by partition. lost reports whether the caller has given up
// on a broker that is not Up.
func Stalls(c Cluster, lost func(Broker) bool) (stalls []Stall) {
	if !slices.ContainsFunc(c.Partitions, func(p Partition) bool { return p.Reassigning() }) {
		return nil
	}
	for _, p := range newLayout(c).partitions {
		if !p.Reassigning() {
			continue
		}
		s := Stall{ID: p.ID}
		switch cause := p.hopeless(lost); {
		case !p.HasLeader: // a cancellation would then need an unclean election
			s.Problem = noLeader
		case cause == "":
			s.Problem = p.awaited()
		case p.needsNewReplica():
			s.Problem = cause + ", and cancelling would discard an in-sync replica; choose another target with `sluice cluster reassign start`"
			s.Hopeless = true
		default:
			s.Problem = cause + "; cancel the reassignment"
			s.Hopeless = true
			s.Cancel = true
		}
		if s.Problem != "" {
			stalls = append(stalls, s)
		}
	}
	return stalls
}

// hopeless says why a new replica will never be complete, or returns "". A copy may go on beyond the
// limit under which it began, as long as it does not fill the disk: otherwise the growth of any
// partition there would undo it.
func (p *partition) hopeless(lost func(Broker) bool) string {
	for at, b := range p.replicas {
		switch d := p.disks[at]; {
		case !slices.Contains(p.Adding, b.ID), slices.Contains(p.ISR, b.ID):
		case b.State != Up && lost(b.Broker):
			return fmt.Sprintf("it is moving to broker %d, which is gone", b.ID)
		case d != nil && !d.fits(0, 100):
			return fmt.Sprintf("it is moving to broker %d, whose disk the copies would fill", b.ID)
		}
	}
	return ""
}

// awaited names a broker that is down and that the reassignment needs, or returns "". One that removes
// more replicas than it adds needs all that stay.
func (p *partition) awaited() string {
	for _, b := range p.replicas {
		if b.State != Up && (slices.Contains(p.Adding, b.ID) || len(p.Adding) < len(p.Removing)) {
			return fmt.Sprintf("its reassignment needs broker %d, which is down; start it", b.ID)
		}
	}
	return ""
}

// needsNewReplica reports whether a new replica is in sync while an old one is not. A cancellation
// removes all new replicas, and this one may be the last to have some records.
func (p *partition) needsNewReplica() bool {
	inSync := func(id int32) bool { return slices.Contains(p.ISR, id) }
	oldAndBehind := func(id int32) bool { return !slices.Contains(p.Adding, id) && !inSync(id) }
	return slices.ContainsFunc(p.Adding, inSync) && slices.ContainsFunc(p.Replicas, oldAndBehind)
}
