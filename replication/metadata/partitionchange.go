package metadata

import (
	"slices"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/isr"
)

// Followers truncate to their leader's log, so an election loses whatever the new leader lacks. The
// controller sees no logs. It knows only which of these states a replica is in:
//
//   - In the ISR. It has every committed record; package partition explains why.
//   - Among the eligible leader replicas (ELR, KIP-966). It has left the ISR, which has been below
//     min.insync.replicas ever since. A leader commits nothing then, so the replica still has every
//     committed record. The ISR and the ELR are disjoint.
//   - In neither. It may lack committed records, and its election is unclean.
//
// Without a live replica in the first two states, a partition waits without a leader. choose has
// the two exceptions.

// election selects the candidates for leadership.
type election uint8

const (
	electOnline    election = iota // keep an electable leader, else use the ISR or ELR
	electPreferred                 // the first replica, if electable
	electUnclean                   // like electOnline, then any live replica; may lose records
)

// A partitionChange builds the PartitionChangeRecord for a target state. It elects a leader and
// maintains the ELR (KIP-966).
type partitionChange struct {
	partition Partition // the state before the change; never modified
	topicID   uuid.UUID
	index     int32
	// mayLead reports whether a broker is alive and has the directory of its replica online.
	mayLead         func(BrokerID) bool
	defaultDir      func(BrokerID) uuid.UUID
	minISR          int        // min.insync.replicas, which may exceed the replica count, or isr.Unset
	gone            []BrokerID // the replicas on unregistered brokers
	elrEnabled      bool
	hasDirectoryIDs bool // older levels of metadata.version lack them
	election        election

	// The target state. It starts as the partition's, the caller edits it, and build completes it.
	// The slices are shared with published images, so they are replaced and never modified.
	isr, replicas, adding, removing []BrokerID
	elr                             []BrokerID
	uncleanlyShutDown               BrokerID // excluded from the ELR; NoBroker for none
	recovering                      bool
	directories                     map[BrokerID]uuid.UUID
}

// newPartitionChange returns an empty change for a partition of t.
func (m *Machine) newPartitionChange(t *Topic, index int32, mayLead func(Partition, BrokerID) bool) *partitionChange {
	p := t.Partitions[index]
	b := &partitionChange{
		partition: p, topicID: t.ID, index: index,
		mayLead:         func(id BrokerID) bool { return mayLead(p, id) },
		defaultDir:      m.next.defaultDirectory,
		minISR:          m.configuredMinimum(t.Name, p.Replicas),
		gone:            m.next.Unregistered(&p),
		elrEnabled:      m.next.elrEnabled(),
		hasDirectoryIDs: m.next.metadataVersion() >= levelDirectories,
		isr:             p.ISR, replicas: p.Replicas, adding: p.Adding, removing: p.Removing,
		elr: p.ELR, recovering: p.Recovering, uncleanlyShutDown: NoBroker,
		directories: make(map[BrokerID]uuid.UUID, len(p.Replicas)),
	}
	for i, id := range p.Replicas {
		b.directories[id] = p.Directories[i]
	}
	return b
}

// build returns the record, or nil if nothing changes:
//  1. Complete the reassignment if its new replicas are in the ISR.
//  2. Compute the ELR from the target ISR.
//  3. Elect a leader. Bump the leader epoch also if a replica was removed.
//  4. Set the fields that differ from the current state.
func (b *partitionChange) build() *logrecord.PartitionChangeRecord {
	r := logrecord.NewPartitionChangeRecord()
	r.TopicID, r.PartitionID = b.topicID, b.index
	b.completeReassignment()
	b.chooseELR()
	unclean := b.elect(r)
	if r.Leader == logrecord.NoLeaderChange && !containsAll(b.replicas, b.partition.Replicas) {
		r.Leader = int32(b.partition.Leader) // the epoch bump fences the removed replica's fetches
	}
	b.setELR(r, unclean)
	// Without an ELR, the last ISR member stays on record even when it is down. Otherwise no
	// replica would be known to have every committed record, and none could be elected cleanly.
	mayStoreISR := len(b.isr) > 0 || b.elrEnabled
	if !unclean && mayStoreISR && !slices.Equal(b.isr, b.partition.ISR) {
		r.ISR = list(b.isr)
	}
	b.setLastKnownLeader(r)
	b.setAssignment(r)
	if b.recovering != b.partition.Recovering {
		r.LeaderRecoveryState = recoveryState(b.recovering)
	}
	if noChange(r) {
		return nil
	}
	return r
}

