package tests

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

func TestAttributesAndTags(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.do("CreateQueue", "", object{"QueueName": "q", "tags": texts{"a": "1", "b": "2"}})
		c.do("TagQueue", "q", object{"Tags": texts{"c": "3"}})
		c.do("UntagQueue", "q", object{"TagKeys": []string{"a"}})
		c.Equal(c.do("ListQueueTags", "q", nil).Tags, "map[b:2 c:3]")

		changed := texts{"VisibilityTimeout": "43200", "DelaySeconds": "5", "MessageRetentionPeriod": "60", "MaximumMessageSize": "1024", "Policy": "{}"}
		c.do("SetQueueAttributes", "q", object{"Attributes": changed})
		c.do("CreateQueue", "", object{"QueueName": "q", "Attributes": changed})
		got := c.attributes("q")
		for name, want := range changed {
			c.Equal(got[name], want)
		}
		c.send("q", "a")
		c.Equal(c.counts("q"), "0 0 1")
		w.Pass(61 * time.Second)
		c.Equal(c.counts("q"), "0 0 0")
	})
}

func TestDeleteQueue_LeavesNothingForItsNamesake(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		for _, name := range []string{"dead", "q"} { // the topic of dead is kept, because q uses it
			c.send(name, "held", "waiting")
			c.receiveWith(name, object{"MaxNumberOfMessages": 1}, "held")
			c.do("DeleteQueue", name, nil)
			c.refused("NonExistentQueue", "SendMessage", name, object{"MessageBody": "a"})
			c.create(name)
			c.send(name, "new")
			c.receive(name, "new")
		}
	})
}

// DeleteQueue asks only about the groups that this request lists.
func TestListGroups_NarrowedToTheUsersOfATopic(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("source", "RedrivePolicy", redriveTo("dead", 1))
		c.create("unrelated")
		var request kmsg.ListGroupsRequest
		queuewire.Put(&request.UnknownTags, queuewire.Using{Topics: []string{"dead"}})
		listed, err := request.RequestWith(w.Context(), w.Kafka)
		c.Must(err)
		var names []string
		for _, g := range listed.Groups {
			names = append(names, g.Group)
		}
		slices.Sort(names)
		c.Equal(names, "[dead source]")
	})
}

func TestListQueues_Pages(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		for _, name := range []string{"a2", "a1", "b", "a3"} {
			c.create(name)
		}
		first := c.do("ListQueues", "", object{"QueueNamePrefix": "a", "MaxResults": 2})
		last := c.do("ListQueues", "", object{"QueueNamePrefix": "a", "MaxResults": 2, "NextToken": first.NextToken})
		c.Equal(fmt.Sprintln(len(first.QueueURLs), last.QueueURLs, last.NextToken == ""), "2 [http://"+c.address+"/123456789012/a3] true\n")
	})
}

func TestDeadLetters(t *testing.T) {
	t.Parallel()
	for _, suffix := range []string{"", ".fifo"} {
		runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
			source, dead := "q"+suffix, "dead"+suffix
			c.create(dead)
			c.create(source, "RedrivePolicy", redriveTo(dead, 2))
			c.Equal(c.attributes(source)["RedrivePolicy"], redriveTo(dead, 2))
			c.Equal(len(c.do("ListDeadLetterSourceQueues", dead, nil).QueueURLs), "1")
			in := object{"MessageBody": "a", "MessageGroupId": "g", "MessageAttributes": object{"n": texts{"DataType": "Number", "StringValue": "1"}}}
			if suffix == "" {
				in["DelaySeconds"] = 10 // which must not apply again
			} else {
				c.do("DeleteMessage", dead, object{"ReceiptHandle": sendAndReceive(c, dead, "a")}) // nor may this ID suppress it
			}
			sent := c.do("SendMessage", source, in)
			for range 2 {
				w.Pass(31 * time.Second)
				c.receive(source, "a")
			}
			w.Pass(31 * time.Second)
			c.receive(source, "")
			letter := c.receiveWith(dead, object{"VisibilityTimeout": 0}, "a")[0]
			c.Equal(letter.MessageID, sent.MessageID)
			c.Equal(letter.Attributes["ApproximateReceiveCount"]+letter.Attributes["DeadLetterQueueSourceArn"], "3"+arn(source))
			c.Equal(letter.MD5OfMessageAttributes, sent.MD5OfMessageAttributes)

			c.do("StartMessageMoveTask", "", object{"SourceArn": arn(dead)})
			w.Pass(time.Second)
			moved := c.receive(source, "a")[0]
			c.Equal(moved.Attributes["ApproximateReceiveCount"]+moved.MD5OfMessageAttributes, "1"+sent.MD5OfMessageAttributes)
			c.Equal(c.counts(dead), "0 0 0")
			c.Equal(c.lastTask(dead), "COMPLETED 1 of 1")
		})
	}
}

func sendAndReceive(c sqsClient, queue, body string) (handle string) {
	c.send(queue, body)
	return c.receive(queue, body)[0].ReceiptHandle
}

