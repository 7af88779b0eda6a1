package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
)

// DescribeTransactions, version 0 (KIP-664).
//
// Differences from Apache Kafka: none.

func (h *Handlers) describeTransactions(c *pipeline.Context, request *kmsg.DescribeTransactionsRequest) pipeline.Reply {
	response := request.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	response.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(request.TransactionalIDs))
	reply, complete := c.PendingReply()
	size := h.NewResponseSize()
	all := newCountdown(len(request.TransactionalIDs), func() {
		if size.Over() {
			complete(size.TooLarge())
			return
		}
		complete(pipeline.Respond(response))
	})
	for i, id := range request.TransactionalIDs {
		described := &response.TransactionStates[i]
		fail := func(err error) {
			*described = kmsg.NewDescribeTransactionsResponseTransactionState()
			described.TransactionalID, described.ErrorCode = id, c.Code(err)
			all.done()
		}
		if err := c.Require(acl.Describe, acl.TransactionalID, id); err != nil {
			fail(err)
			continue
		}
		if id == "" {
			fail(kerr.InvalidRequest)
			continue
		}
		h.txns.Submit(id, func(m *txn.Machine, _ int64) (machine.Effects, error) {
			if !size.Over() {
				*described = m.Describe(id)
				size.Add(describedTransactionBytes(described))
			}
			return machine.Effects{}, nil
		}, func(err error) {
			if err != nil {
				fail(err)
				return
			}
			described.Topics = slices.DeleteFunc(described.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return !c.May(acl.Describe, acl.Topic, t.Topic)
			})
			all.done()
		})
	}
	return reply
}