func recoveryState(unrecovered bool) int8 {
	if unrecovered {
		return recovering
	}
	return recovered
}

// list converts ids to a record field that is non-nil even if empty.
func list(of []BrokerID) []int32 { return append([]int32{}, ids[int32](of)...) }

func noChange(r *logrecord.PartitionChangeRecord) bool {
	return r.ISR == nil && r.EligibleLeaderReplicas == nil && r.LastKnownELR == nil && r.Leader == logrecord.NoLeaderChange && r.Replicas == nil &&
		r.RemovingReplicas == nil && r.AddingReplicas == nil && r.LeaderRecoveryState == logrecord.NoLeaderRecoveryChange && r.Directories == nil
}

func containsAll(set, of []BrokerID) bool {
	return !slices.ContainsFunc(of, func(id BrokerID) bool { return !slices.Contains(set, id) })
}

func without(from []BrokerID, drop ...BrokerID) []BrokerID {
	kept := make([]BrokerID, 0, len(from))
	for _, id := range from {
		if !slices.Contains(drop, id) {
			kept = append(kept, id)
		}
	}
	return kept
}

// completeReassignment drops the removed replicas once all added ones are in sync.
func (b *partitionChange) completeReassignment() {
	if len(b.removing) == 0 && len(b.adding) == 0 {
		return
	}
	isr, replicas := without(b.isr, b.removing...), without(b.replicas, b.removing...)
	// A removed replica deletes its log, so its replacement must have the committed records first.
	removesLastCopy := len(b.removing) > 0 && (len(isr) == 0 || len(replicas) == 0)
	if removesLastCopy || !containsAll(isr, b.adding) {
		return
	}
	if len(b.adding) < len(b.removing) && !containsAll(isr, replicas) {
		return // a lower replication factor needs every remaining replica in the ISR
	}
	b.isr, b.replicas, b.adding, b.removing = isr, replicas, nil, nil
}

// chooseELR keeps former ISR members eligible while the ISR is below min.insync.replicas. Unlike
// Kafka 4.4, it drops replicas that a reassignment removed: they cannot lead, and would block the
// election of the last known leader.
func (b *partitionChange) chooseELR() {
	if !b.elrEnabled {
		return
	}
	// The leader caps the minimum in the same way. With a lower one here, the partition would forget
	// replicas that have every committed record.
	if len(b.isr) >= isr.Minimum(b.minISR, b.replicas, b.adding, b.removing, b.gone) {
		b.elr = nil // the leader commits again, without these replicas
		return
	}
	candidates := slices.Concat(b.elr, b.partition.ISR)
	slices.Sort(candidates)
	// A broker that has crashed without syncing, or has changed its disk, may lack committed records.
	b.elr = without(slices.Compact(candidates), append([]BrokerID{b.uncleanlyShutDown}, b.isr...)...)
	b.elr = slices.DeleteFunc(b.elr, func(id BrokerID) bool { return !slices.Contains(b.replicas, id) })
}

// cleanlyElectable reports whether a replica can lead without the loss of a committed record.
func (b *partitionChange) cleanlyElectable(id BrokerID) bool {
	// The ISR comes first, because it may also have acks=1 records that are not yet committed.
	fromELR := len(b.isr) == 0 && slices.Contains(b.elr, id)
	return (slices.Contains(b.isr, id) || fromELR) && b.mayLead(id)
}

// choose returns the leader, or NoBroker, and whether the election is unclean.
func (b *partitionChange) choose() (leader BrokerID, unclean bool) {
	if b.election == electPreferred && len(b.replicas) > 0 && b.cleanlyElectable(b.replicas[0]) {
		return b.replicas[0], false
	}
	if b.cleanlyElectable(b.partition.Leader) {
		return b.partition.Leader, false
	}
	if i := slices.IndexFunc(b.replicas, b.cleanlyElectable); i >= 0 {
		return b.replicas[i], false
	}
	// An ISR or ELR member is worth waiting for. With none left, waiting would never end, and the
	// last leader is the most likely to have every record.
	noneToAwait := b.elrEnabled && len(b.elr) == 0 && len(b.isr) == 0
	if last := b.partition.LastKnownELR; noneToAwait && len(last) == 1 && b.mayLead(last[0]) {
		return last[0], true
	}
	if b.election == electUnclean { // the operator prefers a leader to the records
		if i := slices.IndexFunc(b.replicas, b.mayLead); i >= 0 {
			return b.replicas[i], true
		}
	}
	return NoBroker, false
}

