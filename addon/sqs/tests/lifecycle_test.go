package tests

import (
	"flag"
	"fmt"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/client"
	"sluice/client/queue"
	"sluice/client/queue/lifecycletest"
	"sluice/protocol/ext/queuewire"
)

var lifecycleSeeds = flag.Uint64("lifecycle-seeds", 10, "rounds of TestLifecycle on one node; three nodes get a fifth as many")

func TestLifecycle(t *testing.T) {
	t.Parallel()
	for nodes, seeds := range map[int]uint64{1: *lifecycleSeeds, 3: *lifecycleSeeds / 5} {
		t.Run(fmt.Sprint(nodes), func(t *testing.T) {
			runSQS(t, nodes, func(w *brokertest.Cluster, _ sqsClient) {
				cluster := lifecycletest.Cluster{NewClient: w.Client, Dial: w.Network.DialContext, HTTP: w.HTTP()}
				for _, node := range w.Nodes {
					cluster.SQS = append(cluster.SQS, node.SQSAddress())
				}
				for seed := range seeds {
					cluster.Run(w.T, seed)
				}
			})
		})
	}
}

func replaceTopic(w *brokertest.Cluster, name string) {
	w.Must(w.Admin.DeleteTopic(w.Context(), name))
	w.CreateTopic(name, 1)
}

func TestADamagedQueueDeliversAgain(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		deleteGroup := func(name string) { w.Must(w.Queues.DeleteProgress(w.Context(), name)) }
		for name, damage := range map[string]func(string){
			"group": deleteGroup, "group.fifo": deleteGroup,
			"topic": func(name string) { replaceTopic(w, name) },
			"unfinished": func(name string) { // as release 0.6 leaves it if its creator dies
				deleteGroup(name)
				change := client.ConfigChange{Name: queuewire.Enable, Op: kmsg.IncrementalAlterConfigOpDelete}
				w.Must(client.AlterConfigs(w.Context(), w.Kafka, kmsg.ConfigResourceTypeGroupConfig, name, change))
			},
		} {
			c.create(name)
			damage(name)
			c.send(name, "a")
			w.Equal(w.Counts(name, "unscanned=1").NotStarted, "true")
			w.Pass(10 * time.Second) // the leader forgets the group
			c.do("DeleteMessage", name, c.receive(name, "a")[0].handle())
			w.Equal(w.Counts(name, "").NotStarted, "false")
		}
	})
}

func TestAQueueWithoutItsTopicIsNoSQSQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q", "VisibilityTimeout", "77")
		w.Must(w.Admin.DeleteTopic(w.Context(), "q"))
		c.Equal(c.do("ListQueues", "", nil).QueueURLs, "[]")
		w.Equal(w.Counts("q", "").NotStarted, "true")
		w.Equal(fmt.Sprint(w.Queues.Peek(w.Context(), "q", 1)), "[] <nil>")
		w.Equal(fmt.Sprint(w.Queues.Purge(w.Context(), "q")), "0 <nil>")
		w.Contains(w.Queues.Work(w.Context(), "q", queue.WorkOptions{}), "not started")
		c.create("q")
		c.Equal(c.attributes("q")["VisibilityTimeout"], "30")
	})
}

func TestCounts_DoNotStartAQueue(t *testing.T) {
	t.Parallel()
	runSQS(t, 1, func(w *brokertest.Cluster, c sqsClient) {
		c.create("q")
		replaceTopic(w, "q")
		c.send("q", "a")
		c.Equal(c.counts("q"), "1 0 0")
		w.Equal(w.Counts("q", "unscanned=1").NotStarted, "true")
		w.Deny(kadm.NewACLs().Groups("q").Operations(kadm.OpRead))
		c.Equal(c.counts("q"), "1 0 0")
	}, brokertest.WithAuthorizer...)
}

func TestDeleteQueue_UnderLongPollsLeavesNoGroup(t *testing.T) {
	t.Parallel()
	runSQS(t, 3, func(w *brokertest.Cluster, c sqsClient) {
		w.CreateTopic("kept", 1)
		for _, name := range []string{"q", "kept"} {
			c.create(name)
			var polls sync.WaitGroup
			for node := range 3 {
				polls.Go(func() {
					code := ""
					for code == "" {
						code = sqsClientOf(w, node+1).try("ReceiveMessage", name, object{"WaitTimeSeconds": 2}).code
					}
					w.Contains(code, "NonExistentQueue")
				})
			}
			w.Pass(time.Second)
			c.do("DeleteQueue", name, nil)
			polls.Wait()
		}
		w.Equal(fmt.Sprint(w.Admin.ListGroups(w.Context())), "map[] <nil>")
	})
}

func TestCleanUpOfEmptyGroups_SparesQueues(t *testing.T) {
	t.Parallel()
	brokertest.Run(t, 1, func(w *brokertest.Cluster) {
		w.CreateQueue(queue.Spec{Name: "own"})
		w.CreateQueue(queue.Spec{Name: "sqs"}, queuewire.SQSAttributes+`={"created":1}`)
		w.CreateTopic("t", 1)
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, 0, -1)
		w.Must(w.Admin.CommitAllOffsets(w.Context(), "readers", offsets))
		for _, test := range []struct {
			names []string
			want  string
		}{{[]string{"own", "readers", "sqs"}, "[readers]"}, {[]string{"sqs"}, "[]"}, {[]string{"own"}, "[own]"}} {
			results, err := w.Queues.DeleteNamedGroups(w.Context(), test.names...)
			w.Must(err)
			deleted := []string{}
			for _, r := range results {
				if r.Err == nil {
					deleted = append(deleted, r.Group)
				}
			}
			w.Equal(deleted, test.want)
		}
	})
}
