package metadata

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
)

// CreatePartitions adds partitions to topics. The response is a *kmsg.CreatePartitionsResponse with
// one result per topic name, in request order.
func CreatePartitions(req *kmsg.CreatePartitionsRequest) Op { return CreatePartitionsWithin(req, nil) }

// CreatePartitionsWithin is CreatePartitions subject to a quota.
func CreatePartitionsWithin(req *kmsg.CreatePartitionsRequest, quota MutationQuota) Op {
	return func(m *Machine, _ int64) (Result, error) {
		resp := req.ResponseKind().(*kmsg.CreatePartitionsResponse)
		named := make(map[string]int, len(req.Topics))
		for i := range req.Topics {
			named[req.Topics[i].Topic]++
		}
		tooLarge := m.createPartitionsTooLarge(req, named)
		var records []logrecord.ClusterRecord
		for i := range req.Topics {
			in := &req.Topics[i]
			count := named[in.Topic]
			if count < 0 {
				continue // duplicate; its first occurrence has the result
			}
			named[in.Topic] = -1
			out := kmsg.CreatePartitionsResponseTopic{Topic: in.Topic}
			rejected := tooLarge
			if count > 1 {
				rejected = reject(kerr.InvalidRequest, "Duplicate topic name.")
			}
			if t, found := m.next.topic(in.Topic); rejected == nil && found && m.markOf(t).Mirror != "" {
				rejected = reject(kerr.PolicyViolation, "Mirror %s copies the topic: add the partitions on its source.", m.markOf(t).Mirror)
			}
			if rejected == nil {
				var created []logrecord.ClusterRecord
				created, rejected = m.createPartitions(in, quota)
				records = append(records, created...)
			}
			if rejected != nil {
				out.ErrorCode, out.ErrorMessage = rejected.Code, rejected.message()
			}
			resp.Topics = append(resp.Topics, out)
		}
		switch {
		case len(records) > maxRecordsPerOp:
			return Result{}, errTooLarge
		case req.ValidateOnly:
			records = nil
		}
		return Result{Records: records, Response: resp}, nil
	}
}

// createPartitionsTooLarge applies the partition limit. It skips duplicate topics, which fail
// anyway.
func (m *Machine) createPartitionsTooLarge(req *kmsg.CreatePartitionsRequest, named map[string]int) *Error {
	var total int64
	for i := range req.Topics {
		if t, found := m.next.topic(req.Topics[i].Topic); found && named[req.Topics[i].Topic] == 1 {
			total += max(0, int64(req.Topics[i].Count)-int64(len(t.Partitions)))
		}
		if total > maxPartitionsPerOp {
			return reject(kerr.PolicyViolation, "Excessively large number of additional partitions per request.")
		}
	}
	return nil
}

func (m *Machine) createPartitions(in *kmsg.CreatePartitionsRequestTopic, quota MutationQuota) ([]logrecord.ClusterRecord, *Error) {
	t, found := m.next.topic(in.Topic)
	if !found {
		return nil, &Error{Code: kerr.UnknownTopicOrPartition.Code}
	}
	now := int32(len(t.Partitions))
	switch {
	case now == 0:
		return nil, reject(kerr.UnknownServerError, "Invalid state: topic %s appears to have no partitions.", in.Topic)
	case in.Count == now:
		return nil, reject(kerr.InvalidPartitions, "Topic already has %d partition(s).", now)
	case in.Count < now:
		return nil, reject(kerr.InvalidPartitions, "The topic %s currently has %d partition(s); %d would not be an increase.", in.Topic, now, in.Count)
	}
	// The number of partitions says in which of them a key's records are.
	if rejected := m.checkProtection(in.Topic, "get more partitions"); rejected != nil {
		return nil, rejected
	}
	// During a reassignment, Replicas holds both the old and the new replicas.
	additional, factor := in.Count-now, len(t.Partitions[0].targetReplicas())
	if in.Assignment != nil && len(in.Assignment) != int(additional) {
		return nil, reject(kerr.InvalidReplicaAssignment, "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.", additional, len(in.Assignment))
	}
	if rejected := quota.charge(int(additional)); rejected != nil {
		return nil, rejected
	}
	var replicas [][]BrokerID
	if in.Assignment != nil {
		if len(in.Assignment[0].Replicas) == len(t.Partitions[0].Replicas) {
			factor = len(t.Partitions[0].Replicas) // what Kafka 4.4 demands during a reassignment
		}
		for i := range in.Assignment {
			chosen := ids[BrokerID](in.Assignment[i].Replicas)
			if rejected := m.checkAssignment(chosen, factor); rejected != nil {
				return nil, rejected
			}
			if len(m.next.activeOf(chosen)) == 0 {
				return nil, allInactive(now + int32(i))
			}
			replicas = append(replicas, chosen)
		}
	} else {
		var rejected *Error
		replicas, rejected = m.place(m.withAwaited(factor), int(additional), factor)
		if rejected != nil {
			return nil, rejected
		}
	}
	records := make([]logrecord.ClusterRecord, 0, len(replicas))
	for i, r := range replicas {
		records = append(records, m.newPartition(t.ID, now+int32(i), r, m.next.activeOf(r)))
	}
	return records, nil
}
