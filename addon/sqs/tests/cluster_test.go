package tests

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

func TestVisibility_SurvivesANewLeader(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		nodes   int
		replace func(*brokertest.Cluster)
	}{
		"restart": {1, func(w *brokertest.Cluster) { w.RestartUnconverged(1) }},
		"move": {3, func(w *brokertest.Cluster) {
			for _, node := range []int32{1, 2} {
				w.Must(w.Controls.MoveLeader(w.Context(), "q.fifo", 0, node))
				w.Converge()
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			runSQS(t, test.nodes, func(w *brokertest.Cluster, c sqsClient) {
				const q = "q.fifo"
				c.create(q, "VisibilityTimeout", "1800")
				c.send(q, "long", "extended", "deleted", "cut")
				long := c.receive(q, "long extended deleted cut")
				c.send(q, "l-next")
				c.do("ChangeMessageVisibility", q, long[1].hiddenFor(7200))
				c.do("ChangeMessageVisibility", q, long[3].hiddenFor(50))
				c.send(q, "short", "retaken", "forgotten")
				short := c.receiveWith(q, object{"VisibilityTimeout": 60}, "short retaken forgotten")

				test.replace(w)
				c = sqsClientOf(w, test.nodes)
				c.do("DeleteMessage", q, long[2].handle())
				c.do("DeleteMessage", q, short[0].handle())
				c.do("ChangeMessageVisibility", q, short[1].hiddenFor(3600))
				c.do("DeleteMessage", q, c.receive(q, "forgotten")[0].handle())
				for _, step := range []struct {
					after time.Duration
					want  string
				}{{time.Minute, "cut"}, {30 * time.Minute, "long l-next"}, {30 * time.Minute, "retaken"}, {time.Hour, "extended"}} {
					w.Must(w.Controls.AdvanceClock(w.Context(), step.after+time.Millisecond))
					for _, m := range c.receive(q, step.want) {
						c.do("DeleteMessage", q, m.handle())
					}
				}
				c.Equal(c.counts(q), "0 0 0")
			})
		})
	}
}

func TestSend_IsStoredOnceThroughAChangeOfLeader(t *testing.T) {
	t.Parallel()
	for _, q := range []string{"q", "q.fifo"} {
		runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
			c.create(q)
			w.Must(w.Controls.MoveLeader(w.Context(), q, 0, 2))
			c.send(q, "a1")
			// Node 1 gets the batch, and leads before node 3 has confirmed it.
			w.Must(w.Controls.SlowFollower(w.Context(), 3, 2*time.Second))
			w.Pass(time.Second)
			var sending sync.WaitGroup
			sending.Go(func() { c.send(q, "a2") })
			w.Pass(100 * time.Millisecond)
			w.Must(w.Controls.MoveLeader(w.Context(), q, 0, 1))
			sending.Wait()
			c.send(q, "a3")
			w.Equal(len(w.CommittedRecords(q)), "3")
			c.receive(q, "a1 a2 a3")
		})
	}
}

func TestSend_NeedsNoController(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		w.Must(w.Admin.AlterPartitionAssignments(w.Context(), kadm.AlterPartitionAssignmentsReq{"q": {0: {1}}}))
		w.Pass(time.Minute)
		w.Must(w.Controls.IsolateNode(w.Context(), 2))
		w.Must(w.Controls.IsolateNode(w.Context(), 3))
		c.send("q", "a", "b")
		w.Must(w.Controls.HealNode(w.Context(), 2))
		w.Must(w.Controls.HealNode(w.Context(), 3))
		w.Pass(time.Minute)
		c.receive("q", "a b")
	})
}

func TestDelete_CanBeRepeatedUnderANewLeader(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		c.send("q", "a")
		handle := c.receive("q", "a")[0].handle()
		c.do("DeleteMessage", "q", handle)
		c.send("q", "b")
		w.Restart(1)
		c.do("DeleteMessage", "q", handle)
		c.receive("q", "b")
		c.receive("dead", "")
	})
}

func TestFIFO_ADeposedLeaderDeliversNothing(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		const q = "q.fifo"
		c.create(q)
		w.Must(w.Controls.MoveLeader(w.Context(), q, 0, 1))
		c.send(q, "a1", "a2")
		c.Equal(c.counts(q), "2 0 0")
		w.Pass(time.Second)
		w.Must(w.Controls.IsolateNode(w.Context(), 1))
		c.refused("ServiceUnavailable", "ReceiveMessage", q, nil) // it cannot know whether it still leads
		w.Pass(time.Minute)
		other := sqsClientOf(w, 2)
		other.do("DeleteMessage", q, other.receive(q, "a1 a2")[0].handle())
		w.Must(w.Controls.HealNode(w.Context(), 1))
	})
}

func TestANodeThatIsBehindDoesNotDenyAQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		c.create("first") // so that the coordinators' topics exist
		w.Must(w.Controls.IsolateNode(w.Context(), 1))
		w.Pass(time.Minute)
		sqsClientOf(w, 2).create("q")
		c.refused("ServiceUnavailable", "DeleteQueue", "q", nil)
		w.Must(w.Controls.HealNode(w.Context(), 1))
		c.do("GetQueueUrl", "", object{"QueueName": "q"})
		c.refused("NonExistentQueue", "DeleteQueue", "other", nil)
	})
}

