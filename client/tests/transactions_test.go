package tests

import (
	"errors"
	"fmt"
	"hash/crc32"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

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

// hang writes a transactional batch that no coordinator knows of.
func hang(w *brokertest.Cluster, producerID int64) {
	batch := kmsg.RecordBatch{
		Magic: 2, Attributes: 0x10, ProducerID: producerID, NumRecords: 1, Records: []byte{12, 0, 0, 0, 1, 1, 0},
		FirstTimestamp: time.Now().UnixMilli(), MaxTimestamp: time.Now().UnixMilli(),
	}
	encoded := batch.AppendTo(nil)
	batch.Length = int32(len(encoded) - 12)
	batch.CRC = int32(crc32.Checksum(encoded[21:], crc32.MakeTable(crc32.Castagnoli)))
	request := kmsg.NewPtrProduceRequest()
	request.Acks = -1
	request.TransactionID = new("ghost")
	request.Topics = []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch.AppendTo(nil)}}}}
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Produce), 11) // later versions add the partition to the transaction
	response, err := request.RequestWith(w.Context(), w.Client(kgo.MaxVersions(versions)))
	w.Must(err)
	w.Equal(response.Topics[0].Partitions[0].ErrorCode, "0")
}

func TestOnlyATransactionWithoutACoordinatorHangs(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		ctx := w.Context()
		w.Must(w.Admin.CreateTopic(ctx, 1, 1, nil, "t"))
		hang(w, 4711)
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
