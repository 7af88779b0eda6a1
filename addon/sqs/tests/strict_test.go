package tests

import (
	"fmt"
	"testing"
	"time"

	"sluice/broker/brokertest"
)

// Amazon refuses these requests, but accepting them harms nothing.
func TestHarmlessRequests_FailOnlyIfStrict(t *testing.T) {
	t.Parallel()
	for _, strict := range []bool{false, true} {
		runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
			for _, name := range []string{"q", "q.fifo", "deleted"} {
				c.create(name)
			}
			c.do("DeleteQueue", "deleted", nil)
			c.do("PurgeQueue", "q", nil)
			for _, r := range []struct {
				code, action, queue string
				in                  object
			}{
				{"InvalidAttributeName", "CreateQueue", "", object{"QueueName": "a", "Attributes": texts{"FifoQueue": "false"}}},
				{"InvalidAttributeName", "CreateQueue", "", object{"QueueName": "q", "Attributes": texts{"ContentBasedDeduplication": "False"}}},
				{"InvalidAttributeName", "SetQueueAttributes", "q", object{"Attributes": texts{"FifoQueue": "false"}}},
				{"InvalidParameterValue", "SendMessage", "q", object{"MessageBody": "a", "MessageGroupId": ""}},
				{"InvalidParameterValue", "SendMessage", "q", object{"MessageBody": "a", "MessageDeduplicationId": ""}},
				{"InvalidParameterValue", "SendMessage", "q.fifo", object{"MessageBody": "a", "MessageGroupId": "g", "MessageDeduplicationId": ""}},
				{"InvalidParameterValue", "SendMessageBatch", "q", object{"Entries": []object{{"Id": "1", "MessageBody": "a", "MessageDeduplicationId": ""}}}},
				{"QueueAlreadyExists", "CreateQueue", "", object{"QueueName": "q", "Attributes": texts{"SqsManagedSseEnabled": "false"}}},
				{"QueueDeletedRecently", "CreateQueue", "", object{"QueueName": "deleted"}},
				{"PurgeQueueInProgress", "PurgeQueue", "q", nil},
			} {
				if strict {
					c.refused(r.code, r.action, r.queue, r.in)
				} else {
					c.Equal(c.do(r.action, r.queue, r.in).Failed, "[]")
				}
			}
		}, fmt.Sprint("sluice.sqs.strict.enable=", strict))
	}
}

func TestStrictPauses_EndAfterAMinute(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		sendToTwoGroups := func(id string) {
			for _, group := range []string{"a", "b"} {
				c.do("SendMessage", "q.fifo", object{"MessageBody": "x", "MessageGroupId": group, "MessageDeduplicationId": id})
			}
		}
		c.create("q.fifo")
		c.create("deleted")
		c.do("DeleteQueue", "deleted", nil)
		c.do("PurgeQueue", "q.fifo", nil)
		c.do("SetQueueAttributes", "q.fifo", object{"Attributes": texts{"DeduplicationScope": "messageGroup"}})
		sendToTwoGroups("early")
		c.Equal(c.counts("q.fifo"), "1 0 0")

		w.Must(w.Controls.AdvanceClock(w.Context(), time.Minute))
		sendToTwoGroups("late")
		c.Equal(c.counts("q.fifo"), "3 0 0")
		c.create("deleted")
		c.do("PurgeQueue", "q.fifo", nil)
	}, "sluice.sqs.strict.enable=true")
}
