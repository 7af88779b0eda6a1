package tests

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/share/jobcall"
	"sluice/client/queue"
)

func TestStandardQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		c.send("q", "a", "b")
		sent := c.send("q", "c")
		c.do("SendMessage", "q", object{"MessageBody": "late", "DelaySeconds": 900})
		c.Equal(c.counts("q"), "3 0 1")
		first := c.receive("q", "a b c")
		c.Equal(first[2].MessageID, sent.MessageID)
		c.Equal(c.counts("q"), "0 3 1")

		c.do("DeleteMessage", "q", first[0].handle())
		c.do("DeleteMessage", "q", first[0].handle())
		c.refused("InvalidParameterValue", "ChangeMessageVisibility", "q", first[0].hiddenFor(1))
		c.do("ChangeMessageVisibility", "q", first[1].hiddenFor(100))
		w.Pass(31 * time.Second)
		again := c.receive("q", "c")[0]
		c.Equal(again.Attributes["ApproximateReceiveCount"], "2")
		c.Equal(again.Attributes["ApproximateFirstReceiveTimestamp"], first[2].Attributes["ApproximateFirstReceiveTimestamp"])
		c.do("DeleteMessage", "q", first[2].handle()) // a late delete succeeds, as on AWS

		c.refused("InvalidParameterValue", "ChangeMessageVisibility", "q", first[1].hiddenFor(43200))
		c.do("ChangeMessageVisibility", "q", first[1].hiddenFor(0))
		for range 40 { // more than any delivery limit of Kafka
			c.receiveWith("q", object{"VisibilityTimeout": 0}, "b")
		}
		w.Pass(15 * time.Minute)
		c.receive("q", "b late")
		c.do("PurgeQueue", "q", nil)
		c.Equal(c.counts("q"), "0 0 0")
	})
}

func TestLongPoll(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q", "ReceiveMessageWaitTimeSeconds", "20")
		began := time.Now()
		c.receive("q", "")
		c.Equal(time.Since(began), "20s")
		time.AfterFunc(15*time.Second, func() { c.send("q", "a") })
		c.receive("q", "a")
		c.Equal(time.Since(began).Round(time.Second), "35s")

		stopped := make(chan error)
		time.AfterFunc(time.Second, func() { stopped <- w.Nodes[0].Stop(w.Context()) })
		c.receive("q", "")
		c.Equal(time.Since(began).Round(time.Second), "36s")
		w.Must(<-stopped)
	})
}

func TestFIFOQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo")
		original := c.send("q.fifo", "a1")
		c.send("q.fifo", "b1")
		held := c.receive("q.fifo", "a1 b1")
		c.send("q.fifo", "a2", "b2")
		c.receive("q.fifo", "") // localstack/localstack#6762
		c.do("DeleteMessage", "q.fifo", held[1].handle())
		c.do("DeleteMessage", "q.fifo", c.receive("q.fifo", "b2")[0].handle())
		w.Pass(31 * time.Second)
		c.refused("InvalidParameterValue", "DeleteMessage", "q.fifo", held[0].handle())
		for _, m := range c.receive("q.fifo", "a1 a2") {
			c.do("DeleteMessage", "q.fifo", m.handle())
		}

		// A duplicate gets the original's ID, even from a new leader, and does not extend the window.
		w.Pass(4 * time.Minute)
		w.RestartUnconverged(1)
		duplicate := c.send("q.fifo", "a1")
		c.Equal(duplicate.MessageID+duplicate.SequenceNumber, original.MessageID+original.SequenceNumber)
		c.receive("q.fifo", "")
		w.Pass(time.Minute)
		c.send("q.fifo", "a1")
		c.receive("q.fifo", "a1")
	})
}

func TestDeduplicationScope(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		for scope, want := range map[string]string{"queue": "a", "messageGroup": "a b"} {
			c.create(scope+".fifo", "DeduplicationScope", scope)
			var entries []object
			for i, group := range []string{"a", "b", "a"} {
				entries = append(entries, object{"Id": fmt.Sprint(i), "MessageBody": group, "MessageGroupId": group, "MessageDeduplicationId": "id"})
			}
			sent := c.do("SendMessageBatch", scope+".fifo", object{"Entries": entries}).Successful
			c.Equal(sent[2]["MessageId"], fmt.Sprint(sent[0]["MessageId"]))
			c.Equal(c.counts(scope+".fifo"), fmt.Sprint(len(strings.Fields(want)), " 0 0"))
			c.Equal(c.receive(scope+".fifo", want)[0].Attributes["MessageDeduplicationId"], "id")
		}
	})
}

