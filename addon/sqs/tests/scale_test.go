package tests

import (
	"flag"
	"fmt"
	"math"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/protocol/ext/queuewire"
)

var manyQueues = flag.Int("sqs.queues", 100, "the queues beside which TestQueueOperations_CostTheSameBesideManyQueues counts")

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
	t.Parallel()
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

func TestDrainedQueue_NoticesARewindAndNewMessages(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q.fifo") // its deduplication window keeps the record
		c.do("DeleteMessage", "q.fifo", object{"ReceiptHandle": sendAndReceive(c, "q.fifo", "a")})
		w.Pass(30 * time.Second)
		rewind := kmsg.AlterShareGroupOffsetsRequest{GroupID: "q.fifo", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: "q.fifo", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{}}},
		}}
		w.Must(rewind.RequestWith(w.Context(), w.Kafka))
		w.Pass(6 * time.Second)
		c.receive("q.fifo", "a")

		c.create("q")
		w.Pass(30 * time.Second)
		c.do("DeleteMessage", "q", object{"ReceiptHandle": sendAndReceive(c, "q", "a")})
		w.Pass(6 * time.Second)
		starts, err := kadm.NewClient(w.Kafka).ListStartOffsets(w.Context(), "q")
		w.Must(err)
		c.Equal(starts["q"][0].Offset, "1")
	})
}

// The samples of the console's history and the sweeps visit every queue, but ask its coordinators only
// once a minute.
func TestIdleQueues_AllocateLittle(t *testing.T) {
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		const queues = 100
		perMinute := func() int64 {
			var before, after runtime.MemStats
			w.Pass(30 * time.Second)
			runtime.ReadMemStats(&before)
			w.Pass(time.Minute)
			runtime.ReadMemStats(&after)
			return int64(after.Mallocs - before.Mallocs)
		}
		c.create("first")
		few := perMinute()
		for i := range queues {
			c.create(fmt.Sprint("q", i))
		}
		if each := (perMinute() - few) / queues; each > 400 {
			c.Errorf("an idle queue takes %d allocations a minute", each)
		}
	})
}
