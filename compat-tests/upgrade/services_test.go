package upgrade

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

type object = map[string]any

// call sends JSON, and returns the status and the body of the response.
func (c *cluster) call(method, url string, header http.Header, body any) string {
	c.t.Helper()
	encoded, err := json.Marshal(body)
	c.must(err)
	if body == nil {
		encoded = nil
	}
	request, err := http.NewRequestWithContext(c.t.Context(), method, url, bytes.NewReader(encoded))
	c.must(err)
	request.Header = header
	response, err := (&http.Transport{DisableKeepAlives: true}).RoundTrip(request)
	c.must(err)
	text, err := io.ReadAll(response.Body)
	c.must(err, response.Body.Close())
	return fmt.Sprintf("%d %s", response.StatusCode, text)
}

func (c *cluster) wantPart(what, got, part string) {
	c.t.Helper()
	if !strings.Contains(got, part) {
		c.t.Fatalf("%s: got %s, want %s", what, got, part)
	}
}

// registry sends a request such as "GET /subjects" to a node's registry, and expects a part of the
// response.
func (c *cluster) registry(node int, request string, body any, want string) string {
	c.t.Helper()
	method, path, _ := strings.Cut(request, " ")
	got := c.call(method, "http://"+c.nodes.registries[node]+path, http.Header{"Content-Type": {"application/json"}}, body)
	c.wantPart(request, got, want)
	return got
}

func avro(name, fields string) object {
	return object{"schema": `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`}
}

// writeSchemas stores each kind of the registry's records. Its result checks a cluster that should
// have them.
func (c *cluster) writeSchemas() func(*cluster) {
	const id, note = `{"name":"id","type":"long"}`, `{"name":"note","type":"string","default":""}`
	order := object{
		"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; import "money.proto"; message Order { Money total = 1; }`,
		"references": []object{{"name": "money.proto", "subject": "money", "version": 1}},
	}
	versions := []struct {
		subject string
		schema  object
	}{
		{"users", avro("User", id)},
		{"users", avro("User", id+","+note)},
		{"money", object{"schemaType": "PROTOBUF", "schema": `syntax = "proto3"; message Money { int64 cents = 1; }`}},
		{"orders", order},
		{"events", object{"schemaType": "JSON", "schema": `{"type":"object"}`}},
		{"hidden", avro("Hidden", id)},
		{"erased", avro("Erased", id)},
	}
	for i, v := range versions {
		c.registry(0, "POST /subjects/"+v.subject+"/versions", v.schema, fmt.Sprintf(`200 {"id":%d,`, i+1))
	}
	c.registry(0, "PUT /config/users", object{"compatibility": "FULL"}, "200 ")
	c.registry(0, "PUT /mode/events", object{"mode": "READONLY"}, "200 ")
	for _, deletion := range []string{"hidden", "erased", "erased?permanent=true"} {
		c.registry(0, "DELETE /subjects/"+deletion, nil, "200 ")
	}
	stored := map[string]string{}
	for i := range len(versions) - 1 {
		request := fmt.Sprintf("GET /schemas/ids/%d/schema", i+1)
		stored[request] = c.registry(0, request, nil, "200 ")
	}
	return func(c *cluster) {
		node := len(c.nodes.Nodes) - 1
		for request, response := range stored {
			c.registry(node, request, nil, response)
		}
		c.registry(node, "GET /subjects", nil, `200 ["events","money","orders","users"]`)
		for i, v := range versions[:4] {
			c.registry(node, "POST /subjects/"+v.subject, v.schema, fmt.Sprintf(`"id":%d,`, i+1))
		}
		c.registry(node, "GET /mode/events", nil, "READONLY")
		c.registry(node, "POST /subjects/users/versions", avro("User", note), "409 ") // BACKWARD would accept it
		c.registry(node, "POST /subjects/new/versions", avro("New", id), fmt.Sprintf(`200 {"id":%d,`, len(versions)+1+c.skippedIDs))
	}
}

func schemas(c *cluster) func() {
	check := c.writeSchemas()
	return func() { check(c) }
}

