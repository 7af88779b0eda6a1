package tests

import (
	"sync"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/queue"
	"sluice/internal/brokertest"
)

// createWithoutGroup leaves what a CreateQueue does whose node dies before the last step, and then
// repeats the request as an SDK would.
func createWithoutGroup(w *brokertest.Cluster, c sqsClient, name string) {
	c.create(name)
	_, err := kadm.NewClient(w.Kafka).DeleteGroup(w.Context(), name)
	w.Must(err)
	w.Restart(1)
	c.create(name)
}

func TestInterruptedCreateQueue_IsFinishedByACount(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		createWithoutGroup(w, c, "q")
		c.send("q", "a", "b")
		c.Equal(c.counts("q"), "2 0 0")
	})
}

func TestInterruptedCreateQueue_IsFinishedOnceByItsReceivers(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		createWithoutGroup(w, c, "q")
		c.send("q", "a")
		var received atomic.Int32
		var receivers sync.WaitGroup
		for range 8 {
			receivers.Go(func() { received.Add(int32(len(c.do("ReceiveMessage", "q", nil).Messages))) })
		}
		receivers.Wait()
		c.Equal(received.Load(), "1")
		c.Equal(c.counts("q"), "0 1 0")
	})
}

func TestEnsureGroup_KeepsTheProgressOfAWholeQueue(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		c.send("q", "a", "b")
		c.do("DeleteMessage", "q", c.receive("q", "a b")[1].handle())
		w.Must(queue.NewClient(w.Kafka).EnsureGroup(w.Context(), "q"))
		c.Equal(c.counts("q"), "0 1 0")
	})
}

func TestInterruptedCreateQueue_DeliversNoOlderRecordsOfAKafkaTopic(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		_, err := kadm.NewClient(w.Kafka).CreateTopic(w.Context(), 1, 1, nil, "q")
		w.Must(err)
		w.Must(w.Kafka.ProduceSync(w.Context(), &kgo.Record{Topic: "q", Value: []byte("old")}).FirstErr())
		createWithoutGroup(w, c, "q")
		c.refused("ServiceUnavailable", "ReceiveMessage", "q", nil)

		c.do("DeleteQueue", "q", nil)
		c.create("q")
		c.send("q", "new")
		c.receive("q", "new")
	})
}