func TestBatches_FailByEntry(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("q")
		r := c.do("SendMessageBatch", "q", object{"Entries": []object{{"Id": "1", "MessageBody": "a"}, {"Id": "2", "MessageBody": "\x00"}, {"Id": "3", "MessageBody": "b"}}})
		c.Equal(fmt.Sprintln(len(r.Successful), r.Failed[0]["Id"], r.Failed[0]["Code"]), "2 2 InvalidMessageContents\n")
		held := c.receive("q", "a b")
		for i, action := range []string{"ChangeMessageVisibilityBatch", "DeleteMessageBatch"} {
			r = c.do(action, "q", object{"Entries": []object{
				{"Id": "bad", "ReceiptHandle": "fake", "VisibilityTimeout": 0}, {"Id": "good", "ReceiptHandle": held[i].ReceiptHandle, "VisibilityTimeout": 0},
			}})
			c.Equal(fmt.Sprintln(r.Successful, r.Failed[0]["Code"]), "[map[Id:good]] ReceiptHandleIsInvalid\n")
		}
		c.Equal(c.counts("q"), "1 0 0")
	})
}

// These mistakes have been reported against other implementations of SQS.
func TestReportedBugs(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		// softwaremill/elasticmq#1188
		r := c.try("GetQueueUrl", "", object{"QueueName": "q"})
		c.Equal(fmt.Sprintln(r.status, r.Type, r.header.Get("x-amzn-query-error")), "400 com.amazonaws.sqs#QueueDoesNotExist AWS.SimpleQueueService.NonExistentQueue;Sender\n")
		// softwaremill/elasticmq#324
		c.create("q", "VisibilityTimeout", "0")
		c.refused("ReceiptHandleIsInvalid", "DeleteMessage", "q", object{"ReceiptHandle": "fake"})
		// localstack/localstack#2965, and Admiral-Piett/goaws#104 for the digest
		c.do("SendMessage", "q", object{"MessageBody": "a", "MessageAttributes": object{
			"timestamp": texts{"DataType": "Number", "StringValue": "1493147359900"}, "other": texts{"DataType": "Binary", "BinaryValue": "AA=="},
		}})
		c.Equal(c.receiveWith("q", object{"MessageAttributeNames": nil}, "a")[0].MessageAttributes, "map[]")
		m := c.receiveWith("q", object{"MessageAttributeNames": []string{"timestamp"}}, "a")[0]
		c.Equal(fmt.Sprintln(len(m.MessageAttributes), m.MD5OfMessageAttributes), "1 235c5c510d26fb653d073faed50ae77c\n")
	})
}

func TestRefusals(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		c.create("q")
		c.create("q.fifo")
		longTags := texts{}
		for i := range 50 {
			longTags[fmt.Sprint(i)] = strings.Repeat("<", 256)
		}
		attributes := func(name, value string) object { return object{"QueueName": "new", "Attributes": texts{name: value}} }
		for _, r := range []struct {
			code, action, queue string
			in                  object
		}{
			{"InvalidAction", "Publish", "", nil},
			{"UnsupportedOperation", "AddPermission", "q", nil},
			{"MalformedInput", "SendMessage", "q", object{"MessageBody": 1}},
			{"RequestEntityTooLarge", "GetQueueAttributes", "q", object{"AttributeNames": make([]string, 1001)}},
			{"InvalidParameterValue", "CreateQueue", "", object{"QueueName": "a.b"}},
			{"InvalidParameterValue", "CreateQueue", "", object{"QueueName": "__consumer_offsets"}},
			{"InvalidParameterValue", "CreateQueue", "", object{"QueueName": "q_fifo"}}, // its topic collides with q.fifo
			{"InvalidParameterValue", "CreateQueue", "", attributes("RedrivePolicy", redriveTo("missing", 1))},
			{"InvalidParameterValue", "CreateQueue", "", attributes("RedrivePolicy", redriveTo("q.fifo", 1))},
			{"InvalidAttributeValue", "CreateQueue", "", attributes("VisibilityTimeout", "43201")},
			{"InvalidAttributeName", "CreateQueue", "", attributes("ContentBasedDeduplication", "true")},
			{"QueueAlreadyExists", "CreateQueue", "", object{"QueueName": "q", "Attributes": texts{"DelaySeconds": "1"}}},
			{"InvalidParameterValue", "CreateQueue", "", attributes("RedrivePolicy", redriveTo("new", 1))},
			{"InvalidAttributeName", "SetQueueAttributes", "q", attributes("FifoQueue", "true")},
			{"InvalidParameterValue", "CancelMessageMoveTask", "", object{"TaskHandle": "e30="}},
			{"InvalidAttributeValue", "TagQueue", "q", object{"Tags": longTags}},
			{"MissingParameter", "SendMessage", "q.fifo", object{"MessageBody": "a"}},
			{"InvalidParameterValue", "ReceiveMessage", "q", object{"WaitTimeSeconds": 21}},
			{"EmptyBatchRequest", "DeleteMessageBatch", "q", nil},
		} {
			c.refused(r.code, r.action, r.queue, r.in)
		}
		c.Equal(c.do("ListQueues", "", nil).QueueURLs, "[http://"+c.address+"/123456789012/q http://"+c.address+"/123456789012/q.fifo]")

		page, _ := c.post(http.Header{"X-Amz-Target": {"AmazonSQS.ListQueues"}, "Origin": {"http://localhost:3000"}}, nil)
		c.Equal(page.status, "403")
	})
}