func (c sqsClient) lastTask(queue string) string {
	task := c.do("ListMessageMoveTasks", "", object{"SourceArn": arn(queue)}).Results[0]
	return fmt.Sprint(task["Status"], " ", task["ApproximateNumberOfMessagesMoved"], " of ", task["ApproximateNumberOfMessagesToMove"])
}

func TestMoveTask_IsControlledFromAnyNode(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		other := sqsClientOf(w, 2)
		c.create("dead")
		start := object{"SourceArn": arn("dead"), "DestinationArn": arn("q"), "MaxNumberOfMessagesPerSecond": 1}
		c.refused("ResourceNotFoundException", "StartMessageMoveTask", "", start)
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		c.send("dead", "1", "2", "3", "4", "5", "6", "7", "8")

		c.do("StartMessageMoveTask", "", object{"SourceArn": arn("dead")}) // these messages have no source
		w.Pass(time.Second)
		c.Equal(other.lastTask("dead")+", "+c.counts("dead"), "FAILED 0 of 8, 8 0 0")

		task := c.do("StartMessageMoveTask", "", start)
		w.Pass(2500 * time.Millisecond)
		other.refused("InvalidParameterValue", "StartMessageMoveTask", "", start)
		other.do("CancelMessageMoveTask", "", object{"TaskHandle": task.TaskHandle})
		w.Pass(2 * time.Second)
		c.Equal(other.lastTask("dead")+", "+c.counts("q")+", "+c.counts("dead"), "CANCELLED 3 of 8, 3 0 0, 5 0 0")
	})
}

// kill sends a message to a queue with maxReceiveCount 1, and waits until it is a dead letter.
func kill(w *brokertest.Cluster, c sqsClient, queue, body string) {
	c.send(queue, body)
	c.receiveWith(queue, object{"VisibilityTimeout": 0}, body)
	c.receive(queue, "")
	w.Pass(2 * time.Second)
}

// The dead-letter queue's share group is the only record of which letters are left.
func TestDeadLetterQueue_IsTheBacklogOfItsSources(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		for _, name := range []string{"other", "q"} {
			c.create(name, "RedrivePolicy", redriveTo("dead", 1))
			kill(w, c, name, "of-"+name)
		}
		w.Counts("q", "dead=2")
		letters, err := w.Queues.PeekDead(w.Context(), "q", 1)
		w.Must(err)
		w.Equal(len(letters), "1")
		w.Equal(string(letters[0].Value)+" "+letters[0].State, "of-q dead")

		_, redriveErr := w.Queues.Redrive(w.Context(), "q", queue.RedriveOptions{})
		_, purgeErr := w.Queues.PurgeDead(w.Context(), "q")
		_, chosenErr := w.Queues.PurgeLetters(w.Context(), "q", []queue.Letter{{Offset: 1}})
		for _, err := range []error{redriveErr, purgeErr, chosenErr} {
			if !strings.Contains(fmt.Sprint(err), "messages of queue dead") {
				t.Errorf("got %v, want a refusal that names the dead-letter queue", err)
			}
		}

		c.do("StartMessageMoveTask", "", object{"SourceArn": arn("dead")})
		w.Pass(time.Second)
		w.Counts("q", "ready=1")
	})
}

func TestDeadLetterQueue_CreatedAgainHasTheLettersSinceItsDeletion(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		kill(w, c, "q", "before")
		c.do("DeleteQueue", "dead", nil)
		kill(w, c, "q", "meanwhile")
		w.Must(w.Controls.AdvanceClock(w.Context(), 8*24*time.Hour))
		w.Pass(10 * time.Minute)
		c.create("dead", "MessageRetentionPeriod", "1209600")
		w.Pass(time.Minute)
		c.receive("dead", "meanwhile")
	})
}

func TestMoveTask_NamesAMissingDestination(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("kept", "RedrivePolicy", redriveTo("dead", 1))
		c.create("gone", "RedrivePolicy", redriveTo("dead", 1))
		kill(w, c, "gone", "a")
		c.do("DeleteQueue", "gone", nil)
		c.do("StartMessageMoveTask", "", object{"SourceArn": arn("dead")})
		w.Pass(time.Second)
		task := c.do("ListMessageMoveTasks", "", object{"SourceArn": arn("dead")}).Results[0]
		c.Equal(task["FailureReason"], "AWS.SimpleQueueService.NonExistentQueue: The destination gone does not exist. Create it, or name another.")
		c.Equal(c.counts("dead"), "1 0 0")
	})
}

func TestRetention_MustExceedTheDelay(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		in := object{"QueueName": "q", "Attributes": texts{"DelaySeconds": "900", "MessageRetentionPeriod": "60"}}
		c.Equal(c.try("CreateQueue", "", in).Message, "Invalid value for the parameter MessageRetentionPeriod. Reason: It must exceed DelaySeconds.")
	})
}

func TestRetention_BeyondTheTopicsIsAProblemOfTheQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.CreateTopic("q", 1, "retention.ms=600000")
		c.do("CreateQueue", "q", object{"QueueName": "q", "Attributes": texts{"MessageRetentionPeriod": "601"}})
		w.Problems("q", "retention")
		c.do("SetQueueAttributes", "q", object{"Attributes": texts{"MessageRetentionPeriod": "600"}})
		w.Converge()
		w.Problems("q", "")
	})
}
