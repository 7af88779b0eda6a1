package tests

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/records/await"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
	"sluice/client/queue"
)

// within returns the text of a wait that times out after a second, or "" if it succeeds.
func within(c *brokertest.Cluster, wait func(context.Context) error) string {
	ctx, cancel := context.WithTimeout(c.Context(), time.Second)
	defer cancel()
	err := wait(ctx)
	if err == nil {
		return ""
	}
	if !errors.Is(err, context.DeadlineExceeded) || !errors.As(err, new(*await.Unmet)) {
		c.Fatalf("not a timeout: %v", err)
	}
	return err.Error()
}

func commitAt(c *brokertest.Cluster, group, topic string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	c.Must(kadm.NewClient(c.Kafka).CommitAllOffsets(c.Context(), group, offsets))
}

// In any history of transactions, a group has caught up exactly if no committed record and no open
// transaction follows its offset, and a topic has exactly its committed records.
func TestAwait_CountsOnlyCommittedRecords(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		r, node := rand.New(rand.NewPCG(1, 0)), c.Nodes[0]
		c.CreateTopic("t", 1)
		producer := c.Client(kgo.TransactionalID("p"))
		group := func(ctx context.Context) error { return node.WaitForGroup(ctx, "g") }
		records := func(n int) string {
			return within(c, func(ctx context.Context) error { return node.WaitForRecords(ctx, "t", n, "") })
		}
		committed, afterLast := 0, int64(0)
		for range 12 {
			commitAt(c, "g", "t", afterLast)
			c.Must(producer.BeginTransaction())
			record := &kgo.Record{Topic: "t"}
			c.Must(producer.ProduceSync(c.Context(), record).FirstErr())
			c.Contains(within(c, group), "group g has a lag of")
			commit := r.IntN(2) == 0
			c.Must(producer.EndTransaction(c.Context(), kgo.TransactionEndTry(commit)))
			if commit {
				c.Contains(within(c, group), "group g has a lag of")
				committed++
				afterLast = record.Offset + 1
				commitAt(c, "g", "t", afterLast)
			}
			c.Equal(within(c, group)+records(committed), "")
			c.Contains(records(committed+1), fmt.Sprintf("topic t has %d of %d record", committed, committed+1))
		}
	})
}

func TestAwait_SaysWhatItSaw(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
		node := c.Nodes[1]
		group := func(ctx context.Context) error { return node.WaitForGroup(ctx, "g") }
		jobs := func(ctx context.Context) error { return node.WaitForQueue(ctx, "q") }
		large := func(ctx context.Context) error { return node.WaitForRecords(ctx, "t", 2, ".value > 5") }
		c.CreateQueue(queue.Spec{Name: "other"}) // so that the coordinators are running
		c.Equal(within(c, group), "group g does not exist; existing groups: other")
		c.Equal(within(c, jobs), "no such queue: q")
		c.Equal(within(c, large), "the topic t does not exist; existing topics: dlq.other, other")

		c.CreateTopic("t", 1)
		c.Send("t", "9", "1")
		commitAt(c, "g", "t", 1)
		c.Equal(within(c, group), "group g has a lag of 1 and 0 members; in t-0 it is at offset 1 of 2")
		c.Equal(within(c, large), `topic t has 1 of 2 matching records, among 2; the last other one has the key null and the value "1"`)
		c.Equal(within(c, func(ctx context.Context) error { return await.Group(ctx, c.Kafka, "g", "other") }), "group g does not read topic other, but t")

		// A wait in progress finds a new partition, and leaves a fault to the test's own clients.
		c.Must(node.Controls().AddFault(broker.Fault{API: "Fetch", Error: "TOPIC_AUTHORIZATION_FAILED"}))
		found := make(chan error)
		go func() { found <- large(c.Context()) }()
		c.Pass(time.Second)
		c.AddPartitions("t", 2)
		c.SendTo("t", 1, "7")
		c.Must(<-found)
		commitAt(c, "g", "t", 2)
		c.Equal(within(c, group), "group g has a lag of 1 and 0 members; in t-1 it has committed nothing")

		c.CreateQueue(queue.Spec{Name: "q"})
		producer := c.Client(kgo.TransactionalID("p"))
		c.Must(producer.BeginTransaction())
		c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "q", Value: []byte("job")}).FirstErr())
		c.Equal(within(c, jobs), "queue q has 1 record (1 behind an open transaction) and 0 consumers")
		c.Must(producer.EndTransaction(c.Context(), kgo.TryCommit))
		c.Equal(within(c, jobs), "queue q has 1 record (1 waiting) and 0 consumers")
		c.Take(c.Worker("q", "q"), "job", kgo.AckAccept)
		c.Equal(within(c, jobs), "")
	})
}
