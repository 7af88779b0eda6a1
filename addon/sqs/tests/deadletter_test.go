package tests

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/protocol/ext/queuewire"
)

func TestDeadLetters_KeepTheOrderOfTheirGroup(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead.fifo")
		c.create("q.fifo", "VisibilityTimeout", "2", "RedrivePolicy", redriveTo("dead.fifo", 1))
		c.send("q.fifo", "a1", "a2", "a3")
		c.do("ChangeMessageVisibility", "q.fifo", c.receive("q.fifo", "a1 a2 a3")[0].hiddenFor(100))
		c.send("q.fifo", "a4")
		w.Pass(3 * time.Second)
		c.receive("q.fifo", "")
		c.receive("dead.fifo", "") // a1 is in flight
		w.Restart(1)
		w.Pass(100 * time.Second)
		c.receive("q.fifo", "a4")
		c.receive("dead.fifo", "a1 a2 a3")
	})
}

func TestDeadLetter_CanBeSentBackWithItsOwnIDs(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead.fifo")
		c.create("q.fifo", "RedrivePolicy", redriveTo("dead.fifo", 1))
		kill(w, c, "q.fifo", "a")
		letter := c.receive("dead.fifo", "a")[0]
		id := letter.Attributes["MessageDeduplicationId"]
		c.Equal(id, letter.MessageID)
		c.do("SendMessage", "q.fifo", object{"MessageBody": "a", "MessageGroupId": "a", "MessageDeduplicationId": id})
		c.receive("q.fifo", "a")
	})
}

func TestLastDelivery_StaysUntilTheNextReceive(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "VisibilityTimeout", "0", "RedrivePolicy", redriveTo("dead", 1))
		c.send("q", "done", "spared")
		got := c.receive("q", "done spared")
		w.Pass(time.Minute)
		c.Equal(c.counts("q"), "2 0 0")
		c.do("DeleteMessage", "q", got[0].handle())
		c.do("SetQueueAttributes", "q", object{"Attributes": texts{"RedrivePolicy": redriveTo("dead", 2)}})
		c.receive("q", "spared")
		c.receive("dead", "")
		c.receive("q", "")
		c.receive("dead", "spared")
	})
}

func TestRedrivePolicy_OutlastsItsTarget(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		c.do("DeleteQueue", "dead", nil)
		c.Equal(c.attributes("q")["RedrivePolicy"], redriveTo("dead", 1))

		_, err := kadm.NewClient(w.Kafka).DeleteTopic(w.Context(), "dead")
		w.Must(err)
		w.Converge()
		kill(w, c, "q", "held")
		c.Equal(c.attributes("q")["RedrivePolicy"]+c.counts("q"), redriveTo("dead", 1)+"0 1 0")
		c.create("dead")
		c.receiveWith("dead", object{"WaitTimeSeconds": 10}, "held")
	})
}

func TestCancelMoveTask_ReportsWhatHasMoved(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		c.send("dead", "a", "b", "c", "d", "e", "f")
		task := c.do("StartMessageMoveTask", "", slowMove)
		w.Pass(2500 * time.Millisecond)
		moved := c.do("CancelMessageMoveTask", "", object{"TaskHandle": task.TaskHandle}).ApproximateNumberOfMessagesMoved
		c.Equal(fmt.Sprint(moved, " 0 0"), c.counts("q"))
		if moved == 0 {
			c.Error("the task has moved nothing")
		}
	})
}

func TestLastDelivery_MovesAtOnceIfItsHolderReleasesIt(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("dead.fifo")
		c.create("q.fifo", "RedrivePolicy", redriveTo("dead.fifo", 1))
		c.send("q.fifo", "a1", "a2")
		for _, m := range slices.Backward(c.receive("q.fifo", "a1 a2")) {
			c.do("ChangeMessageVisibility", "q.fifo", m.hiddenFor(0))
		}
		c.receiveWith("dead.fifo", object{"WaitTimeSeconds": 5}, "a1") // a2 had to wait for it
	})
}

func TestDeadLetters_WaitWhileTheAllowPolicyExcludesTheirSource(t *testing.T) {
	t.Parallel()
	for _, lossless := range []string{"true", "false"} {
		runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
			allow := func(policy string) {
				c.do("SetQueueAttributes", "dead", object{"Attributes": texts{"RedriveAllowPolicy": policy}})
				w.Pass(5 * time.Second)
			}
			c.create("dead", "VisibilityTimeout", "3600")
			for _, source := range []string{"red", "blue"} {
				c.create(source, "RedrivePolicy", redriveTo("dead", 1))
			}
			w.Set(kmsg.ConfigResourceTypeGroupConfig, "red", queuewire.Lossless, lossless)
			w.Set(kmsg.ConfigResourceTypeGroupConfig, "red", "errors.deadletterqueue.copy.record.enable", "true")

			allow(`{"redrivePermission":"denyAll"}`)
			kill(w, c, "red", "r")
			kill(w, c, "blue", "b")
			w.Pass(time.Minute)
			c.receive("dead", "")
			w.Contains(w.Problems("red", "dead_letter"), "RedriveAllowPolicy")

			allow(fmt.Sprintf(`{"redrivePermission":"byQueue","sourceQueueArns":[%q]}`, arn("blue")))
			c.receive("dead", "b")
			allow(`{"redrivePermission":"allowAll"}`)
			c.receive("dead", "r")
		})
	}
}
