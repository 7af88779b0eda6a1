package tests

import (
	"fmt"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/brokertest"
)

// Each case changes something through node 2 while node 1 is cut off, and asks node 1 about it as soon
// as that is back, before its metadata is current.
func TestANodeThatIsBehindCatchesUpBeforeItAnswers(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(current sqsClient) (ask func(behind sqsClient)){
		"the first move task": func(current sqsClient) func(sqsClient) {
			current.create("source", "RedrivePolicy", redriveTo("dead", 1))
			current.do("StartMessageMoveTask", "", slowMove)
			return func(behind sqsClient) { behind.Equal(len(behind.taskStatuses()), "1") }
		},
		"a new dead-letter queue": func(current sqsClient) func(sqsClient) {
			current.create("new")
			return func(behind sqsClient) { behind.create("source", "RedrivePolicy", redriveTo("new", 1)) }
		},
		"a new redrive policy": func(current sqsClient) func(sqsClient) {
			current.create("source", "RedrivePolicy", redriveTo("dead", 1))
			return func(behind sqsClient) { behind.do("StartMessageMoveTask", "", slowMove) }
		},
		"a deleted queue": func(current sqsClient) func(sqsClient) {
			current.do("DeleteQueue", "q", nil)
			return func(behind sqsClient) {
				behind.create("q")
				current.send("q", "a")
			}
		},
		"a send to a queue that was created again": func(current sqsClient) func(sqsClient) {
			current.do("DeleteQueue", "q", nil)
			current.create("q")
			return func(behind sqsClient) {
				first := behind.try("SendMessage", "q", object{"MessageBody": "a"})
				if first.status == http.StatusServiceUnavailable { // SDKs retry only such an error
					behind.send("q", "a")
				}
				current.receive("q", "a")
			}
		},
		"the handle of a queue that was created again": func(current sqsClient) func(sqsClient) {
			current.do("DeleteQueue", "q", nil)
			current.create("q")
			current.send("q", "a")
			handle := current.receive("q", "a")[0].handle()
			return func(behind sqsClient) { behind.do("DeleteMessage", "q", handle) }
		},
	} {
		t.Run(name, func(t *testing.T) {
			runSQS(t, 3, func(w *brokertest.Cluster, behind sqsClient) {
				behind.create("dead")
				behind.create("q")
				behind.receive("q", "") // so that the coordinators' topics exist
				w.Must(w.Controls.IsolateNode(w.Context(), 1))
				w.Pass(time.Minute)
				ask := change(sqsClientOf(w, 2))
				w.Must(w.Controls.HealNode(w.Context(), 1))
				ask(behind)
			})
		})
	}
}

func TestAHandleThatCannotBeCheckedFailsOnlyItsEntry(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		w := brokertest.NewSeparate(t, brokertest.Controller, brokertest.Broker)
		w.Configs[1].Properties["sluice.sqs.address"] = "localhost:9324"
		w.StartNodes()
		c := sqsClient{Cluster: w.Cluster, address: w.Nodes[1].SQSAddress()}
		handleOfNewQueue := func() string {
			c.create("q", "VisibilityTimeout", "600")
			c.send("q", "a")
			return c.receive("q", "a")[0].ReceiptHandle
		}
		outdated := handleOfNewQueue()
		c.do("DeleteQueue", "q", nil)
		valid := handleOfNewQueue()
		w.StopNode(0)

		r := c.do("DeleteMessageBatch", "q", object{"Entries": []object{
			{"Id": "outdated", "ReceiptHandle": outdated}, {"Id": "valid", "ReceiptHandle": valid},
		}})
		c.Equal(fmt.Sprintln(r.Successful, r.Failed[0]["Code"]), "[map[Id:valid]] ServiceUnavailable\n")
	})
}
