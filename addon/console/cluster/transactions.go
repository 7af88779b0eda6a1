package cluster

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/console/call"
	"sluice/addon/console/groups"
	"sluice/addon/console/records"
	"sluice/addon/console/report"
	"sluice/broker/web"
	"sluice/client/transactions"
)

type transaction struct {
	ID            string                `json:"id"`
	State         string                `json:"state"`
	ProducerID    int64                 `json:"producer_id,string"`
	ProducerEpoch int16                 `json:"producer_epoch"`
	Coordinator   int32                 `json:"coordinator"`
	StartMs       int64                 `json:"start_ms"`
	TimeoutMs     int32                 `json:"timeout_ms"`
	Partitions    []call.TopicPartition `json:"partitions"`
	More          int                   `json:"more,omitempty" doc:"The partitions that a page leaves out."`
}

type transactionList struct {
	call.Paged
	Transactions []transaction `json:"transactions"`
	Unreachable  []int32       `json:"unreachable"`
}

// allTransactions is listTransactions for a caller that needs all of them or an error.
func allTransactions(c *call.Call, _ call.Empty) ([]transaction, error) {
	c.Patient = true
	list, err := listTransactions(c, call.Paging{})
	return list.Transactions, cmp.Or(err, call.ErrUnreachable(list.Unreachable))
}

func listTransactions(c *call.Call, q call.Paging) (list transactionList, _ error) {
	ask := func(ctx context.Context, broker int32) ([]transaction, error) {
		return openTransactions(ctx, c, broker)
	}
	byBroker, unreachable := call.Question[[]transaction]{Key: c.UserKey("transactions"), Ask: ask}.AskAll(c)
	open := slices.Concat(slices.Collect(maps.Values(byBroker))...)
	slices.SortFunc(open, func(a, b transaction) int { return cmp.Compare(a.ID, b.ID) })
	// Two brokers may list a transaction while its coordinator moves.
	open = slices.CompactFunc(open, func(a, b transaction) bool { return a.ID == b.ID })
	list.Transactions, list.Paged = transactionListing().Cut(q, open)
	list.Unreachable = unreachable
	return list, nil
}

// openTransactions returns those that one broker coordinates.
func openTransactions(ctx context.Context, c *call.Call, broker int32) (open []transaction, err error) {
	listed, err := kmsg.NewPtrListTransactionsRequest().RequestWith(ctx, c.Client.Broker(int(broker)))
	if err != nil {
		return nil, err
	}
	var ids []string
	for _, t := range listed.TransactionStates {
		if transactions.State(t.TransactionState).Open() {
			ids = append(ids, t.TransactionalID)
		}
	}
	described, err := transactions.DescribeAll(ctx, c.Client, ids...)
	for _, d := range described {
		if !d.State.Open() { // it ended in between
			continue
		}
		t := transaction{
			ID: d.ID, State: string(d.State), ProducerID: d.ProducerID, ProducerEpoch: d.ProducerEpoch,
			Coordinator: d.Coordinator, StartMs: d.StartMs - c.Node.ClockOffsetMs, TimeoutMs: d.TimeoutMs,
			Partitions: groups.SortedPartitions(d.Partitions),
		}
		open = append(open, t)
	}
	return open, cmp.Or(kerr.ErrorForCode(listed.ErrorCode), err)
}

type transactionName struct {
	ID string `query:"id" json:"-" doc:"The transactional ID."`
}

func abortTransaction(c *call.Call, q transactionName) (call.Empty, error) {
	_, err := transactions.Abort(c, c.Client, q.ID)
	if errors.Is(err, transactions.ErrNotOpen) || errors.Is(err, transactions.ErrCommitted) {
		return call.Empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return call.Empty{}, call.Refusal(err)
}

// hangingIdleTime is the default of transaction.max.timeout.ms, by which a coordinator would have
// ended a transaction that it knows.
const hangingIdleTime = 15 * time.Minute

// hangingTransaction is open in a partition, although no coordinator has it.
type hangingTransaction struct {
	call.TopicPartition
	ProducerID  int64 `json:"producer_id,string"`
	StartOffset int64 `json:"start_offset,string"`
	LastWriteMs int64 `json:"last_write_ms"`
}

// listHanging searches the partitions whose last stable offset is behind, in the user's topics.
func listHanging(c *call.Call, _ call.Empty) (hanging []hangingTransaction, err error) {
	visible, err := c.Metadata()
	if err != nil {
		return nil, err
	}
	all, _ := report.Collect(c, report.ReportQuery{AllTopics: true})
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
	producers, err := transactions.FindHanging(c, c.Client, search)
	for _, p := range producers {
		hanging = append(hanging, hangingTransaction{call.TopicPartition{Topic: p.Topic, Partition: p.Partition}, p.ID, p.StartOffset, p.LastTimestampMs})
	}
	return hanging, call.Refusal(err)
}

func abortHanging(c *call.Call, q records.RecordPosition) (call.Empty, error) {
	producer, err := transactions.OpenAt(c, c.Client, q.Topic, q.Partition, q.Offset)
	if err == nil {
		err = transactions.AbortHanging(c, c.Client, producer)
	}
	if errors.Is(err, transactions.ErrNotOpen) || errors.As(err, new(*transactions.NotHangingError)) {
		return call.Empty{}, web.Errorf(http.StatusConflict, "%w", err)
	}
	return call.Empty{}, call.Refusal(err)
}

func transactionListing() call.Listing[transaction] {
	return call.Listing[transaction]{
		Columns: []call.ListColumn[transaction]{
			call.TextColumn("Transactional ID", func(t transaction) string { return t.ID }),
			call.TextColumn("State", func(t transaction) string { return t.State }),
			call.TextColumn("Partitions", func(t transaction) string { return call.JoinTexts(t.Partitions, call.TopicPartition.Text) }),
			call.TextColumn("Producer", func(t transaction) string { return strconv.FormatInt(t.ProducerID, 10) }),
			call.NumberColumn("Coordinator", func(t transaction) int32 { return t.Coordinator }),
			call.NumberColumn("Open for", func(t transaction) int64 { return -t.StartMs }),
			call.NumberColumn("Timeout", func(t transaction) int32 { return t.TimeoutMs }),
		},
		Nested:  func(t transaction) int { return len(t.Partitions) },
		Shorten: func(t *transaction) { t.Partitions, t.More = call.FirstNested(t.Partitions) },
	}
}
