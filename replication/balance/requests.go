package balance

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/topicpartition"
)

// Requests are what starts some moves, in the order in which to send them. A field is nil if no move
// needs it.
type Requests struct {
	// Reassign forbids a change of the replication factor, so a plan from outdated metadata cannot make one.
	Reassign *kmsg.AlterPartitionAssignmentsRequest
	// Elect hands the leadership to the new preferred leaders of the moves that copy nothing.
	Elect     *kmsg.ElectLeadersRequest
	Transfers []TransferRequest
}

// TransferRequest is a request for one broker.
type TransferRequest struct {
	Broker  int32
	Request *kmsg.AlterReplicaLogDirsRequest
}

// NewRequests returns the requests for moves. A move without Replicas cancels a reassignment.
func NewRequests(moves []Move) (r Requests) {
	reassign, elect := kmsg.NewPtrAlterPartitionAssignmentsRequest(), kmsg.NewPtrElectLeadersRequest()
	reassign.AllowReplicationFactorChange = false
	for _, m := range slices.SortedFunc(slices.Values(moves), func(a, b Move) int { return a.ID().Compare(b.ID()) }) {
		if t := m.Transfer; t != nil {
			r.Transfers = append(r.Transfers, TransferRequest{t.Broker, &kmsg.AlterReplicaLogDirsRequest{Dirs: []kmsg.AlterReplicaLogDirsRequestDir{{
				Dir: t.To, Topics: []kmsg.AlterReplicaLogDirsRequestDirTopic{{Topic: m.Topic, Partitions: []int32{m.Partition}}},
			}}}})
			continue
		}
		if n := len(reassign.Topics); n == 0 || reassign.Topics[n-1].Topic != m.Topic {
			reassign.Topics = append(reassign.Topics, kmsg.AlterPartitionAssignmentsRequestTopic{Topic: m.Topic})
		}
		reassigned := &reassign.Topics[len(reassign.Topics)-1]
		reassigned.Partitions = append(reassigned.Partitions, kmsg.AlterPartitionAssignmentsRequestTopicPartition{Partition: m.Partition, Replicas: m.Replicas})
		r.Reassign = reassign
		if m.Reason != ReasonLeader {
			continue
		}
		if n := len(elect.Topics); n == 0 || elect.Topics[n-1].Topic != m.Topic {
			elect.Topics = append(elect.Topics, kmsg.ElectLeadersRequestTopic{Topic: m.Topic})
		}
		elected := &elect.Topics[len(elect.Topics)-1]
		elected.Partitions = append(elected.Partitions, m.Partition)
		r.Elect = elect
	}
	return r
}

// Refusal is an error code in a response to one of Requests.
type Refusal struct {
	ID      topicpartition.Name // without a topic if the whole request was refused
	Code    int16
	Message *string
}

// Subject completes "cannot move".
func (r Refusal) Subject() string {
	if r.ID.Topic == "" {
		return "partitions"
	}
	return r.ID.String()
}

// FirstRefusal returns the first error in a response to Reassign or to a transfer. Its Code is 0 if
// there is none.
func FirstRefusal(response kmsg.Response) Refusal {
	switch r := response.(type) {
	case *kmsg.AlterPartitionAssignmentsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					return Refusal{topicpartition.Of(t.Topic, p.Partition), p.ErrorCode, p.ErrorMessage}
				}
			}
		}
		return Refusal{Code: r.ErrorCode, Message: r.ErrorMessage}
	case *kmsg.AlterReplicaLogDirsResponse:
		for _, t := range r.Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode != 0 {
					return Refusal{ID: topicpartition.Of(t.Topic, p.Partition), Code: p.ErrorCode}
				}
			}
		}
	}
	return Refusal{}
}
