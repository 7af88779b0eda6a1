package metadata

import (
	"fmt"
	"math"
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
	"sluice/replication/isr"
)

// The operations in this file are part of the recovery from a lost quorum.

// Copies is what the surviving brokers have shown of one partition.
type Copies struct {
	Seen []BrokerID // the replicas whose logs were read and have no known loss
	Best []BrokerID // those of Seen that have all committed records of the others
}

// lostLeaderEpochs is far more leaders than a partition has while a voter lags.
const lostLeaderEpochs = 1000

// FollowCopies replaces each ISR, which a lost end of the log may have changed, by the replicas with the
// best logs. It calls atRisk for each partition that can have acknowledged records which none of
// them has. It has no response.
//
// Leader epochs jump past those that the lost end may have used. Clients would otherwise ignore the
// metadata as outdated, and a replica that was not seen could not tell where its log diverges.
func FollowCopies(copies func(t *Topic, index int32) Copies, atRisk func(t *Topic, index int32)) Op {
	return func(m *Machine, _ int64) (Result, error) {
		var records []logrecord.ClusterRecord
		image := &Image{state: m.next}
		for t := range btree.Values(m.next.topics) {
			for i, p := range t.Partitions {
				if p.LeaderEpoch > math.MaxInt32-2*lostLeaderEpochs {
					return Result{}, fmt.Errorf("the leader epoch %d of %s-%d is too high to continue from", p.LeaderEpoch, t.Name, i)
				}
				found := copies(t, int32(i))
				// A log is as good as an in-sync one only if it was compared with one.
				vouched := slices.ContainsFunc(slices.Concat(p.ISR, p.ELR), func(id BrokerID) bool { return slices.Contains(found.Seen, id) })
				// Each acknowledged record reached that many replicas, whatever the ISR was.
				minISR := min(isr.Minimum(m.configuredMinimum(t.Name, p.Replicas), p.Replicas, p.Adding, p.Removing, m.next.Unregistered(&p)), len(p.targetReplicas()))
				if !vouched || len(p.Replicas)-len(found.Seen) >= minISR {
					atRisk(t, int32(i))
				}
				if vouched || len(found.Best) > 0 && m.uncleanElection(t.Name) {
					p = m.withInSync(p, found.Best, minISR)
				}
				p.LeaderEpoch += lostLeaderEpochs
				p.PartitionEpoch++
				records = append(records, image.partitionRecord(t.ID, int32(i), &p))
			}
		}
		return Result{Records: records, Splittable: true}, nil
	}
}

// withInSync returns a partition in which only the given replicas can be elected.
func (m *Machine) withInSync(p Partition, best []BrokerID, minISR int) Partition {
	mayLead := m.mayLead(m.next.active)
	p.ISR = slices.DeleteFunc(slices.Clone(best), func(id BrokerID) bool { return !mayLead(p, id) })
	p.ELR, p.LastKnownELR = nil, nil
	if len(p.ISR) < minISR {
		p.ELR = without(best, p.ISR...)
	}
	switch {
	case len(p.ISR) == 0 && m.next.elrEnabled():
		p.Leader, p.LastKnownELR = NoBroker, best[:1]
	case len(p.ISR) == 0:
		p.Leader, p.ISR = NoBroker, best[:1] // without an ELR, the last member stays
	case !slices.Contains(p.ISR, p.Leader):
		p.Leader = p.ISR[0]
	}
	return p
}

// DropLostReplicas removes a fenced broker whose disks are gone from the ELRs, as its registration
// after an unclean shutdown would. Its partitions then stop waiting for it. It has no response.
func DropLostReplicas(id BrokerID) Op {
	return func(m *Machine, _ int64) (Result, error) {
		return Result{Records: m.endIncarnation(id, func(uuid.UUID) bool { return false }), Splittable: true}, nil
	}
}
