package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/api/produce"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
)

// EndTxn, versions 0 to 5.
//
//	1   like 0
//	2   PRODUCER_FENCED
//	3   flexible
//	4   TRANSACTION_ABORTABLE (KIP-890)
//	5   the producer's next epoch in the response, or its next producer id when epochs are used
//	    up: transaction version 2 (KIP-890)
//
// Differences from Apache Kafka: Kafka responds when the decision is committed, and the producer's
// next request may get CONCURRENT_TRANSACTIONS until all markers are written. Sluice waits up to a
// second for the markers.

const (
	firstEndFenced = 2 // adds PRODUCER_FENCED
	firstEndV2     = 5 // adds transaction version 2
)

func (h *Handlers) endTxn(c *pipeline.Context, request *kmsg.EndTxnRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.EndTxnResponse)
	response.ProducerID, response.ProducerEpoch = int64(record.NoProducerID), int16(record.NoProducerEpoch)
	if err := c.Require(acl.Write, acl.TransactionalID, request.TransactionalID); err != nil {
		response.ErrorCode = c.Code(err)
		return pipeline.Respond(response)
	}
	if request.TransactionalID == "" {
		response.ErrorCode = kerr.InvalidRequest.Code
		return pipeline.Respond(response)
	}
	end := txn.EndRequest{
		TransactionalID:    request.TransactionalID,
		Producer:           producerOf(request.ProducerID, request.ProducerEpoch),
		Commit:             request.Commit,
		TransactionVersion: produce.TransactionVersionOf(c.Version, firstEndV2),
	}
	reply, complete := c.Pending()
	op := func(m *txn.Machine, nowMs int64, t machine.Token, newProducerID record.ProducerID) (machine.Effects, error) {
		with := end
		with.NewProducerID = newProducerID
		return m.EndTxn(nowMs, with, t)
	}
	done := func(p machine.Producer, err error) {
		response.ErrorCode = c.Code(unfenced(err, c.Version >= firstEndFenced))
		response.ProducerID, response.ProducerEpoch = int64(p.ID), int16(p.Epoch)
		complete(response)
	}
	// Writes pipelined before EndTxn belong to the transaction, so wait for them.
	h.queues.After(end.Producer.ID, func() { h.txns.Park(end.TransactionalID, op, done) })
	return reply
}
