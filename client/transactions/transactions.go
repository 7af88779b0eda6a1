// Package transactions lists, describes and aborts transactions, and finds hanging ones (KIP-664).
// It has no state.
//
// A transaction has two records: the coordinator's, under its transactional ID, and that of each
// partition it wrote to, under its producer ID. It is hanging if a partition holds it open and no
// coordinator does, because then no timeout will end it. Abort ends a transaction through its
// coordinator; AbortHanging writes a marker to one partition.
package transactions

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
)

// None stands for a time, an offset or a broker that does not apply.
const None = -1

// State is a coordinator's state of a transactional ID, as Kafka spells it.
type State string

// The states that the operations distinguish.
const (
	Ongoing           State = "Ongoing"
	PrepareCommit     State = "PrepareCommit"
	PrepareAbort      State = "PrepareAbort"
	PrepareEpochFence State = "PrepareEpochFence"
	CompleteCommit    State = "CompleteCommit"
)

// Open reports whether a transaction in this state can hold back read_committed consumers.
func (s State) Open() bool {
	return s == Ongoing || s == PrepareCommit || s == PrepareAbort || s == PrepareEpochFence
}

// Listing is a transactional ID as ListTransactions reports it.
type Listing struct {
	ID          string
	Coordinator int32
	ProducerID  int64
	State       State
}

// Transaction is the coordinator's record of a transactional ID.
type Transaction struct {
	Listing
	ProducerEpoch int16
	TimeoutMs     int32
	StartMs       int64          // Unix time of the latest transaction's start, or None
	Partitions    kadm.TopicsSet // omits topics that the caller may not describe
}

// Filter narrows a listing. The zero value selects everything.
type Filter struct {
	ProducerIDs  []int64
	LongerThanMs *int64 // since the transaction's start; needs Kafka 3.8
	Pattern      string // a regular expression for the whole ID; needs Kafka 4.1
}

// List returns the transactional IDs that the caller may describe, sorted. If only some brokers
// fail, it returns the other brokers' IDs with the first error.
func List(ctx context.Context, cl *kgo.Client, filter Filter) ([]Listing, error) {
	request := kmsg.NewPtrListTransactionsRequest()
	request.ProducerIDFilters = filter.ProducerIDs
	var neededVersion int16
	if filter.LongerThanMs != nil {
		request.DurationFilterMillis = *filter.LongerThanMs
		neededVersion = 1
	}
	if filter.Pattern != "" {
		request.TransactionalIDPattern = &filter.Pattern
		neededVersion = 2
	}
	var listed []Listing
	var failure error
	for _, shard := range cl.RequestSharded(ctx, request) {
		response, _ := shard.Resp.(*kmsg.ListTransactionsResponse)
		err := shard.Err
		if err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		if err == nil && response.Version < neededVersion { // the broker has ignored the filter
			err = kerr.UnsupportedVersion
		}
		if err != nil {
			failure = cmp.Or(failure, client.Failed("list the transactions", err, ""))
			continue
		}
		for _, t := range response.TransactionStates {
			listed = append(listed, Listing{t.TransactionalID, shard.Meta.NodeID, t.ProducerID, State(t.TransactionState)})
		}
	}
	slices.SortFunc(listed, func(a, b Listing) int { return cmp.Compare(a.ID, b.ID) })
	return listed, failure
}

// Describe returns one transactional ID. It fails with TRANSACTIONAL_ID_NOT_FOUND if the
// coordinator does not know it.
func Describe(ctx context.Context, cl *kgo.Client, id string) (Transaction, error) {
	described, err := DescribeAll(ctx, cl, id)
	if len(described) == 0 {
		return Transaction{}, cmp.Or(err, describeFailed(id, kerr.TransactionalIDNotFound))
	}
	return described[0], nil
}

// DescribeAll returns those of the transactional IDs that exist, sorted. If only some cannot be
// described, it returns the others with the first error.
func DescribeAll(ctx context.Context, cl *kgo.Client, ids ...string) ([]Transaction, error) {
	if len(ids) == 0 {
		return nil, nil
	}
	var described []Transaction
	var failure error
	for _, shard := range cl.RequestSharded(ctx, &kmsg.DescribeTransactionsRequest{TransactionalIDs: ids}) {
		if shard.Err != nil {
			failure = cmp.Or(failure, client.Failed("describe transactions", shard.Err, ""))
			continue
		}
		for _, t := range shard.Resp.(*kmsg.DescribeTransactionsResponse).TransactionStates {
			switch err := kerr.ErrorForCode(t.ErrorCode); {
			case err == nil:
				described = append(described, newTransaction(shard.Meta.NodeID, t))
			case !errors.Is(err, kerr.TransactionalIDNotFound):
				failure = cmp.Or(failure, describeFailed(t.TransactionalID, err))
			}
		}
	}
	slices.SortFunc(described, func(a, b Transaction) int { return cmp.Compare(a.ID, b.ID) })
	return described, failure
}

func describeFailed(id string, err error) error {
	return client.Failed(fmt.Sprintf("describe the transactional ID %q", id), err, "")
}

func newTransaction(coordinator int32, t kmsg.DescribeTransactionsResponseTransactionState) Transaction {
	partitions := kadm.TopicsSet{}
	for _, topic := range t.Topics {
		partitions.Add(topic.Topic, topic.Partitions...)
	}
	return Transaction{
		Listing:       Listing{t.TransactionalID, coordinator, t.ProducerID, State(t.State)},
		ProducerEpoch: t.ProducerEpoch, TimeoutMs: t.TimeoutMillis, StartMs: t.StartTimestamp, Partitions: partitions,
	}
}
