package api

import (
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
	"sluice/protocol/record"
)

// InitProducerId, versions 0 to 5. Version 6 (KIP-939) is not stable in Kafka 4.4, which does not
// advertise it either.
//
//	2  flexible
//	3  producer id and epoch, to keep them (KIP-360)
//	4  PRODUCER_FENCED
//	5  TRANSACTION_ABORTABLE (KIP-890)
//
// An idempotent producer gets a new id with epoch 0. Ids come in blocks from the controller, see
// txnflow.ProducerIDs. A transactional producer gets its id from the coordinator, with an epoch
// that fences its predecessors.
//
// Differences from Apache Kafka: with an open transaction, Kafka returns CONCURRENT_TRANSACTIONS
// once the abort is prepared. Sluice waits for the abort to complete, so the client's retry
// succeeds.

// firstInitFenced is the first version of InitProducerId with PRODUCER_FENCED.
const firstInitFenced = 4

func (h *Handlers) initProducerID(c *pipeline.Context, request *kmsg.InitProducerIDRequest) pipeline.Reply {
	if err := requireProducer(c, request.TransactionalID); err != nil {
		reportRefusedProducer(c, err)
		return pipeline.Respond(initProducerIDError(c.Code(err)))
	}
	const noProducerID, noProducerEpoch = -1, -1
	if (request.ProducerID == noProducerID) != (request.ProducerEpoch == noProducerEpoch) {
		return pipeline.Respond(initProducerIDError(kerr.InvalidRequest.Code))
	}
	if request.TransactionalID != nil {
		if *request.TransactionalID == "" {
			return pipeline.Respond(initProducerIDError(kerr.InvalidRequest.Code))
		}
		return h.initTransactional(c, request)
	}
	if id, ok := h.ProducerIDs.Take(); ok {
		return pipeline.Respond(initProducerIDOf(machine.Producer{ID: id}))
	}
	reply, complete := c.Pending()
	h.ProducerIDs.Await(func(id record.ProducerID, err error) {
		if err != nil {
			// Kafka returns this retriable error when it has no id block.
			complete(initProducerIDError(kerr.CoordinatorLoadInProgress.Code))
			return
		}
		complete(initProducerIDOf(machine.Producer{ID: id}))
	})
	return reply
}

func (h *Handlers) initTransactional(c *pipeline.Context, request *kmsg.InitProducerIDRequest) pipeline.Reply {
	init := txn.InitRequest{TransactionalID: *request.TransactionalID, TimeoutMs: request.TransactionTimeoutMillis}
	if request.ProducerID != int64(record.NoProducerID) {
		current := producerOf(request.ProducerID, request.ProducerEpoch)
		init.Current = &current
	}
	reply, complete := c.Pending()
	h.txns.Park(init.TransactionalID, func(m *txn.Machine, nowMs int64, t machine.Token, newProducerID record.ProducerID) (machine.Effects, error) {
		with := init
		with.NewProducerID = newProducerID
		return m.InitProducerID(nowMs, with, t)
	}, func(p machine.Producer, err error) {
		if err != nil {
			complete(initProducerIDError(c.Code(unfenced(err, c.Version >= firstInitFenced))))
			return
		}
		complete(initProducerIDOf(p))
	})
	return reply
}

func initProducerIDOf(p machine.Producer) *kmsg.InitProducerIDResponse {
	response := kmsg.NewPtrInitProducerIDResponse()
	response.ProducerID, response.ProducerEpoch = int64(p.ID), int16(p.Epoch)
	return response
}

func initProducerIDError(code int16) *kmsg.InitProducerIDResponse {
	response := kmsg.NewPtrInitProducerIDResponse()
	response.ErrorCode, response.ProducerID, response.ProducerEpoch = code, -1, -1
	return response
}

func requireProducer(c *pipeline.Context, transactionalID *string) error {
	if transactionalID != nil {
		return c.Require(acl.Write, acl.TransactionalID, *transactionalID)
	}
	if c.MayCluster(acl.IdempotentWrite) || c.Node().Authorizer.MayWriteSomeTopic(c.Subject()) {
		return nil
	}
	return c.RequireCluster(acl.IdempotentWrite)
}
