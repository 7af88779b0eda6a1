package tests

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/transactions"
)

func lastStableOffset(w *brokertest.Cluster) int64 {
	listed, err := w.Admin.ListCommittedOffsets(w.Context(), "t")
	w.Must(err)
	return listed["t"][0].Offset
}

func TestAbortEndsOnlyAnOpenTransaction(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		ctx := w.Context()
		w.Must(w.Admin.CreateTopic(ctx, 1, 3, nil, "t"))
		idle := w.Begin("idle", "t")
		w.Must(idle.EndTransaction(ctx, kgo.TryCommit))
		crashed := w.Begin("crashed", "t")
		w.Pass(time.Second)
		w.Equal(lastStableOffset(w), "2")

		listed, err := transactions.List(ctx, w.Kafka, transactions.Filter{Pattern: "cr.*"})
		w.Must(err)
		w.Equal(fmt.Sprintln(len(listed), listed[0].ID, listed[0].State), "1 crashed Ongoing\n")

		aborted, err := transactions.Abort(ctx, w.Kafka, "crashed")
		w.Must(err)
		w.Equal(aborted.Partitions.Sorted(), "[{t [0]}]")
		w.Equal(lastStableOffset(w), "4")
		w.Equal(crashed.EndTransaction(ctx, kgo.TryCommit) != nil, "true")

		_, err = transactions.Abort(ctx, w.Kafka, "idle")
		w.Equal(errors.Is(err, transactions.ErrNotOpen), "true")
		w.Must(idle.BeginTransaction())
		w.Must(idle.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())

		_, err = transactions.Abort(ctx, w.Kafka, "unknown")
		w.Equal(errors.Is(err, kerr.TransactionalIDNotFound), "true")
	})
}

func TestOnlyATransactionWithoutACoordinatorHangs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		w.Must(w.Admin.CreateTopic(ctx, 1, 1, nil, "t"))
		w.Hang("t", 4711)
		w.Begin("live", "t")
		now := time.Now().UnixMilli()
		w.Equal(fmt.Sprint(transactions.FindHanging(ctx, w.Kafka, transactions.Search{IdleSinceMs: now - 60_000})), "[] <nil>")
		hanging, err := transactions.FindHanging(ctx, w.Kafka, transactions.Search{IdleSinceMs: now})
		w.Must(err)
		w.Equal(fmt.Sprint(len(hanging), hanging[0].ID, hanging[0].StartOffset), "1 4711 0")

		live, err := transactions.OpenAt(ctx, w.Kafka, "t", 0, 1)
		w.Must(err)
		w.Equal(transactions.AbortHanging(ctx, w.Kafka, live), `the transaction is not hanging: it belongs to the transactional ID "live"`)
		w.Must(transactions.AbortHanging(ctx, w.Kafka, hanging[0]))
		w.Equal(lastStableOffset(w), "1")
		_, err = transactions.OpenAt(ctx, w.Kafka, "t", 0, 0)
		w.Equal(errors.Is(err, transactions.ErrNotOpen), "true")
	}, "transaction.partition.verification.enable=false")
}
