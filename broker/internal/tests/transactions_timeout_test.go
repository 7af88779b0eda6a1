package tests

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
)

const timeoutLine = "aborted a transaction that has timed out"

// beginWithTimeout writes a record to the topic t in a transaction, and leaves that open.
func beginWithTimeout(c *brokertest.Cluster, id string, timeout time.Duration) *kgo.Client {
	producer := c.Client(kgo.TransactionalID(id), kgo.TransactionTimeout(timeout))
	c.Must(producer.BeginTransaction())
	c.Must(producer.ProduceSync(c.Context(), &kgo.Record{Topic: "t", Value: []byte(id)}).FirstErr())
	return producer
}

func TestTransactionTimeout_SparesACommitThatWaitedForTheCoordinator(t *testing.T) {
	t.Parallel()
	for name, nodes := range map[string]int{"a start": 1, "a move": 3} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				s := brokertest.NewReplicated(t, brokertest.NewDisks(nodes))
				s.StartNodes(s.IDs()...)
				s.CreateTopic("t", 1)
				waiting := beginWithTimeout(s.Cluster, "waiting", 3*time.Second)
				beginWithTimeout(s.Cluster, "dead", 3*time.Second)
				found := s.Admin.FindTxnCoordinators(s.Context(), "waiting")["waiting"]
				s.Must(found.Err)
				s.Crash(found.NodeID)
				s.Pass(6 * time.Second)
				if nodes == 1 {
					s.StartNodes(1)
					s.Pass(time.Second)
				}
				s.Must(waiting.EndTransaction(s.Context(), kgo.TryCommit))
				s.Pass(15 * time.Second)
				s.Logged(timeoutLine, "transactional_id", "dead")
				s.Must(beginWithTimeout(s.Cluster, "later", time.Minute).EndTransaction(s.Context(), kgo.TryCommit))
				var values []string
				for _, r := range s.CommittedRecords("t") {
					values = append(values, string(r.Value))
				}
				s.Equal(values, "[waiting later]")
			})
		})
	}
}

func TestTransactionTimeout_AnAdvanceOfTheClockEndsALoadedTransaction(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		beginWithTimeout(c, "x", 3*time.Second)
		c.Restart(1)
		began := time.Now()
		c.Must(c.Controls.AdvanceClock(c.Context(), 4*time.Second))
		c.Equal(time.Since(began) < time.Second, "true") // in virtual time
		c.Logged(timeoutLine, "transactional_id", "x")
	})
}

func TestTransactionTimeout_IsLogged(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(c *brokertest.Cluster) {
		c.CreateTopic("t", 1)
		c.Must(beginWithTimeout(c, "prompt", 3*time.Second).EndTransaction(c.Context(), kgo.TryAbort))
		beginWithTimeout(c, "first", 3*time.Second)
		beginWithTimeout(c, "second", 5*time.Second)
		c.Pass(6 * time.Second)
		c.Logged(timeoutLine, "transactional_id", "first second")
		c.Logged(timeoutLine, "timeout", "3s 5s")
		c.Logged(timeoutLine, "topics", "[t] [t]")
	})
}
