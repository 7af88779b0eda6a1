package tests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/queue"
)

func wantError(w *brokertest.Cluster, want error) func(any, error) {
	return func(_ any, err error) {
		w.Helper()
		if !errors.Is(err, want) {
			w.Fatalf("got %v, want %v", err, want)
		}
	}
}

func TestLifecycleOnACluster(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		ctx := w.Context()
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 6, Delay: time.Hour})
		w.Send("q", "before")
		w.CreateQueue(queue.Spec{Name: "eu", Topic: "q", Bind: []string{"*.eu"}})
		wantError(w, queue.ErrExists)(w.Queues.Create(ctx, queue.Spec{Name: "q"}))
		for i := range 20 {
			w.Send("q", fmt.Sprint(i, ".eu:x"), fmt.Sprint(i, ".us:x"))
		}
		worker := w.Worker("q", "q")
		w.Take(worker, "", 0)
		w.Equal(w.Counts("q", "delayed=41").Consumers, "1")
		peeked, err := w.Queues.Peek(ctx, "eu", 19)
		w.Equal(fmt.Sprint(len(peeked), err), "19 <nil>")
		w.Equal(fmt.Sprint(w.Queues.Purge(ctx, "q")), "41 <nil>")
		w.Counts("q", "")
		w.Counts("eu", "ready=20")

		wantError(w, kerr.NonEmptyGroup)(w.Queues.Delete(ctx, "q"))
		worker.Close()
		w.Equal(fmt.Sprint(w.Queues.Delete(ctx, "q")), "{q [dlq.q] [q] queue q loses its progress: a new start at the first record runs up to 41 finished or skipped records} <nil>")
		listed, err := w.Queues.List(ctx)
		w.Equal(fmt.Sprint(len(listed), err), "1 <nil>")
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Counts("q", "ready=41")
	})
}

func TestRedrive_ResumesAndReachesOnlyItsQueue(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", FIFO: true})
		w.CreateQueue(queue.Spec{Name: "other", Topic: "q"})
		w.Send("q", "a:1 dedup-id=1", "b:2", "c:3", "d:4")
		worker := w.Worker("q", "q")
		w.Take(worker, "1 2 3 4", kgo.AckReject)
		worker.Close()

		ctx, interrupt := context.WithCancel(w.Context())
		defer interrupt()
		wantError(w, context.Canceled)(w.Queues.Redrive(ctx, "q", queue.RedriveOptions{PerSecond: 1, Progress: func(queue.Progress) { interrupt() }}))
		w.Counts("q", "ready=1 dead=3")
		started := time.Now()
		w.Equal(fmt.Sprint(w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{PerSecond: 1})), "{3 0 0} <nil>")
		w.Equal(time.Since(started).Truncate(time.Second), "2s")  // the bubble's time
		w.Must(w.Queues.DeleteProgress(w.Context(), "q.redrive")) // as when its offsets expire
		w.Counts("q", "ready=4")
		w.Counts("other", "ready=4")

		first := w.Take(w.Worker("q", "q"), "1 2 3 4", kgo.AckAccept)[0]
		w.Equal(fmt.Sprintf("%s %d", first.Headers[0], len(first.Headers)), "{dedup-id 1} 2")
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "q", Value: []byte("derived"), Headers: first.Headers}).FirstErr())
		w.Counts("other", "ready=5")
	})
}

func TestRedrive_ReadsTheOriginalOfAPlainDeadLetter(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"}, "sluice.share.dead.letter.lossless.enable=false", "errors.deadletterqueue.copy.record.enable=false")
		w.Send("q", "gone", "kept h=1")
		worker := w.Worker("q", "q")
		w.Take(worker, "gone kept", kgo.AckReject)
		w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"q": {0: {At: 1}}}))
		w.Equal(fmt.Sprint(w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{})), "{1 1 0} <nil>")
		w.Equal(w.Take(worker, "kept", kgo.AckAccept)[0].Headers[0].Key, "h")

		w.Send("dlq.q", "x __dlq.errors.group=q __dlq.errors.topic=elsewhere __dlq.errors.partition=0")
		if _, err := w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{}); err == nil {
			w.Error("a dead letter chose its own target")
		}
		w.Equal(fmt.Sprint(w.Queues.PurgeDead(w.Context(), "q")), "1 <nil>")
		w.Counts("q", "")
	})
}

func TestSharedDeadLetterTopic_KeepsTheOtherQueuesLetters(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "owner"})
		w.CreateQueue(queue.Spec{Name: "guest"})
		w.Set(kmsg.ConfigResourceTypeGroupConfig, "guest", "errors.deadletterqueue.topic.name", "dlq.owner")
		w.Send("guest", "x")
		w.Take(w.Worker("guest", "guest"), "x", kgo.AckReject)
		w.Equal(fmt.Sprint(w.Queues.Redrive(w.Context(), "owner", queue.RedriveOptions{})), "{0 1 0} <nil>")
		w.Equal(fmt.Sprint(w.Queues.Delete(w.Context(), "owner")), "{owner [owner] [dlq.owner] } <nil>")
		w.Counts("guest", "dead=1")
	})
}

func TestDelete_KeepsTheTopicOfAMemberWithoutOffsets(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		for _, name := range []string{"read", "left", "unread"} {
			w.CreateQueue(queue.Spec{Name: name, NoDeadLetters: true})
		}
		w.Client(kgo.ConsumerGroup("audit"), kgo.ConsumeTopics("read"), kgo.DisableAutoCommit())
		former := w.Client(kgo.ConsumerGroup("former"), kgo.ConsumeTopics("left"), kgo.DisableAutoCommit())
		w.Pass(10 * time.Second)
		former.Close()
		w.Equal(fmt.Sprint(w.Queues.Delete(w.Context(), "read")), "{read [] [read] } <nil>")
		w.Equal(fmt.Sprint(w.Queues.Delete(w.Context(), "left")), "{left [left] [] } <nil>")
		w.Equal(fmt.Sprint(w.Queues.Delete(w.Context(), "unread")), "{unread [unread] [] } <nil>")
	})
}

func TestPurge_DoesNotCountWhatAnOpenTransactionHolds(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "before")
		producer := w.Client(kgo.TransactionalID("x"))
		w.Must(producer.BeginTransaction())
		w.Must(producer.ProduceSync(w.Context(), &kgo.Record{Topic: "q"}).FirstErr())
		w.Equal(fmt.Sprint(w.Queues.Purge(w.Context(), "q")), "1 <nil>")
		w.Counts("q", "uncommitted=1")
	})
}

func TestList_OfManyQueuesEqualsTheirDescriptions(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Partitions: 1})
		killAll(w, kgo.NoCompression(), []byte("first"), []byte("second"))
		for i := range client.Many {
			name := fmt.Sprint("q", i)
			w.CreateQueue(queue.Spec{Name: name, Partitions: 1, NoDeadLetters: i%2 == 0})
			w.Send(name, slices.Repeat([]string{"job"}, i+1)...)
		}
		w.Pass(time.Minute)
		listed, err := w.Queues.List(w.Context())
		w.Must(err)
		w.Equal(len(listed), fmt.Sprint(client.Many+1))
		w.Equal(listed[0].Dead, "2")
		for _, d := range listed {
			alone, err := w.Queues.Describe(w.Context(), d.Name)
			w.Must(err)
			alone.OldestAgeMs, alone.Partitions[0].OldestAgeMs = d.OldestAgeMs, d.Partitions[0].OldestAgeMs
			w.Equal(fmt.Sprintf("%+v", d), fmt.Sprintf("%+v", alone))
		}
	})
}
