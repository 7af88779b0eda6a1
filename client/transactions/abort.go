package transactions

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/retry"
)

// completionBackoff is the delay between looks at a transaction whose markers are being written.
const completionBackoff = 50 * time.Millisecond

// ErrNotOpen means that there was no transaction to abort.
var ErrNotOpen = errors.New("no transaction is open")

// ErrCommitted means that the producer's commit came before the abort.
var ErrCommitted = errors.New("the producer has committed the transaction")

// NotHangingError is AbortHanging's refusal of a transaction that a coordinator will end.
type NotHangingError struct{ ID string }

func (e *NotHangingError) Error() string {
	return fmt.Sprintf("the transaction is not hanging: it belongs to the transactional ID %q", e.ID)
}

// Abort aborts the open transaction of a transactional ID in all of its partitions, and fences its
// producer. It returns the transaction as it was, once the markers are written. Without an open
// transaction it fences no producer and returns ErrNotOpen. The caller needs WRITE on the ID.
func Abort(ctx context.Context, cl *kgo.Client, id string) (Transaction, error) {
	target, err := Describe(ctx, cl, id)
	if err != nil {
		return target, err
	}
	if !target.State.Open() {
		return target, ErrNotOpen
	}
	// Only the transaction seen first is fenced. Repeating InitProducerId until it succeeds, as a
	// producer does, would also fence an application that has restarted meanwhile.
	now := target
	for attempt := range retry.Every(completionBackoff).Loop(ctx) {
		if attempt > 1 {
			now, err = Describe(ctx, cl, id)
			if err != nil {
				return target, err
			}
		}
		switch {
		case now.StartMs != target.StartMs || now.ProducerID != target.ProducerID:
			return target, nil
		case now.State == PrepareCommit || now.State == CompleteCommit:
			return target, ErrCommitted
		case !now.State.Open():
			return target, nil
		case now.State == Ongoing:
			if err := fence(ctx, cl, target); err != nil {
				return target, err
			}
		}
	}
	return target, client.Failed("complete the abort", ctx.Err(), "")
}

// fence makes the coordinator begin the abort, which it reports as CONCURRENT_TRANSACTIONS. Success
// means that the transaction had ended by itself, with an outcome that is no longer known.
func fence(ctx context.Context, cl *kgo.Client, t Transaction) error {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID = &t.ID
	request.TransactionTimeoutMillis = 1 // below any transaction.max.timeout.ms; each producer sets its own
	response, err := request.RequestWith(ctx, cl)
	if err == nil {
		err = kerr.ErrorForCode(response.ErrorCode)
	}
	switch {
	case err == nil:
		return ErrNotOpen
	case errors.Is(err, kerr.ConcurrentTransactions):
		return nil
	}
	return client.Failed(fmt.Sprintf("abort the transaction of %q", t.ID), err, "")
}

// AbortHanging aborts a transaction that FindHanging or OpenAt has returned. It returns a
// *NotHangingError if a coordinator holds the transaction, which could still commit elsewhere.
func AbortHanging(ctx context.Context, cl *kgo.Client, p Producer) error {
	owners, err := ownersOf(ctx, cl, []Producer{p})
	if err != nil {
		return err
	}
	if id := owners[p]; id != "" {
		return &NotHangingError{id}
	}
	return WriteAbortMarker(ctx, cl, p)
}

// WriteAbortMarker ends the producer's transaction in one partition without asking any coordinator.
// The caller needs ALTER on the cluster.
func WriteAbortMarker(ctx context.Context, cl *kgo.Client, p Producer) error {
	marker := kmsg.NewWriteTxnMarkersRequestMarker()
	marker.ProducerID = p.ID
	marker.ProducerEpoch = p.Epoch
	marker.CoordinatorEpoch = max(p.CoordinatorEpoch, 0)
	marker.Topics = []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: p.Topic, Partitions: []int32{p.Partition}}}
	request := kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{marker}}
	attempt := fmt.Sprintf("abort the transaction of producer %d in %s-%d", p.ID, p.Topic, p.Partition)
	response, err := request.RequestWith(ctx, cl)
	if err != nil {
		return client.Failed(attempt, err, "")
	}
	for _, m := range response.Markers {
		for _, t := range m.Topics {
			for _, result := range t.Partitions {
				return client.Refused(attempt, result.ErrorCode, nil)
			}
		}
	}
	return client.Failed(attempt, errors.New("the response omits the partition"), "")
}
