package metadata

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/replication/internal/btree"
)

// ElectLeaders elects preferred or unclean leaders. The response is a *kmsg.ElectLeadersResponse.
func ElectLeaders(req *kmsg.ElectLeadersRequest) Op { return electLeaders(req, nil) }

// ElectDesignated is an unclean election in which leaders[i][j] is the only candidate for partition j of
// the request's topic i. The caller has checked that each partition has one.
func ElectDesignated(req *kmsg.ElectLeadersRequest, leaders [][]int32) Op {
	unclean := *req
	unclean.ElectionType = 1
	return electLeaders(&unclean, leaders)
}

func electLeaders(req *kmsg.ElectLeadersRequest, designated [][]int32) Op {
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
		answer := func(topic string, partitions, leaders []int32, all bool) {
			out := kmsg.ElectLeadersResponseTopic{Topic: topic}
			for i, p := range partitions {
				only := NoBroker
				if leaders != nil {
					only = BrokerID(leaders[i])
				}
				r, rejected := m.electLeader(topic, p, how, only)
				if r != nil {
					records = append(records, r)
				}
				if all && rejected != nil && rejected.Code == kerr.ElectionNotNeeded.Code {
					continue // a request for all partitions omits those that need no election
				}
				partition := kmsg.ElectLeadersResponseTopicPartition{Partition: p}
				if rejected != nil {
					partition.ErrorCode, partition.ErrorMessage = rejected.Code, rejected.message()
				}
				out.Partitions = append(out.Partitions, partition)
			}
			resp.Topics = append(resp.Topics, out)
		}
		if req.Topics == nil {
			for name, t := range btree.All(m.next.topics) {
				answer(name, allPartitions(t), nil, true)
			}
		}
		for i, t := range req.Topics {
			var leaders []int32
			if designated != nil {
				leaders = designated[i]
			}
			answer(t.Topic, t.Partitions, leaders, false)
		}
		if len(records) > maxRecordsPerOp {
			return Result{}, errTooLarge
		}
		return Result{Records: records, Response: resp}, nil
	}
}

// electLeader considers all replicas if only is NoBroker.
func (m *Machine) electLeader(topic string, index int32, how election, only BrokerID) (logrecord.ClusterRecord, *Error) {
	t, found := m.next.topic(topic)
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
	if how == electPreferred && p.Leader == p.Replicas[0] {
		return nil, withDefaultMessage(kerr.ElectionNotNeeded)
	}
	// A designated replica, which may lack committed records, would replace a leader that has them.
	if how == electUnclean && p.Leader != NoBroker {
		return nil, withDefaultMessage(kerr.ElectionNotNeeded)
	}
	mayLead := m.mayLead(m.next.active)
	if how == electUnclean && !slices.ContainsFunc(p.Replicas, func(id BrokerID) bool { return mayLead(*p, id) }) {
		// The live replicas have lost their directories. Accept the data loss and elect an empty
		// one.
		mayLead = func(_ Partition, id BrokerID) bool { return m.next.active(id) }
	}
	if only != NoBroker {
		// Its directory counts as offline while it declines to lead with a log that has lost records.
		mayLead = func(p Partition, id BrokerID) bool {
			return id == only && slices.Contains(p.Replicas, id) && m.next.active(id)
		}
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