func TestDelete_WaitsForTheHighWatermarkOfANewLeader(t *testing.T) {
	t.Parallel()
	for _, visibility := range []string{"30", "120"} { // only the second lease is saved
		runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
			const q = "q.fifo"
			c.create(q, "VisibilityTimeout", visibility)
			w.Must(w.Controls.MoveLeader(w.Context(), q, 0, 2))
			c.receive(q, "")
			c.send(q, "a1")
			handle := c.receive(q, "a1")[0].handle()
			// Node 1 has not heard that the record is committed, and learns it only from node 3's fetch.
			w.Must(w.Controls.SlowFollower(w.Context(), 3, 2*time.Second))
			w.Must(w.Controls.MoveLeader(w.Context(), q, 0, 1))
			c.do("DeleteMessage", q, handle)
			w.Pass(3 * time.Minute)
			c.receive(q, "")
		})
	}
}

func TestDelete_IsNotRefusedByADeposedLeader(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		const q = "q.fifo"
		c.create(q)
		w.Must(w.Controls.MoveLeader(w.Context(), q, 0, 1))
		c.receive(q, "")
		w.Pass(time.Second)
		w.Must(w.Controls.IsolateNode(w.Context(), 1))
		w.Pass(15 * time.Second)
		other := sqsClientOf(w, 2)
		other.send(q, "a1")
		c.refused("ServiceUnavailable", "DeleteMessage", q, other.receive(q, "a1")[0].handle())
		w.Must(w.Controls.HealNode(w.Context(), 1))
	})
}

func TestLongPoll_WatchesEveryLeader(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Partitions: 3}))
		producer := w.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for partition := range int32(3) {
			began := time.Now()
			time.AfterFunc(5*time.Second, func() {
				producer.Produce(w.Context(), &kgo.Record{Topic: "q", Partition: partition, Value: []byte("a")}, nil)
			})
			m := c.receiveWith("q", object{"WaitTimeSeconds": 20}, "a")[0]
			c.Equal(time.Since(began).Round(time.Second), "5s")
			sqsClientOf(w, 2).do("DeleteMessage", "q", m.handle())
		}
	})
}

// Workers on one node keep each group in order while the other nodes, which lead the queue, restart.
func TestFIFO_KeepsOrderThroughFailovers(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		const q, groups, each = "q.fifo", "abc", 20
		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: q, FIFO: true, Partitions: 3}))
		c.do("SetQueueAttributes", q, object{"Attributes": texts{"ContentBasedDeduplication": "true", "VisibilityTimeout": "120"}})
		work := w.BeginWork()
		var mu sync.Mutex
		done, total := map[byte][]string{}, 0
		finished := func() bool {
			mu.Lock()
			defer mu.Unlock()
			return total >= len(groups)*each
		}
		var all sync.WaitGroup
		deadline := time.Now().Add(10 * time.Minute)
		for _, group := range groups {
			all.Go(func() {
				for i := range each {
					c.send(q, fmt.Sprintf("%c%d", group, i))
					w.Pass(500 * time.Millisecond)
				}
			})
			all.Go(func() {
				for !finished() && time.Now().Before(deadline) {
					for _, m := range c.do("ReceiveMessage", q, object{"WaitTimeSeconds": 2}).Messages {
						w.Pass(300 * time.Millisecond)
						mu.Lock()
						done[m.Body[0]] = append(done[m.Body[0]], m.Body[1:])
						total++
						mu.Unlock()
						c.do("DeleteMessage", q, m.handle())
					}
				}
			})
		}
		for _, node := range []int32{2, 3, 2, 3} {
			w.Pass(2 * time.Second)
			w.RestartUnconverged(node)
		}
		all.Wait()
		for _, group := range []byte(groups) {
			c.Equal(done[group], "[0 1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16 17 18 19]")
		}
		w.Audit(work)
	})
}

func TestControls_CoverSQS(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		controls := w.Controls
		c.create("q.fifo", "VisibilityTimeout", "600")
		c.send("q.fifo", "a")
		held := c.receive("q.fifo", "a")[0]
		w.Must(controls.SaveSnapshot(w.Context(), "held"))

		w.Must(w.Nodes[0].Reset(w.Context()))
		c.Equal(c.do("ListQueues", "", nil).QueueURLs, "[]")
		c.create("q.fifo")
		c.refused("ReceiptHandleIsInvalid", "DeleteMessage", "q.fifo", held.handle())

		w.Must(controls.RestoreSnapshot(w.Context(), "held"))
		c.send("q.fifo", "a")
		c.Equal(c.counts("q.fifo"), "0 1 0")

		// A jump ends the visibility timeout and the deduplication window.
		w.Must(controls.AdvanceClock(w.Context(), 10*time.Minute))
		c.send("q.fifo", "a")
		c.receive("q.fifo", "a a")
	})
}

func TestEndpoint_IsOffByDefault(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) { w.Equal(w.Nodes[0].SQSAddress(), "") })
}
