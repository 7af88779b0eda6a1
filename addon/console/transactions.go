package console

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/web"
	"sluice/client/transactions"
)

type transaction struct {
	ID            string           `json:"id"`
	State         string           `json:"state"`
	ProducerID    int64            `json:"producer_id,string"`
	ProducerEpoch int16            `json:"producer_epoch"`
	Coordinator   int32            `json:"coordinator"`
	StartMs       int64            `json:"start_ms"`
	TimeoutMs     int32            `json:"timeout_ms"`
	Partitions    []topicPartition `json:"partitions"`
	More          int              `json:"more,omitempty" doc:"The partitions that a page leaves out."`
}

type transactionList struct {
	paged
	Transactions []transaction `json:"transactions"`
	Unreachable  []int32       `json:"unreachable"`
}

// allTransactions is listTransactions for a caller that needs all of them or an error.
func (c *call) allTransactions(empty) ([]transaction, error) {
	c.patient = true
	list, err := c.listTransactions(paging{})
	return list.Transactions, cmp.Or(err, errUnreachable(list.Unreachable))
}

func (c *call) listTransactions(q paging) (list transactionList, _ error) {
	byBroker, unreachable := question[[]transaction]{key: c.userKey("transactions"), ask: c.openTransactions}.askAll(c)
	open := slices.Concat(slices.Collect(maps.Values(byBroker))...)
	slices.SortFunc(open, func(a, b transaction) int { return cmp.Compare(a.ID, b.ID) })
	// Two brokers may list a transaction while its coordinator moves.
	open = slices.CompactFunc(open, func(a, b transaction) bool { return a.ID == b.ID })
	list.Transactions, list.paged = transactionListing().cut(q, open)
	list.Unreachable = unreachable
	return list, nil
}

// openTransactions returns those that one broker coordinates.
func (c *call) openTransactions(ctx context.Context, broker int32) (open []transaction, err error) {
	listed, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, c.client.Broker(int(broker)))
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, t := range listed.TransactionStates {
		if transactions.State(t.TransactionState).Open() {
			ids = append(ids, t.TransactionalID)
		}
	}
	described, err := transactions.DescribeAll(ctx, c.client, ids...)
	for _, d := range described {
		if !d.State.Open() { // it ended in between
			continue
		}
		t := transaction{
			ID: d.ID, State: string(d.State), ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
			Coordinator: d.Coordinator, StartMs: d.StartMs - c.node.ClockOffsetMs, TimeoutMs: d.TimeoutMs,
			Partitions: sortedPartitions(d.Partitions),
		}
		open = append(open, t)
	}
	return open, cmp.Or(kerr.ErrorForCode(listed.ErrorCode), err)
}

type transactionName struct {
	ID string `query:"id" json:"-" doc:"The transactional ID."`
}

func (c *call) abortTransaction(q transactionName) (empty, error) {
	_, err := transactions.Abort(c, c.client, q.ID)
	if errors.Is(err, transactions.ErrNotOpen) || errors.Is(err, transactions.ErrCommitted) {
		return empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return empty{}, refusal(err)
}

// hangingIdleTime is the default of transaction.max.timeout.ms, by which a coordinator would have
// ended a transaction that it knows.
const hangingIdleTime = 15 * time.Minute

// hangingTransaction is open in a partition, although no coordinator has it.
type hangingTransaction struct {
	topicPartition
	ProducerID  int64 `json:"producer_id,string"`
	StartOffset int64 `json:"start_offset,string"`
	LastWriteMs int64 `json:"last_write_ms"`
}

// listHanging searches the partitions whose last stable offset is behind, in the user's topics.
func (c *call) listHanging(empty) (hanging []hangingTransaction, err error) {
	visible, err := c.metadata()
	if err != nil {
		return nil, err
	}
	all, _ := c.reports(reportQuery{AllTopics: true})
	search := transactions.Search{IdleSinceMs: time.Now().Add(-hangingIdleTime).UnixMilli()}
	for _, t := range visible {
		held := func(p kmsg.MetadataResponseTopicPartition) bool {
			return all[p.Leader].Logs[*t.Topic][p.Partition].Unstable > 0
		}
		if slices.ContainsFunc(t.Partitions, held) {
			search.Topics = append(search.Topics, *t.Topic)
		}
	}
	if len(search.Topics) == 0 {
		return nil, nil
	}
	producers, err := transactions.FindHanging(c, c.client, search)
	for _, p := range producers {
		hanging = append(hanging, hangingTransaction{topicPartition{p.Topic, p.Partition}, p.ID, p.StartOffset, p.LastTimestampMs})
	}
	return hanging, refusal(err)
}

func (c *call) abortHanging(q recordPosition) (empty, error) {
	producer, err := transactions.OpenAt(c, c.client, q.Topic, q.Partition, q.Offset)
	if err == nil {
		err = transactions.AbortHanging(c, c.client, producer)
	}
	if errors.Is(err, transactions.ErrNotOpen) || errors.As(err, new(*transactions.NotHangingError)) {
		return empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return empty{}, refusal(err)
}
