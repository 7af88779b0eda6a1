package api

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/internal/auth/acl"
)

// DescribeTransactions, version 0 (KIP-664).
//
// Differences from Apache Kafka: none.

func (h *Handlers) describeTransactions(c *Context, request *kmsg.DescribeTransactionsRequest) Reply {
	response := request.ResponseKind().(*kmsg.DescribeTransactionsResponse)
	response.TransactionStates = make([]kmsg.DescribeTransactionsResponseTransactionState, len(request.TransactionalIDs))
	reply, complete := c.PendingReply()
	size := h.newResponseSize()
	all := newCountdown(len(request.TransactionalIDs), func() {
		if size.over() {
			complete(size.tooLarge())
			return
		}
		complete(Respond(response))
	})
	for i, id := range request.TransactionalIDs {
		described := &response.TransactionStates[i]
		fail := func(err error) {
			*described = kmsg.NewDescribeTransactionsResponseTransactionState()
			described.TransactionalID, described.ErrorCode = id, c.code(err)
			all.done()
		}
		if err := c.require(acl.Describe, acl.TransactionalID, id); err != nil {
			fail(err)
			continue
		}
		if id == "" {
			fail(kerr.InvalidRequest)
			continue
		}
		h.txns.Submit(id, func(m *txn.Machine, _ int64) (machine.Effects, error) {
			if !size.over() {
				*described = m.Describe(id)
				size.add(describedTransactionBytes(described))
			}
			return machine.Effects{}, nil
		}, func(err error) {
			if err != nil {
				fail(err)
				return
			}
			described.Topics = slices.DeleteFunc(described.Topics, func(t kmsg.DescribeTransactionsResponseTransactionStateTopic) bool {
				return !c.may(acl.Describe, acl.Topic, t.Topic)
			})
			all.done()
		})
	}
	return reply
}
