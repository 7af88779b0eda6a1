package api

import (
	"cmp"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/produce"
	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/txnflow"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
)

// TxnOffsetCommit, versions 0 to 6.
//
//	1   like 0
//	2   leader epochs
//	3   flexible; member id, instance id and generation (KIP-447)
//	4   TRANSACTION_ABORTABLE (KIP-890)
//	5   adds the group to the transaction, as AddOffsetsToTxn does (transaction version 2,
//	    KIP-890)
//	6   topic ids instead of names, and GROUP_ID_NOT_FOUND (KIP-1319)
//
// Offsets stay pending until the transaction commits. A transaction's first commit for a group is
// verified with the transaction coordinator.
//
// Differences from Apache Kafka: results are in the order of the request; Kafka puts rejected
// topics first.

// Versions of TxnOffsetCommit.
const (
	firstOffsetsLoading   = 2 // adds COORDINATOR_LOAD_IN_PROGRESS
	firstOffsetsAbortable = 4 // adds TRANSACTION_ABORTABLE
	firstOffsetsV2        = 5 // adds transaction version 2
	firstOffsetsTopicID   = 6 // adds topic ids
)

func (h *Handlers) txnOffsetCommit(c *pipeline.Context, request *kmsg.TxnOffsetCommitRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.TxnOffsetCommitResponse)
	response.Topics = make([]kmsg.TxnOffsetCommitResponseTopic, 0, len(request.Topics))
	known := *request
	known.Topics = nil
	var places [][]*kmsg.TxnOffsetCommitResponseTopicPartition // the response entry of each partition in known.Topics
	image := h.Controller.Image()
	requestDenied := requireTxnGroup(c, request.TransactionalID, request.Group)
	for _, t := range request.Topics {
		if len(t.Partitions) == 0 {
			continue
		}
		results := make([]kmsg.TxnOffsetCommitResponseTopicPartition, len(t.Partitions))
		response.Topics = append(response.Topics, kmsg.TxnOffsetCommitResponseTopic{Topic: t.Topic, TopicID: t.TopicID, Partitions: results})
		byID := c.Version >= firstOffsetsTopicID
		if byID {
			t.Topic = h.TopicName(t.TopicID)
		}
		topic, exists := image.Topic(t.Topic)
		denied := cmp.Or(requestDenied, c.RequireTopic(acl.Read, t.Topic, t.TopicID, byID))
		asked := t.Partitions
		t.Partitions = nil
		var place []*kmsg.TxnOffsetCommitResponseTopicPartition
		for j, p := range asked {
			results[j].Partition = p.Partition
			switch {
			case denied != nil:
				results[j].ErrorCode = c.Code(denied)
			case !exists && byID:
				results[j].ErrorCode = kerr.UnknownTopicID.Code
			case !exists || p.Partition < 0 || int(p.Partition) >= len(topic.Partitions):
				results[j].ErrorCode = kerr.UnknownTopicOrPartition.Code
			default:
				t.Partitions = append(t.Partitions, p)
				place = append(place, &results[j])
			}
		}
		if len(t.Partitions) > 0 {
			t.TopicID = topic.ID
			known.Topics = append(known.Topics, t)
			places = append(places, place)
		}
	}
	if len(known.Topics) == 0 {
		reportRefusedTxnOffsets(c, request.Group, response)
		return pipeline.Respond(response)
	}
	reply, complete := c.Pending()
	h.commitInTransaction(c.Version, &known, true, func(committed *kmsg.TxnOffsetCommitResponse, err error) {
		if c.Version < firstOffsetsLoading && errors.Is(err, kerr.CoordinatorLoadInProgress) {
			err = kerr.CoordinatorNotAvailable
		}
		for i, place := range places {
			for j, result := range place {
				if err != nil {
					result.ErrorCode = c.Code(err)
				} else {
					result.ErrorCode = committed.Topics[i].Partitions[j].ErrorCode
				}
			}
		}
		reportRefusedTxnOffsets(c, known.Group, response)
		complete(response)
	})
	return reply
}

// commitInTransaction adds the group to the transaction, or verifies it, and then stores the
// offsets. mayWait is false once the request has waited for a check of its producer.
func (h *Handlers) commitInTransaction(version int16, request *kmsg.TxnOffsetCommitRequest, mayWait bool, done func(*kmsg.TxnOffsetCommitResponse, error)) {
	if request.Group == "" {
		done(nil, kerr.InvalidGroupID)
		return
	}
	index := h.groupPartition(request.Group)
	replica, err := h.Replicas.Get(group.Topic, index)
	if err != nil {
		done(nil, machine.OperationError(backend.KafkaError(err)))
		return
	}
	producer := producerOf(request.ProducerID, request.ProducerEpoch)
	open, asOf, in, err := replica.OpenTransaction(producer.ID, producer.Epoch, record.NoSequence)
	if err != nil {
		done(nil, machine.OperationError(backend.KafkaError(err)))
		return
	}
	if mayWait && h.ProducerChecks.Unchecked(group.Topic, index, producer.ID) {
		h.ProducerChecks.Await(func() { h.commitInTransaction(version, request, false, done) })
		return
	}
	v := h.txns.Verification(produce.TransactionVersionOf(version, firstOffsetsV2), record.NoOffset)
	store := func() {
		var committed *kmsg.TxnOffsetCommitResponse
		h.submitGroup(request.Group, func(m *group.Machine, nowMs int64) (effects machine.Effects, err error) {
			committed, effects, err = m.CommitTransactionalOffsets(nowMs, request, v)
			return effects, err
		}, func(err error) { done(committed, err) })
	}
	if open || !v.Required {
		store()
		return
	}
	v.AsOf, v.LeaderEpoch = asOf, in
	joining := txnflow.Joining(group.Topic, index, replica, record.NoSequence, v)
	h.txns.Join(request.TransactionalID, producer, txnflow.Participants{joining}, v.TransactionVersion, func(err error) {
		if err = cmp.Or(err, joining.Err); err != nil {
			done(nil, machine.OperationError(produce.JoinError(err, version >= firstOffsetsAbortable)))
			return
		}
		store()
	})
}
