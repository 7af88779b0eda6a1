package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// ElectLeaders elects preferred or unclean leaders. The response is a *kmsg.ElectLeadersResponse.
func ElectLeaders(req *kmsg.ElectLeadersRequest) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.ElectLeadersResponse)
		if req.Topics != nil && len(req.Topics) == 0 {
			return Result{Response: resp}, nil // as in Kafka, the election type is not validated
		}
		how := electPreferred
		switch req.ElectionType {
		case 0:
		case 1:
			how = electUnclean
		default:
			return Result{}, reject(kerr.InvalidRequest, "Unknown election type %d", req.ElectionType)
		}
		var records []logrecord.ClusterRecord
		answer := func(topic string, partitions []int32, all bool) {
			out := kmsg.NewElectLeadersResponseTopic()
			out.Topic = topic
			for _, p := range partitions {
				r, rejected := m.electLeader(topic, p, how)
				if r != nil {
					records = append(records, r)
				}
				if all && rejected != nil && rejected.Code == kerr.ElectionNotNeeded.Code {
					continue // a request for all partitions omits those that need no election
				}
				partition := kmsg.NewElectLeadersResponseTopicPartition()
				partition.Partition = p
				if rejected != nil {
					partition.ErrorCode, partition.ErrorMessage = rejected.Code, rejected.message()
				}
				out.Partitions = append(out.Partitions, partition)
			}
			resp.Topics = append(resp.Topics, out)
		}
		if req.Topics == nil {
			for name, t := range m.next.topics.all() {
				answer(name, allPartitions(t), true)
			}
		}
		for _, t := range req.Topics {
			answer(t.Topic, t.Partitions, false)
		}
		if len(records) > maxRecordsPerOp {
			return Result{}, errTooLarge
		}
		return Result{Records: records, Response: resp}, nil
	}
}

func (m *Machine) electLeader(topic string, index int32, how election) (logrecord.ClusterRecord, *Error) {
	t, found := m.next.topics.get(topic)
	if !found {
		return nil, reject(kerr.UnknownTopicOrPartition, "No such topic as %s", topic)
	}
	if index < 0 || int(index) >= len(t.Partitions) {
		return nil, reject(kerr.UnknownTopicOrPartition, "No such partition as %s-%d", topic, index)
	}
	p := &t.Partitions[index]
	if len(p.Replicas) == 0 {
		return nil, withDefaultMessage(kerr.EligibleLeadersNotAvailable)
	}
	if how == electPreferred && p.Leader == p.Replicas[0] || how == electUnclean && p.Leader != NoBroker {
		return nil, withDefaultMessage(kerr.ElectionNotNeeded)
	}
	mayLead := m.mayLead(m.next.active)
	if how == electUnclean && !slices.ContainsFunc(p.Replicas, func(id BrokerID) bool { return mayLead(*p, id) }) {
		// The live replicas have lost their directories. Accept the data loss and elect an empty
		// one.
		mayLead = func(_ Partition, id BrokerID) bool { return m.next.active(id) }
	}
	b := m.newPartitionChange(t, index, mayLead)
	b.election = how
	if r := b.build(); r != nil {
		return r, nil
	}
	if how == electPreferred {
		return nil, withDefaultMessage(kerr.PreferredLeaderNotAvailable)
	}
	return nil, withDefaultMessage(kerr.EligibleLeadersNotAvailable)
}
