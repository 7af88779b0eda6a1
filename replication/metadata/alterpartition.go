package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// AlterPartition applies a leader's changes to its ISR and recovery state. The response is a
// *kmsg.AlterPartitionResponse.
func AlterPartition(req *kmsg.AlterPartitionRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.AlterPartitionResponse)
		// A request that was sent before the broker restarted describes a log that it may have
		// lost.
		if b, known := m.next.broker(BrokerID(req.BrokerID)); !known || b.Epoch != BrokerEpoch(req.BrokerEpoch) {
			resp.ErrorCode = kerr.StaleBrokerEpoch.Code
			return Result{Response: resp}, nil
		}
		var records []logrecord.ClusterRecord
		for _, in := range req.Topics {
			out := kmsg.NewAlterPartitionResponseTopic()
			out.TopidID = in.TopicID // the field is misspelt in kmsg
			t, known := m.next.topicByID(uuid.UUID(in.TopicID))
			for i := range in.Partitions {
				answer := kmsg.AlterPartitionResponseTopicPartition{Partition: in.Partitions[i].Partition}
				if !known {
					answer.ErrorCode = kerr.UnknownTopicID.Code
				} else if r := m.alterPartition(BrokerID(req.BrokerID), t, &in.Partitions[i], &answer); r != nil {
					records = append(records, r)
				}
				out.Partitions = append(out.Partitions, answer)
			}
			resp.Topics = append(resp.Topics, out)
		}
		return Result{Records: records, Response: resp, Splittable: true}, nil
	}
}

func (m *Machine) alterPartition(sender BrokerID, t *Topic, in *kmsg.AlterPartitionRequestTopicPartition, answer *kmsg.AlterPartitionResponseTopicPartition) logrecord.ClusterRecord {
	isr, epochs := proposedISR(in)
	if code := m.checkAlterPartition(sender, t, in, isr, epochs); code != nil {
		answer.ErrorCode = code.Code
		return nil
	}
	p := t.Partitions[in.Partition]
	b := m.newPartitionChange(t, in.Partition, m.mayLead(m.next.active))
	if m.uncleanElection(t.Name) {
		b.election = electUnclean
	}
	b.isr, b.recovering = isr, in.LeaderRecoveryState == recovering
	r := b.build()
	if r != nil {
		next, err := p.merge(r)
		if err != nil {
			answer.ErrorCode = kerr.UnknownServerError.Code
			return nil
		}
		p = next
		if r.Leader != logrecord.NoLeaderChange && BrokerID(r.Leader) != sender {
			answer.ErrorCode = kerr.NewLeaderElected.Code // the completed reassignment removed the leader
			return r
		}
	}
	answer.LeaderID, answer.LeaderEpoch, answer.PartitionEpoch = int32(p.Leader), int32(p.LeaderEpoch), int32(p.PartitionEpoch)
	answer.ISR, answer.LeaderRecoveryState = ids[int32](p.ISR), recoveryState(p.Recovering)
	if r == nil {
		return nil
	}
	return r
}

// proposedISR reads the ISR from either request format; the older one has no broker epochs.
func proposedISR(in *kmsg.AlterPartitionRequestTopicPartition) (isr []BrokerID, epochs []BrokerEpoch) {
	for _, id := range in.NewISR {
		isr, epochs = append(isr, BrokerID(id)), append(epochs, NoBrokerEpoch)
	}
	for _, e := range in.NewEpochISR {
		isr, epochs = append(isr, BrokerID(e.BrokerID)), append(epochs, BrokerEpoch(e.BrokerEpoch))
	}
	return isr, epochs
}

func (m *Machine) checkAlterPartition(sender BrokerID, t *Topic, in *kmsg.AlterPartitionRequestTopicPartition, isr []BrokerID, epochs []BrokerEpoch) *kerr.Error {
	if in.Partition < 0 || int(in.Partition) >= len(t.Partitions) {
		return kerr.UnknownTopicOrPartition
	}
	p := &t.Partitions[in.Partition]
	// The leader's high watermark waits only for the ISR that it knows and the one that it
	// proposes. A proposal is therefore safe only from the current leader, for the current state.
	// A former leader could remove its successor, and commit records that the successor lacks.
	switch {
	case in.LeaderEpoch > int32(p.LeaderEpoch), in.PartitionEpoch > int32(p.PartitionEpoch):
		return kerr.NotController // the leader has newer metadata than this controller
	case in.LeaderEpoch < int32(p.LeaderEpoch):
		return kerr.FencedLeaderEpoch
	case sender != p.Leader:
		return kerr.InvalidRequest
	case in.PartitionEpoch < int32(p.PartitionEpoch):
		// A delayed request could bring back a replica that the leader no longer waits for.
		return kerr.InvalidUpdateVersion
	}
	hasDuplicates := len(slices.Compact(sortedIDs(isr))) != len(isr)
	switch {
	case len(isr) == 0 || hasDuplicates || !containsAll(p.Replicas, isr) || !slices.Contains(isr, sender):
		return kerr.InvalidRequest
	case in.LeaderRecoveryState == recovering && (len(isr) > 1 || !p.Recovering):
		return kerr.InvalidRequest
	case in.LeaderRecoveryState != recovering && in.LeaderRecoveryState != recovered:
		return kerr.InvalidRequest
	}
	for i, id := range isr {
		b, known := m.next.broker(id)
		if !known || b.Fenced || b.InControlledShutdown {
			return kerr.IneligibleReplica
		}
		// The broker has restarted since the leader saw it catch up, perhaps with an empty disk,
		// and could be elected without the committed records (KIP-903).
		if epochs[i] != NoBrokerEpoch && epochs[i] != b.Epoch {
			return kerr.IneligibleReplica
		}
		// The follower's last fetch may have preceded the failure of its directory. Back in the ISR, it
		// would hold up every write for replica.lag.time.max.ms. One that has resigned still fetches.
		dir := p.Directories[slices.Index(p.Replicas, id)]
		if !slices.Contains(p.ISR, id) && dir != DirectoryLost && !b.Online(dir) {
			return kerr.IneligibleReplica
		}
	}
	return nil
}
