package tests

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

func TestSettings_LeaveStoredMessagesAlone(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		set := func(name, value string) object { return object{"Attributes": texts{name: value}} }
		c.create("q")
		c.send("q", "due")
		c.do("SetQueueAttributes", "q", set("DelaySeconds", "600"))
		c.send("q", "delayed")
		c.Equal(c.counts("q"), "1 0 1")
		c.do("SetQueueAttributes", "q", set("DelaySeconds", "0"))
		c.receive("q", "due")

		policy := strings.Replace(redriveTo("q", 3), "123456789012", "000000000000", 1)
		c.create("source", "RedrivePolicy", policy)
		c.create("source", "RedrivePolicy", redriveTo("q", 3))
		c.Equal(c.attributes("source")["RedrivePolicy"], policy)

		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: "jobs"}))
		c.refused("InvalidAttributeValue", "SetQueueAttributes", "jobs", set("RedrivePolicy", policy))
		c.do("SetQueueAttributes", "jobs", set("RedrivePolicy", ""))
		for name, want := range map[string]string{"jobs": "dlq.jobs false", "source": "q true", "q": " false"} {
			d, err := w.Queues.Describe(w.Context(), name)
			w.Must(err)
			spec := queue.SpecOf(d)
			c.Equal(fmt.Sprint(d.DeadLetterTopic, " ", spec.DeadLettersReady), want)
			pending, err := w.Queues.Pending(w.Context(), spec)
			w.Must(err)
			c.Equal(pending.Configs, "map[]")
		}
	})
}

func TestWork_KeepsARejectedJobWithoutDeadLetters(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		c.send("q", "a")
		reject := func(queue.Job) (queue.Outcome, error) { return queue.Outcome{Verdict: queue.Reject}, nil }
		ctx, cancel := context.WithTimeout(w.Context(), time.Minute)
		defer cancel()
		w.Must(queue.NewClient(w.Client(kgo.ClientID("worker"))).Work(ctx, "q", queue.WorkOptions{Max: 1, Handle: reject}))
		c.Equal(c.receive("q", "a")[0].Attributes["ApproximateReceiveCount"], "2")
	})
}

func TestPurge_EndsTheDeduplicationIDs(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo")
		for range 3 {
			c.do("PurgeQueue", "q.fifo", nil)
			for range 2 {
				c.do("SendMessage", "q.fifo", object{"MessageBody": "a", "MessageGroupId": "g", "MessageDeduplicationId": "id"})
			}
			c.Equal(c.counts("q.fifo"), "1 0 0")
		}
		w.RestartUnconverged(1) // a new leader reads the purged records' IDs again
		c.Equal(c.receive("q.fifo", "a")[0].Attributes["MessageDeduplicationId"], "id")
	})
}

func TestClear_EndsTheDeduplicationIDs(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo")
		for range 3 {
			w.Clear()
			for range 2 {
				c.do("SendMessage", "q.fifo", object{"MessageBody": "a", "MessageGroupId": "g", "MessageDeduplicationId": "id"})
			}
			c.Equal(c.counts("q.fifo"), "1 0 0")
			c.receive("q.fifo", "a") // its lease must not block the group after the clear
		}
	})
}

func TestRedrivePolicy_ThatNamesItsOwnQueueMovesNothing(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		c.do("SetQueueAttributes", "q", object{"Attributes": texts{"RedrivePolicy": redriveTo("q", 1)}})
		c.create("q", "RedrivePolicy", redriveTo("q", 1))
		c.Equal(c.attributes("q")["RedrivePolicy"], redriveTo("q", 1))
		c.send("q", "a")
		for range 3 {
			c.receive("q", "a")
			w.Pass(31 * time.Second)
		}
		c.do("SetQueueAttributes", "q", object{"Attributes": texts{"RedrivePolicy": ""}})
		c.Equal(c.attributes("q")["RedrivePolicy"], "")
	})
}

func TestBackoff_DoesNotApplyToSQSClients(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: "q", Backoff: time.Minute}))
		c.send("q", "a")
		c.do("ChangeMessageVisibility", "q", c.receive("q", "a")[0].hiddenFor(0))
		c.receiveWith("q", object{"VisibilityTimeout": 5}, "a")
		w.Pass(5 * time.Second)
		c.receive("q", "a")

		c.create("created")
		d, err := w.Queues.Describe(w.Context(), "created")
		w.Must(err)
		c.Equal(queue.SpecOf(d).Backoff, "0s")
	})
}

// The queue has no dead-letter topic, and its limits are in the configs that replace Kafka's.
func TestPending_LimitsAQueueFromCreateQueueWithoutLoss(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		spec := queue.Spec{Name: "q", MaxDeliveries: 2, Lock: time.Minute}
		change, err := w.Queues.Pending(w.Context(), spec)
		w.Must(err, w.Queues.CreateDeadLetterTopic(w.Context(), spec), w.Queues.Update(w.Context(), "q", change.Configs))
		w.Converge()
		c.Equal(c.attributes("q")["VisibilityTimeout"], "60")
		c.send("q", "a")
		for range 2 {
			c.do("ChangeMessageVisibility", "q", c.receive("q", "a")[0].hiddenFor(0))
		}
		w.Pass(time.Second)
		w.Counts("q", "dead=1")
	})
}