// sqs runs an action on a queue through a node's SQS endpoint, and returns the response's body.
func (c *cluster) sqs(node int, action, queue string, input object) string {
	c.t.Helper()
	url := "http://" + c.nodes.queues[node] + "/"
	if action == "CreateQueue" {
		input["QueueName"] = queue
	} else {
		input["QueueUrl"] = url + "000000000000/" + queue
	}
	got := c.call(http.MethodPost, url, http.Header{"Content-Type": {"application/x-amz-json-1.0"}, "X-Amz-Target": {"AmazonSQS." + action}}, input)
	body, ok := strings.CutPrefix(got, "200 ")
	if !ok {
		c.t.Fatalf("%s on %s: %s", action, queue, got)
	}
	return body
}

type message struct {
	Body, ReceiptHandle string
	MessageAttributes   map[string]struct{ StringValue string }
}

// receive waits for a queue's next message, which must have this body, and hides it for some seconds.
func (c *cluster) receive(node int, queue, want string, hideSeconds int) message {
	c.t.Helper()
	var response struct{ Messages []message }
	c.eventually(func(context.Context) error {
		input := object{"WaitTimeSeconds": 1, "VisibilityTimeout": hideSeconds, "MessageAttributeNames": []string{"All"}}
		c.must(json.Unmarshal([]byte(c.sqs(node, "ReceiveMessage", queue, input)), &response))
		if len(response.Messages) == 0 {
			return fmt.Errorf("%s has no message, want %q", queue, want)
		}
		return nil
	})
	if got := response.Messages[0].Body; got != want {
		c.t.Fatalf("%s gave %q, want %q", queue, got, want)
	}
	return response.Messages[0]
}

// take receives a message and deletes it.
func (c *cluster) take(node int, queue, want string) message {
	c.t.Helper()
	m := c.receive(node, queue, want, 60)
	c.sqs(node, "DeleteMessage", queue, object{"ReceiptHandle": m.ReceiptHandle})
	return m
}

// writeSQSSettings creates queues with attributes and tags. Its result checks a cluster that should
// have them.
func (c *cluster) writeSQSSettings() func(*cluster) {
	c.sqs(0, "CreateQueue", "failed", object{})
	c.sqs(0, "CreateQueue", "ordered.fifo", object{"Attributes": object{"FifoQueue": "true"}})
	c.sqs(0, "CreateQueue", "tasks", object{"tags": object{"team": "billing"}, "Attributes": object{
		"VisibilityTimeout": "77", "RedrivePolicy": `{"deadLetterTargetArn":"arn:aws:sqs:us-east-1:000000000000:failed","maxReceiveCount":1}`,
	}})
	return func(c *cluster) {
		for queue, parts := range map[string][]string{"tasks": {`"VisibilityTimeout":"77"`, `:failed`}, "ordered.fifo": {`"FifoQueue":"true"`}} {
			for _, part := range parts {
				c.wantPart("the attributes of "+queue, c.sqs(0, "GetQueueAttributes", queue, object{"AttributeNames": []string{"All"}}), part)
			}
		}
		c.wantPart("the tags", c.sqs(0, "ListQueueTags", "tasks", object{}), `"team":"billing"`)
	}
}

// kill sends a message and lets it fail, which moves it to the dead-letter queue.
func (c *cluster) kill(node int, body string) {
	c.t.Helper()
	c.sqs(node, "SendMessage", "tasks", object{"MessageBody": body})
	handle := c.receive(node, "tasks", body, 60).ReceiptHandle
	c.sqs(node, "ChangeMessageVisibility", "tasks", object{"ReceiptHandle": handle, "VisibilityTimeout": 0})
	c.eventually(func(context.Context) error {
		counts := c.sqs(node, "GetQueueAttributes", "failed", object{"AttributeNames": []string{"ApproximateNumberOfMessages"}})
		if !strings.Contains(counts, `:"1"`) {
			return fmt.Errorf("the dead-letter queue has %s", counts)
		}
		return nil
	})
}

// moveBack returns a dead letter to its queue, takes it from there, and expects a number of completed tasks.
func (c *cluster) moveBack(node int, body string, tasks int) {
	c.t.Helper()
	c.sqs(node, "StartMessageMoveTask", "failed", object{"SourceArn": deadLetterQueue})
	c.take(node, "tasks", body)
	c.wantMoves(node, tasks)
}