// elect writes a change of leader to r, and reports whether it is unclean.
func (b *partitionChange) elect(r *logrecord.PartitionChangeRecord) (unclean bool) {
	leader, unclean := b.choose()
	if leader == b.partition.Leader {
		return false
	}
	if slices.Contains(b.elr, leader) {
		b.isr, b.elr = []BrokerID{leader}, without(b.elr, leader)
		if isr.Minimum(b.minISR, b.replicas, b.adding, b.removing, b.gone) == 1 {
			b.elr = nil // the minimum has fallen since they left, and this leader commits without them
		}
	}
	r.Leader = int32(leader)
	if unclean {
		// This leader's log now defines what is committed, and no other is known to match it.
		r.ISR = []int32{int32(leader)}
		// The last leader knows better than the controller whether its log has lost records. Kafka
		// marks it too, but here the mark starts the repairs after a loss.
		returns := slices.Equal(b.partition.LastKnownELR, []BrokerID{leader})
		if !b.partition.Recovering && !returns {
			r.LeaderRecoveryState = recovering
		}
	}
	return unclean
}

// setELR writes the ELR to r. An unclean election clears it, because its members hold a history
// that the new leader's has replaced.
func (b *partitionChange) setELR(r *logrecord.PartitionChangeRecord, unclean bool) {
	if unclean || !b.elrEnabled {
		b.elr = nil
	}
	if !slices.Equal(b.elr, b.partition.ELR) {
		r.EligibleLeaderReplicas = list(b.elr)
	}
}

// setLastKnownLeader records the last leader while the partition has none.
func (b *partitionChange) setLastKnownLeader(r *logrecord.PartitionChangeRecord) {
	if !b.elrEnabled {
		return
	}
	if r.Leader == int32(NoBroker) && len(b.partition.LastKnownELR) == 0 {
		r.LastKnownELR = []int32{int32(b.partition.Leader)}
	} else if r.Leader >= 0 && len(b.partition.LastKnownELR) > 0 {
		r.LastKnownELR = []int32{}
	}
}

func (b *partitionChange) setAssignment(r *logrecord.PartitionChangeRecord) {
	if len(b.replicas) > 0 {
		if b.hasDirectoryIDs {
			directories := make([]uuid.UUID, len(b.replicas))
			for i, id := range b.replicas {
				directory, known := b.directories[id]
				if !known {
					directory = b.defaultDir(id)
				}
				directories[i] = directory
			}
			if !slices.Equal(directories, b.partition.Directories) {
				r.Directories = directories
			}
		}
		if !slices.Equal(b.replicas, b.partition.Replicas) {
			r.Replicas = list(b.replicas)
		}
	}
	if !slices.Equal(b.removing, b.partition.Removing) {
		r.RemovingReplicas = list(b.removing)
	}
	if !slices.Equal(b.adding, b.partition.Adding) {
		r.AddingReplicas = list(b.adding)
	}
}

// newPartition returns the record of a new partition, led by its first ISR member.
func (m *Machine) newPartition(topicID uuid.UUID, index int32, replicas []BrokerID, isr []BrokerID) *logrecord.PartitionRecord {
	r := logrecord.NewPartitionRecord()
	r.PartitionID, r.TopicID = index, topicID
	r.Replicas, r.ISR = ids[int32](replicas), ids[int32](isr)
	r.Leader, r.LeaderEpoch, r.PartitionEpoch = int32(isr[0]), int32(record.LeaderEpoch(0)), 0
	if m.next.metadataVersion() >= levelDirectories {
		r.Directories = make([]uuid.UUID, len(replicas))
		for i, id := range replicas {
			r.Directories[i] = m.next.defaultDirectory(id)
		}
	}
	return r
}
