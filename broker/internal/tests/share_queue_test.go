package tests

import (
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/protocol/ext/queuewire"
)

const (
	group = kmsg.ConfigResourceTypeGroupConfig
	topic = kmsg.ConfigResourceTypeTopic
)

func TestQueue_BackoffBlocksTheKey(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", FIFO: true, Backoff: 10 * time.Second, MaxBackoff: 25 * time.Second, MaxDeliveries: 4})
		w.Send("q", "a:1", "a:2")
		worker := w.Worker("q", "q")
		w.Take(worker, "1", kgo.AckRelease)
		for _, seconds := range []int{10, 20, 25} {
			w.Pass(time.Duration(seconds-1) * time.Second)
			w.Counts("q", "delayed=1 blocked=1")
			w.Take(worker, "1", kgo.AckRelease)
		}
		w.Take(worker, "2", kgo.AckAccept)
		w.Counts("q", "dead=1")
	})
}

func TestQueue_DelayAndExpiryWithoutConsumers(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Delay: 10 * time.Second, TTL: time.Minute}, queuewire.TTLHeader+"=ttl")
		w.Send("q", "1", "2 delay-ms=0", "3 delay-ms=30000", "4 ttl=15000")
		w.Counts("q", "ready=1 delayed=3")
		w.Pass(20 * time.Second)
		w.Equal(w.Counts("q", "ready=2 delayed=1 dead=1").OldestAgeMs, "20000")
		w.Set(group, "q", queuewire.TTLAction, "drop")
		w.Pass(41 * time.Second)
		w.Counts("q", "dead=1")
	})
}

func TestQueue_AbortedRecordsClaimNothing(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", FIFO: true}, queuewire.DedupContent+"=true", queuewire.DedupWindowMs+"=20000")
		producer, worker := w.Client(kgo.TransactionalID("x")), w.Worker("q", "q")
		for _, commit := range []kgo.TransactionEndTry{false, true, true} {
			w.Must(producer.BeginTransaction())
			w.Must(producer.ProduceSync(w.Context(), jobtext.Records("q", fmt.Sprintf("a:%v dedup-id=1", commit), "b:same")...).FirstErr())
			w.Must(producer.EndTransaction(w.Context(), commit))
		}
		w.Take(worker, "true same", kgo.AckAccept)
		w.Set(group, "q", queuewire.BackoffMs, "1") // rebuilds the IDs from the log
		w.Send("q", "a:again dedup-id=1", "c:same")
		w.Take(worker, "same", kgo.AckAccept)
		w.Pass(20 * time.Second)
		w.Send("q", "a:later dedup-id=1")
		w.Take(worker, "later", kgo.AckAccept)
		w.Counts("q", "")
	})
}

func TestQueue_ConfigChangesKeepLocks(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", NoDeadLetters: true})
		w.Set(group, "q", queuewire.DelayHeader, "")
		w.Set(group, "q", queuewire.Enable, "false")
		w.Send("q", "a:1", "b:2")
		worker := w.Worker("q", "q")
		held := w.Take(worker, "1 2", 0)
		w.Set(group, "q", queuewire.KeyOrder, "true")
		w.Set(group, "q", queuewire.FilterKey, "a")
		w.Send("q", "a:3", "a:4", "a:5")
		w.Counts("q", "in-flight=1 blocked=3")
		held[1].Ack(kgo.AckRelease) // no longer routed to the queue
		w.Take(worker, "3", 0)
		w.Set(group, "q", queuewire.FilterKey, "")
		w.Set(group, "q", queuewire.KeyOrder, "false")
		w.Pass(time.Second)
		w.Take(worker, "4 5", kgo.AckAccept)
	})
}

func TestQueue_RecordsBeyondMaxBytesAreNotCounted(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", "1", "2", "3")
		worker := w.Worker("q", "q", kgo.FetchMaxBytes(1))
		for _, want := range []string{"1", "2", "3"} {
			w.Equal(w.Take(worker, want, kgo.AckAccept)[0].DeliveryCount(), "1")
		}
	})
}

func TestQueue_LooksAhead(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		w.Send("q", append([]string{"late delay-ms=3600000"}, slices.Repeat([]string{"x"}, 20_000)...)...)
		w.Counts("q", "ready=20000 delayed=1")
		worker, delivered := w.Worker("q", "q"), 0
		for n := -1; n != 0; delivered += n {
			n = len(w.Poll(worker))
		}
		w.Equal(delivered, "20000")
		w.Must(w.Admin.DeleteRecords(w.Context(), kadm.Offsets{"q": {0: {At: 1}}}))
		w.Pass(6 * time.Second)
		w.Counts("q", "")
	})
}

func TestQueue_LosslessDeadLettersWaitForTheirTopic(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q"})
		worker := w.Worker("q", "q")
		w.Send("q", "k:first h=1")
		w.Take(worker, "first", kgo.AckReject)
		w.Set(topic, "dlq.q", "errors.deadletterqueue.group.enable", "false")
		w.Send("q", "second")
		w.Take(worker, "second", kgo.AckReject)
		w.Pass(40 * time.Second) // longer than Kafka's five attempts
		w.Counts("q", "dying=1 dead=1")
		if problem := w.Problems("q", "dead_letter"); !strings.Contains(problem, "errors.deadletterqueue.group.enable") {
			w.Errorf("problem %q", problem)
		}
		w.Set(topic, "dlq.q", "errors.deadletterqueue.group.enable", "true")
		w.Pass(2 * time.Second)
		w.Counts("q", "dead=2")
		w.Problems("q", "")
		letters, err := w.Queues.PeekDead(w.Context(), "q", 2)
		w.Must(err)
		w.Equal(fmt.Sprintf("%s %s %s", letters[0].Key, letters[0].Headers[0], letters[1].Value), "k {h 1} second")
	})
}

// The source's limit may have been raised since the dead-letter topic was created.
func TestQueue_LosslessDeadLettersMayExceedTheirTopicsLimit(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "q", Replicas: 3})
		w.Set(topic, "dlq.q", "max.message.bytes", "1000")
		w.Set(topic, "dlq.q", "max.decompressed.message.bytes", "1000")
		large, worker := "", w.Worker("q", "q")
		for range 200 {
			large += rand.Text()
		}
		for node := range int32(3) { // the target's leader is local once
			w.Must(w.Controls.MoveLeader(w.Context(), "dlq.q", 0, node+1))
			w.Send("q", large)
			w.Take(worker, large, kgo.AckReject)
			w.Pass(2 * time.Second)
			w.Counts("q", fmt.Sprint("dead=", node+1))
		}
		if err := w.Kafka.ProduceSync(w.Context(), jobtext.Records("dlq.q", large)...).FirstErr(); !errors.Is(err, kerr.MessageTooLarge) {
			w.Errorf("a client's record of the same size: %v", err)
		}
	})
}
