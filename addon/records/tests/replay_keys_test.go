package tests

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/pipeline"
	"sluice/addon/records/replay"
	"sluice/broker/brokertest"
	"sluice/client/offsets"
)

// updateKeys writes values and tombstones to t in transactions, and aborts some.
func updateKeys(w *brokertest.Cluster, random *rand.Rand, keys pipeline.Partitioner) {
	producer := w.Client(kgo.TransactionalID("updater"), kgo.RecordPartitioner(&pipeline.Placer{Keys: keys}))
	defer producer.Close()
	for transaction := range 6 {
		w.Must(producer.BeginTransaction())
		var records []*kgo.Record
		for range 15 {
			value := [][]byte{nil, fmt.Append(nil, random.Int())}[min(random.IntN(5), 1)]
			records = append(records, &kgo.Record{Topic: "t", Partition: -1, Key: fmt.Append(nil, "sku", random.IntN(20)), Value: value})
		}
		w.Must(producer.ProduceSync(w.Context(), records...).FirstErr())
		w.Must(producer.EndTransaction(w.Context(), transaction%3 != 2))
		w.Pass(2 * time.Second)
	}
}

func byPartition(records []*kgo.Record) map[int32][]string {
	lists := map[int32][]string{}
	for _, r := range records {
		lists[r.Partition] = append(lists[r.Partition], fmt.Sprintf("%s=%#v", r.Key, r.Value))
	}
	return lists
}

// A copy of a topic that has grown and been compacted has the same committed records in the same
// partitions, whichever client has placed them. A copy from -N has the last N of each partition.
func TestCopyOfAGrownAndCompactedTopic(t *testing.T) {
	t.Parallel()
	for seed, keys := range pipeline.Partitioners() {
		t.Run(string(keys), func(t *testing.T) {
			brokertest.Run(t, 1, func(w *brokertest.Cluster) {
				random := rand.New(rand.NewPCG(uint64(seed), 2))
				w.CreateTopic("t", 2, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01", "delete.retention.ms=999999999")
				updateKeys(w, random, keys)
				w.AddPartitions("t", 3)
				updateKeys(w, random, keys)
				w.Pass(time.Minute)
				source := w.CommittedRecords("t")
				w.Equal(len(source) < 120, "true") // of the 120 that were committed

				job, state := copyJob(w)
				w.Must(job.Run(w.Context(), state))
				want := byPartition(source)
				w.Equal(byPartition(w.CommittedRecords("u")), fmt.Sprint(want))

				job.Target.Name = "last"
				state, err := replay.Plan(w.Context(), job.Source, nil, offsets.BeforeEnd(3), offsets.End)
				w.Must(err)
				w.Must(job.Run(w.Context(), state))
				for p, list := range want {
					want[p] = list[max(len(list)-3, 0):]
				}
				w.Equal(byPartition(w.CommittedRecords("last")), fmt.Sprint(want))
			})
		})
	}
}

// Compaction removes the rest of the range while the copy is interrupted.
func TestACopyThatCompactionOvertakesMissesNoKeySilently(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", 1, "cleanup.policy=compact", "segment.ms=1000", "min.cleanable.dirty.ratio=0.01")
		w.Send("t", "a:1", "b:1", "c:1")
		job, state := copyJob(w)
		_, bounded := copyJob(w)
		job.CatchUp = true
		job.Max = 1
		w.Must(job.Run(w.Context(), state))
		w.Send("t", "b:2", "c:2")
		w.Pass(2 * time.Second)
		w.Send("t", "d:1")
		w.Pass(time.Minute)

		job.Max = 0
		w.Must(job.Run(w.Context(), state))
		w.Equal(byPartition(w.CommittedRecords("u")), fmt.Sprint(byPartition(w.CommittedRecords("t"))))
		w.Send("t", "e:1")
		w.Must(job.Run(w.Context(), state))
		w.Equal(state.Copied, "4") // a finished copy stays finished

		var notes []string
		job.Note = func(text string) { notes = append(notes, text) }
		job.CatchUp = false
		job.Target.Name = "bounded"
		w.Must(job.Run(w.Context(), bounded))
		w.Equal(bounded.Copied, "1")
		w.Contains(notes, "may be missing from the copy")
	})
}

func TestADryRunFindsWhatTheTargetRefuses(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", 1)
		w.CreateTopic("compacted", 1, "cleanup.policy=compact")
		w.CreateTopic("small", 1, "max.message.bytes=1000")
		noise := make([]byte, 2000)
		_, _ = rand.NewChaCha8([32]byte{}).Read(noise)
		producer := w.Client(kgo.ProducerBatchCompression(kgo.Lz4Compression()))
		for _, value := range [][]byte{make([]byte, 2000), noise} { // the first fits once it is compressed
			w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "t", Value: value}).FirstErr())
		}
		for target, want := range map[string]string{"compacted": "offset 0 of t-0: it has no key", "small": "offset 1 of t-0: it is too large"} {
			job, state := copyJob(w)
			job.Target.Name = target
			job.DryRun = true
			w.Contains(job.Run(w.Context(), state), want)
		}
	})
}

func TestAnOpenTransactionIsReportedAndNotCounted(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateTopic("t", 1)
		w.Send("t", "a:1", "b:2")
		w.Begin("open", "t")
		job, state := copyJob(w)
		for view, want := range map[offsets.View]string{offsets.Decided: "{1 3}", offsets.Committed: "{1 2}", offsets.Uncommitted: "{2 3}"} {
			ranges, err := offsets.Span{From: offsets.BeforeEnd(1), View: view}.Resolve(w.Context(), w.Kafka, offsets.Selection{"t": nil})
			w.Must(err)
			w.Equal(ranges["t"][0], want)
		}
		var notes []string
		job.Note = func(text string) { notes = append(notes, text) }
		w.Contains(job.Run(w.Context(), state), "still open")
		w.Contains(notes, "waiting for up to 30s: cannot read offset 2 of t-0: a transaction there is still open")
	})
}
