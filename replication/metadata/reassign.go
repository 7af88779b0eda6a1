package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// AlterPartitionReassignments starts or cancels reassignments (KIP-455). Each partition succeeds or
// fails independently. The response is a *kmsg.AlterPartitionAssignmentsResponse.
//
// New replicas are added immediately. partitionChange removes the old ones once all new ones are in
// the ISR.
func AlterPartitionReassignments(req *kmsg.AlterPartitionAssignmentsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
		if len(req.Topics) == 0 {
			resp.ErrorMessage = new(string) // Kafka sends "", not null
			return Result{Response: resp}, nil
		}
		resp.AllowReplicationFactorChange = req.AllowReplicationFactorChange
		var records []logrecord.ClusterRecord
		for _, in := range req.Topics {
			out := kmsg.AlterPartitionAssignmentsResponseTopic{Topic: in.Topic}
			for i := range in.Partitions {
				answer := kmsg.AlterPartitionAssignmentsResponseTopicPartition{Partition: in.Partitions[i].Partition}
				r, rejected := m.reassign(in.Topic, &in.Partitions[i], req.AllowReplicationFactorChange)
				if r != nil && len(records) == maxRecordsPerOp {
					rejected = withoutMessage(kerr.UnknownServerError)
				}
				switch {
				case rejected != nil:
					answer.ErrorCode, answer.ErrorMessage = rejected.Code, rejected.message()
				case r != nil:
					records = append(records, r)
				}
				out.Partitions = append(out.Partitions, answer)
			}
			resp.Topics = append(resp.Topics, out)
		}
		return Result{Records: records, Response: resp}, nil
	}
}

// reassign returns the record of one reassignment, or nil if nothing changes.
func (m *Machine) reassign(topic string, in *kmsg.AlterPartitionAssignmentsRequestTopicPartition, allowFactorChange bool) (logrecord.ClusterRecord, *Error) {
	t, found := m.next.topic(topic)
	if !found {
		return nil, reject(kerr.UnknownTopicOrPartition, "Unable to find a topic named %s.", topic)
	}
	if in.Partition < 0 || int(in.Partition) >= len(t.Partitions) {
		return nil, reject(kerr.UnknownTopicOrPartition, "Unable to find partition %s:%d.", topic, in.Partition)
	}
	change := m.newPartitionChange(t, in.Partition, m.mayLead(m.next.active))
	var rejected *Error
	if in.Replicas == nil {
		rejected = m.revertReassignment(t, in.Partition, change)
	} else {
		rejected = m.beginReassignment(&t.Partitions[in.Partition], ids[BrokerID](in.Replicas), allowFactorChange, change)
	}
	if rejected != nil {
		return nil, rejected
	}
	if r := change.build(); r != nil {
		return r, nil
	}
	return nil, nil
}

func (m *Machine) beginReassignment(p *Partition, target []BrokerID, allowFactorChange bool, change *partitionChange) *Error {
	if rejected := m.checkAssignment(target, 0); rejected != nil {
		return rejected
	}
	if factor := len(p.targetReplicas()); !allowFactorChange && factor != len(target) {
		return reject(kerr.InvalidReplicationFactor, "The replication factor is changed from %d to %d", factor, len(target))
	}
	// Exclude the replicas that an ongoing reassignment is still adding.
	before := without(p.Replicas, p.Adding...)
	change.removing, change.adding = sortedIDs(without(p.Replicas, target...)), sortedIDs(without(target, before...))
	change.replicas = append(slices.Clone(target), change.removing...)
	return nil
}

func (m *Machine) revertReassignment(t *Topic, index int32, change *partitionChange) *Error {
	p := &t.Partitions[index]
	if !p.reassigning() {
		return withoutMessage(kerr.NoReassignmentInProgress)
	}
	change.replicas, change.isr = without(p.Replicas, p.Adding...), without(p.ISR, p.Adding...)
	unclean := m.uncleanElection(t.Name)
	if len(change.isr) == 0 {
		switch {
		case len(change.replicas) == 0:
			return reject(kerr.InvalidReplicaAssignment, "Invalid replica assignment: addingReplicas contains all replicas.")
		case !unclean:
			return reject(kerr.InvalidReplicaAssignment, "Unable to revert partition assignment for %s:%d because it would require an unclean leader election.", t.Name, index)
		}
		change.isr = change.replicas[:1]
	}
	if unclean {
		change.election = electUnclean
	}
	change.adding, change.removing = nil, nil
	return nil
}

// reassigning reports whether a reassignment is in progress.
func (p *Partition) reassigning() bool { return len(p.Adding) > 0 || len(p.Removing) > 0 }

// targetReplicas returns the replicas after any ongoing reassignment completes.
func (p *Partition) targetReplicas() []BrokerID { return without(p.Replicas, p.Removing...) }

// ListPartitionReassignments lists ongoing reassignments. The response is a
// *kmsg.ListPartitionReassignmentsResponse.
func ListPartitionReassignments(req *kmsg.ListPartitionReassignmentsRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
		list := func(t *Topic, partitions []int32) {
			out := kmsg.ListPartitionReassignmentsResponseTopic{Topic: t.Name}
			for _, index := range partitions {
				if index < 0 || int(index) >= len(t.Partitions) || !t.Partitions[index].reassigning() {
					continue
				}
				p := &t.Partitions[index]
				moving := kmsg.NewListPartitionReassignmentsResponseTopicPartition()
				moving.Partition, moving.Replicas = index, ids[int32](p.Replicas)
				moving.AddingReplicas, moving.RemovingReplicas = ids[int32](p.Adding), ids[int32](p.Removing)
				out.Partitions = append(out.Partitions, moving)
			}
			if len(out.Partitions) > 0 {
				resp.Topics = append(resp.Topics, out)
			}
		}
		if req.Topics == nil {
			for t := range btree.Values(m.next.topics) {
				list(t, allPartitions(t))
			}
		}
		for _, in := range req.Topics {
			if t, found := m.next.topic(in.Topic); found {
				list(t, in.Partitions)
			}
		}
		return Result{Response: resp}, nil
	}
}

func allPartitions(t *Topic) []int32 {
	partitions := make([]int32, len(t.Partitions))
	for i := range partitions {
		partitions[i] = int32(i)
	}
	return partitions
}
