package tests

import (
	"flag"
	"fmt"
	"math"
	"runtime"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/brokertest"
	"sluice/internal/queue/queuewire"
)

var manyQueues = flag.Int("sqs.queues", 200, "the queues beside which TestQueueOperations_CostTheSameBesideManyQueues counts")

// allocationsByAction returns the fewest allocations that each action has taken in several lives of a
// queue. The others include background work.
func allocationsByAction(c sqsClient) map[string]uint64 {
	fewest := map[string]uint64{}
	do := func(action string, in object) sqsResponse {
		var before, after runtime.MemStats
		synctest.Wait()
		runtime.ReadMemStats(&before)
		r := c.do(action, "q", in)
		synctest.Wait()
		runtime.ReadMemStats(&after)
		if _, seen := fewest[action]; !seen {
			fewest[action] = math.MaxUint64
		}
		fewest[action] = min(fewest[action], after.Mallocs-before.Mallocs)
		return r
	}
	for range 5 {
		do("CreateQueue", object{"QueueName": "q"})
		do("SetQueueAttributes", object{"Attributes": texts{"VisibilityTimeout": "20"}})
		do("SendMessage", object{"MessageBody": "a"})
		do("DeleteMessage", do("ReceiveMessage", nil).Messages[0].handle())
		do("GetQueueAttributes", object{"AttributeNames": []string{"All"}})
		do("PurgeQueue", nil)
		do("DeleteQueue", nil)
	}
	return fewest
}

func TestQueueOperations_CostTheSameBesideManyQueues(t *testing.T) {
	runSQS(t, 1, func(_ *brokertest.Cluster, c sqsClient) {
		var few map[string]uint64
		for i := range *manyQueues {
			if i == 10 {
				few = allocationsByAction(c)
			}
			c.create(fmt.Sprint("other", i))
			c.receive(fmt.Sprint("other", i), "")
		}
		for action, many := range allocationsByAction(c) {
			c.Logf("%s: %d allocations beside 10 queues, %d beside %d", action, few[action], many, *manyQueues)
			if many > few[action]*11/10 {
				c.Errorf("%s costs more beside many queues", action)
			}
		}
	})
}

func TestQueueOperations_DoNotWaitForAnotherQueue(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		// With this config, another node seems to be creating the queue, and CreateQueue waits for it.
		w.Set(kmsg.ConfigResourceTypeGroupConfig, "slow", queuewire.SQSAttributes, `{"created":1}`)
		returned := make(chan struct{})
		go func() {
			defer close(returned)
			c.try("CreateQueue", "", object{"QueueName": "slow"})
		}()
		synctest.Wait()

		c.create("q")
		c.do("TagQueue", "q", object{"Tags": texts{"a": "1"}})
		c.send("q", "a")
		c.receive("q", "a")
		c.do("PurgeQueue", "q", nil)
		c.do("DeleteQueue", "q", nil)
		select {
		case <-returned:
			c.Error("the other queue's CreateQueue has returned first")
		default:
		}
		<-returned
	})
}