func (c *cluster) wantMoves(node, tasks int) {
	c.t.Helper()
	c.eventually(func(context.Context) error {
		listed := c.sqs(node, "ListMessageMoveTasks", "failed", object{"SourceArn": deadLetterQueue, "MaxResults": 10})
		if strings.Count(listed, `"COMPLETED"`) != tasks || strings.Count(listed, `"ApproximateNumberOfMessagesMoved":1,`) != tasks {
			return fmt.Errorf("want %d completed move tasks, got %s", tasks, listed)
		}
		return nil
	})
}

const deadLetterQueue = "arn:aws:sqs:us-east-1:000000000000:failed"

// sqsQueues leaves a deleted, a dead, a waiting and a delayed message, a deduplication ID and a move task.
func sqsQueues(c *cluster) func() {
	checkSettings := c.writeSQSSettings()
	c.kill(0, "moved")
	c.moveBack(0, "moved", 1)
	sendOrdered := func(body, id string) {
		c.sqs(0, "SendMessage", "ordered.fifo", object{"MessageBody": body, "MessageGroupId": "g", "MessageDeduplicationId": id})
	}
	c.sqs(0, "SendMessage", "tasks", object{"MessageBody": "deleted"})
	c.take(0, "tasks", "deleted")
	c.kill(0, "dead")
	c.sqs(0, "SendMessage", "tasks", object{"MessageBody": "delayed", "DelaySeconds": 900})
	c.sqs(0, "SendMessage", "tasks", object{"MessageBody": "waiting", "MessageAttributes": object{"kind": object{"DataType": "String", "StringValue": "refund"}}})
	sendOrdered("first", "1")
	sendOrdered("second", "2")
	c.take(0, "ordered.fifo", "first")
	return func() {
		checkSettings(c)
		if m := c.take(0, "tasks", "waiting"); m.MessageAttributes["kind"].StringValue != "refund" {
			c.t.Errorf("the message has the attributes %v", m.MessageAttributes)
		}
		counts := c.sqs(0, "GetQueueAttributes", "tasks", object{"AttributeNames": []string{"All"}})
		c.wantPart("the counts", counts, `"ApproximateNumberOfMessages":"0"`)
		c.wantPart("the counts", counts, `"ApproximateNumberOfMessagesDelayed":"1"`)
		c.wantMoves(0, 1)
		c.moveBack(0, "dead", 2)
		sendOrdered("duplicate", "1")
		sendOrdered("third", "3")
		c.take(0, "ordered.fifo", "second")
		c.take(0, "ordered.fifo", "third")
	}
}

// These services reach other brokers through calls between nodes, here in both directions between the
// release and the current build.
func TestReleaseServicesSurviveARollingUpgrade(t *testing.T) {
	t.Parallel()
	for _, r := range slices.DeleteFunc(releases(t), release.isTooOldAPeer) {
		t.Run(r.revision, func(t *testing.T) {
			t.Parallel()
			nodes := threeNodes(false)(t, r)
			nodes.Launch()
			nodes.WaitReady()
			c := connect(t, nodes)
			c.writeTiered()
			c.writeSQSSettings()
			c.kill(1, "before")
			c.moveBack(1, "before", 1)
			work := sluicetest.BeginWork(t, nodes.forWork(r))
			records, schemas := tieredRecords, 0
			for i, upgraded := range nodes.Nodes {
				upgraded.Binary = sluicetest.Binary(t)
				upgraded.Restart()
				c.cli("wait", "--in-sync")
				for node := range nodes.Nodes {
					schemas++
					name := fmt.Sprint("S", schemas)
					c.registry(node, "POST /subjects/"+name+"/versions", avro(name, ""), fmt.Sprintf(`200 {"id":%d,`, schemas))
					c.kill(node, name)
					c.take(node, "failed", name)
				}
				c.offload(fmt.Sprint("step", i))
				records += fmt.Sprintf(" step%d=1", i)
				c.wantCommitted(tieredTopic, records)
			}
			c.kill(2, "after")
			c.moveBack(2, "after", 2)
			work.Audit()
		})
	}
}
