package tests

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"sluice/broker/brokertest"
	"sluice/client/queue"
)

func TestReceiveAttempt_ReturnsTheSameMessages(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo")
		c.send("q.fifo", "a1", "a2")
		attempt := object{"ReceiveRequestAttemptId": "first", "VisibilityTimeout": 200}
		first := c.receiveWith("q.fifo", attempt, "a1 a2")
		c.receiveWith("q.fifo", object{"ReceiveRequestAttemptId": "other"}, "")
		w.Pass(140 * time.Second)
		c.Equal(c.receiveWith("q.fifo", attempt, "a1 a2"), fmt.Sprint(first))
		w.Pass(140 * time.Second) // the repetition has restarted the timeout
		c.receive("q.fifo", "")
		w.Pass(30 * time.Second) // but not the five minutes
		c.receiveWith("q.fifo", attempt, "")

		w.Pass(time.Minute)
		second := c.receiveWith("q.fifo", attempt, "a1 a2")
		c.do("ChangeMessageVisibility", "q.fifo", second[1].hiddenFor(200))
		c.receiveWith("q.fifo", attempt, "")
		w.Pass(201 * time.Second)
		c.receiveWith("q.fifo", attempt, "a1 a2")
		c.do("DeleteMessage", "q.fifo", c.receiveWith("q.fifo", attempt, "a1 a2")[0].handle())
		c.receiveWith("q.fifo", attempt, "")

		c.create("q")
		c.send("q", "a")
		c.receiveWith("q", attempt, "a")
		c.receiveWith("q", attempt, "")
	})
}

func TestReceiveAttempt_FindsItsLeaderThroughAnyBroker(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: "q.fifo", FIFO: true, Partitions: 6}))
		w.Converge()
		for i := range 20 {
			body := strings.Repeat("x", 70_000) // which takes a second call
			c.do("SendMessage", "q.fifo", object{"MessageBody": body, "MessageGroupId": fmt.Sprint(i), "MessageDeduplicationId": fmt.Sprint(i)})
		}
		attempt := object{"ReceiveRequestAttemptId": "first", "WaitTimeSeconds": 5}
		want := c.do("ReceiveMessage", "q.fifo", attempt).Messages[0].ReceiptHandle
		for i := range 9 {
			c.Equal(sqsClientOf(w, 1+i%3).do("ReceiveMessage", "q.fifo", attempt).Messages[0].ReceiptHandle, want)
		}
	})
}

func TestReceive_ReturnsFewerMessagesThanExceedTheBudget(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("q")
		body := strings.Repeat("x", 900<<10)
		c.send("q", body, body, body)
		for _, want := range []string{"2", "1"} {
			got := c.do("ReceiveMessage", "q", object{"MaxNumberOfMessages": 10, "AttributeNames": []string{"All"}}).Messages
			c.Equal(len(got), want)
			c.Equal(got[0].Attributes["ApproximateReceiveCount"], "1")
		}
	}, "queued.max.request.bytes=16777216", "socket.request.max.bytes=16777216")
}

func TestHealth_IsThatOfElasticMQ(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		request, _ := http.NewRequestWithContext(w.Context(), http.MethodGet, "http://"+c.address+"/health", nil)
		response, err := w.HTTP().Transport.RoundTrip(request)
		w.Must(err)
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		w.Must(err)
		c.Equal(fmt.Sprintf("%q", body), `"OK"`)
	})
}

func TestReceive_GivesALargeMessageToOneOfManyPolls(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		var polls sync.WaitGroup
		var received atomic.Int64
		for range 20 {
			polls.Go(func() { received.Add(int64(len(c.try("ReceiveMessage", "q", object{"WaitTimeSeconds": 20}).Messages))) })
		}
		w.Pass(time.Second)
		c.send("q", strings.Repeat("x", 100_000))
		w.Pass(time.Second)
		c.Equal(received.Load(), "1")
		polls.Wait()
	})
}

func TestFIFOBatch_FailsOnlyTheEntryWithADelay(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo")
		sent := c.do("SendMessageBatch", "q.fifo", object{"Entries": []object{
			{"Id": "1", "MessageBody": "a", "MessageGroupId": "a"},
			{"Id": "2", "MessageBody": "b", "MessageGroupId": "b", "DelaySeconds": 10},
		}})
		c.Equal(fmt.Sprint(len(sent.Failed), sent.Failed[0]["Code"]), "1InvalidParameterValue")
		c.receive("q.fifo", "a")
	})
}
