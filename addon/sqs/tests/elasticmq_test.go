package tests

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sluice/addon/sqs/elasticmq"
	"sluice/broker/assembly/broker"
	"sluice/broker/brokertest"
)

func TestElasticMQ_QueuesAreDeclared(t *testing.T) {
	t.Parallel()
	config := broker.Config{SQS: "localhost:9324", Init: "../elasticmq/testdata/elasticmq.conf", Environment: []string{"ORDERS_DELAY=0s"}}
	brokertest.RunWith(t, 1, config, func(w *brokertest.Cluster) {
		c := sqsClientOf(w, 1)
		c.Equal(len(c.do("ListQueues", "", nil).QueueURLs), "5")
		orders := c.attributes("orders")
		c.Equal(orders["VisibilityTimeout"]+" "+orders["RedrivePolicy"], "90 "+redriveTo("orders-dead", 3))
		c.Equal(c.do("ListQueueTags", "orders", nil).Tags, `map[note:say "café" team:check out version:1.10]`)
		c.create("payments.fifo", "DelaySeconds", "2") // an application may declare it too

		c.Must(w.Nodes[0].Reset(w.Context()))
		c.send("orders", "poison")
		for range 3 {
			c.receiveWith("orders", object{"VisibilityTimeout": 0}, "poison")
		}
		c.receive("orders", "")
		c.receiveWith("orders-dead", object{"WaitTimeSeconds": 5}, "poison")
	})
}

func writeConf(t *testing.T, dir, text string) string {
	path := filepath.Join(dir, "elasticmq.conf")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// The data outlives the file's edits. A delivery limit without its dead-letter queue would drop messages.
func TestElasticMQ_EditsApplyToExistingQueues(t *testing.T) {
	t.Parallel()
	data, dir := t.TempDir(), t.TempDir()
	for _, target := range []string{"", "a", "b", ""} {
		text, want := "queues { q {}, a {}, b {} }\n", ""
		if target != "" {
			text += "queues.q.deadLettersQueue { maxReceiveCount = 1, name = " + target + " }"
			want = redriveTo(target, 1)
		}
		brokertest.RunWith(t, 1, broker.Config{SQS: "localhost:9324", DataDir: data, Init: writeConf(t, dir, text)}, func(w *brokertest.Cluster) {
			c := sqsClientOf(w, 1)
			c.Equal(c.attributes("q")["RedrivePolicy"], want)
			c.send("q", "m")
			c.receiveWith("q", object{"VisibilityTimeout": 0}, "m")
			if target == "" {
				target = "q"
			} else {
				c.receive("q", "")
			}
			c.do("DeleteMessage", target, c.receiveWith(target, object{"WaitTimeSeconds": 5}, "m")[0].handle())
		})
	}
}

func TestElasticMQ_Mistakes(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"queues {\n q {":       ":2: this { is not closed",
		"queues = [q]":         "queues must be an object",
		"topics: [{name: t}]":  "belongs in a set-up file",
		"queues { q.fifo {} }": `write "q.fifo" in quotes`,
		`queues { q.fifo = true, "q.fifo".fifo = true }`: "already declared",
		`queues { "a b" {} }`:                            "Can only include alphanumeric",
		`queues { "q.fifo" {} }`:                         "needs fifo = true",
		"queues.q.delay = soon":                          "must be a duration",
		"queues.q.fifo = maybe":                          "must be true or false",
		"queues.q.tags.a.b = c":                          "the tag a must be a text",
		"queues.q.deadLettersQueue.name = d":             "needs a name and a maxReceiveCount",
	} {
		_, _, err := elasticmq.Read(writeConf(t, t.TempDir(), text), nil)
		if got := fmt.Sprint(err); !strings.Contains(got, want) || !strings.Contains(got, "elasticmq.conf:") {
			t.Errorf("%s: got %s, want %s", text, got, want)
		}
	}
	_, err := brokertest.TryStart(t, 1, broker.Config{Init: writeConf(t, t.TempDir(), "queues.q {}")})
	if !strings.Contains(fmt.Sprint(err), "add --sqs") {
		t.Errorf("without the endpoint: %v", err)
	}
}

// ElasticMQ 1.7.1 starts with each of these.
func TestElasticMQ_WarnsOfWhatHasNoEffect(t *testing.T) {
	t.Parallel()
	for text, want := range map[string]string{
		"queues.q.delay = 1 hour":                                              "is 3600, but SQS allows 0 to 900; using 900",
		"queues.q.delay = 30":                                                  "rounded down to 0 seconds",
		"queues.q.visibilityTimeout = 5s":                                      "not a setting of a queue",
		"queues.q.copyTo = audit-${aws.region}":                                "copyTo has no effect, so audit-elasticmq gets none",
		"queues.q.moveTo = audit":                                              "moveTo has no effect",
		"auto-create-queues.enabled = true":                                    "auto-create-queues has no effect",
		"queues.q {}, topics.t {}":                                             "topics has no effect",
		`include "missing.conf"`:                                               "missing.conf does not exist",
		"queues.q.deadLettersQueue {name: d, maxReceiveCount: 1}":              "so q keeps its messages",
		"queues { d {}, q.deadLettersQueue {name: d, maxReceiveCount: 5000} }": "using 1000",
	} {
		_, warnings, err := elasticmq.Read(writeConf(t, t.TempDir(), text), nil)
		if got := fmt.Sprint(warnings); err != nil || !strings.Contains(got, want) || !strings.Contains(got, "elasticmq.conf:1") {
			t.Errorf("%s: got %s and %v, want %s", text, got, err, want)
		}
	}
}

func TestElasticMQ_IncludesAFile(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	writeConf(t, dir, "q.deadLettersQueue { name = undeclared, maxReceiveCount = 1 }")
	path := filepath.Join(dir, "MAIN.CONF")
	if err := os.WriteFile(path, []byte(`queues { include "elasticmq.conf" }`), 0o600); err != nil {
		t.Fatal(err)
	}
	brokertest.RunWith(t, 1, broker.Config{SQS: "localhost:9324", Init: path}, func(w *brokertest.Cluster) {
		c := sqsClientOf(w, 1)
		c.send("q", "a")
		for range 2 {
			c.receiveWith("q", object{"VisibilityTimeout": 0}, "a")
		}
	})
}
