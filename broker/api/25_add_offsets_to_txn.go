package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
)

// AddOffsetsToTxn, versions 0 to 4.
//
//	1: like 0. 2: PRODUCER_FENCED. 3: flexible. 4: TRANSACTION_ABORTABLE (KIP-890).
//
// With transaction version 1, clients use it to add a group's partition of __consumer_offsets to
// the transaction.
//
// Differences from Apache Kafka: none.

func (h *Handlers) addOffsetsToTxn(c *pipeline.Context, request *kmsg.AddOffsetsToTxnRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.AddOffsetsToTxnResponse)
	if err := requireTxnGroup(c, request.TransactionalID, request.Group); err != nil {
		return pipeline.Respond(c.Failed(request, err))
	}
	if request.TransactionalID == "" {
		response.ErrorCode = kerr.InvalidRequest.Code
		return pipeline.Respond(response)
	}
	add := txn.AddRequest{
		TransactionalID: request.TransactionalID,
		Producer:        producerOf(request.ProducerID, request.ProducerEpoch),
		Partitions:      []txn.TopicPartitions{{Topic: group.Topic, Partitions: []int32{h.groupPartition(request.Group)}}},
	}
	reply, complete := c.Pending()
	h.txns.Submit(add.TransactionalID, func(m *txn.Machine, nowMs int64) (machine.Effects, error) {
		return m.AddPartitions(nowMs, add)
	}, func(err error) {
		response.ErrorCode = c.Code(unfenced(err, c.Version >= firstAddFenced))
		complete(response)
	})
	return reply
}
