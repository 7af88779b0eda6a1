package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
)

// ListTransactions, versions 0 to 2 (KIP-664).
//
//	1   only transactions that have been open for some time (KIP-994)
//	2   only transactional ids that match a pattern (KIP-1152)
//
// It lists the transactional ids of which this node is the coordinator: clients ask all brokers.
//
// Differences from Apache Kafka: none.

func (h *Handlers) listTransactions(c *pipeline.Context, request *kmsg.ListTransactionsRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.ListTransactionsResponse)
	filter, unknown, err := txn.NewFilter(request)
	if err != nil {
		response.ErrorCode = c.Code(err)
		return pipeline.Respond(response)
	}
	response.UnknownStateFilters = unknown
	reply, complete := c.Pending()
	type state = kmsg.ListTransactionsResponseTransactionState
	list := func(m *txn.Machine, nowMs int64) []state { return m.List(nowMs, filter) }
	listAll(h.Transactions, list, func(listed []state, err error) {
		response.ErrorCode = c.Code(err)
		response.TransactionStates = slices.DeleteFunc(listed, func(t state) bool { return !c.May(acl.Describe, acl.TransactionalID, t.TransactionalID) })
		complete(response)
	})
	return reply
}