func TestInFlightLimit(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q", "VisibilityTimeout", "3600")
		records := make([]*kgo.Record, jobcall.MaxLeases+1)
		for i := range records {
			records[i] = &kgo.Record{Topic: "q", Value: []byte("a")}
		}
		w.Must(w.Kafka.ProduceSync(w.Context(), records...).FirstErr())
		var last sqsMessage
		for range jobcall.MaxLeases / 10 {
			last = c.receive("q", "a a a a a a a a a a")[9]
		}
		w.Restart(1)
		c.refused("OverLimit", "ReceiveMessage", "q", nil)
		c.do("DeleteMessage", "q", last.handle())
		c.receive("q", "a")
	})
}

func TestLargestMessage_IsDeadLetteredAndMovedBack(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("dead")
		c.create("q", "RedrivePolicy", redriveTo("dead", 1))
		body := strings.Repeat("<", 1<<20) // six bytes each in the request
		c.refused("InvalidParameterValue", "SendMessage", "q", object{"MessageBody": body + "x"})
		c.send("q", body)
		c.receiveWith("q", object{"VisibilityTimeout": 0}, body)
		c.receive("q", "")
		c.receiveWith("dead", object{"VisibilityTimeout": 0}, body)
		c.do("StartMessageMoveTask", "", object{"SourceArn": arn("dead")})
		c.receiveWith("q", object{"WaitTimeSeconds": 5}, body)
	})
}

func TestKafkaClients_ShareTheQueues(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: "jobs"}))
		w.Must(w.Queues.Create(w.Context(), queue.Spec{Name: "audit", Topic: "jobs"}))
		w.Must(w.Kafka.ProduceSync(w.Context(),
			&kgo.Record{Topic: "jobs", Key: []byte("k"), Value: []byte("text"), Headers: []kgo.RecordHeader{{Key: "h", Value: []byte("v")}}},
			&kgo.Record{Topic: "jobs", Value: []byte{0xff}}, &kgo.Record{Topic: "jobs"}).FirstErr())
		got := c.receive("jobs", "text /w== -")
		c.Equal(got[0].Attributes["MessageGroupId"]+got[0].MessageAttributes["h"]["StringValue"], "kv")
		c.Equal(got[1].MessageAttributes["sluice.body.encoding"]["StringValue"], "base64")
		c.receive("audit", "text /w== -")
		c.refused("UnsupportedOperation", "SendMessage", "audit", object{"MessageBody": "a"})
		described, err := w.Queues.Describe(w.Context(), "jobs")
		w.Must(err)
		c.Equal(described.InFlight, "3")

		c.create("q")
		c.do("SendMessage", "q", object{"MessageBody": "a", "MessageAttributes": object{"h": texts{"DataType": "String", "StringValue": "v"}}})
		worker := w.Client(kgo.ShareGroup("q"), kgo.ConsumeTopics("q"))
		r := worker.PollFetches(w.Context()).Records()[0]
		c.Equal(fmt.Sprintf("%s %s", r.Value, r.Headers), "a [{h v} {delay-ms 0}]")
		c.receive("q", "")
	})
}

// A broker writes the message, but not as its own record, which would have no limit.
func TestSendMessage_ObeysTheTopicsSizeLimit(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		w.Set(kmsg.ConfigResourceTypeTopic, "q", "max.message.bytes", "1000")
		c.refused("InvalidParameterValue", "SendMessage", "q", object{"MessageBody": strings.Repeat("x", 2000)})
		c.send("q", "small")
	})
}
