package lifecycletest

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
)

// An effect is what the checks must know of an operation.
type effect int

const (
	starts    effect = iota
	creates          // unless the queue exists
	redefines        // also a queue that is not started
	sends
	purges
	deletesQueue
	deletesGroup
	deletesTopic
)

type operation struct {
	name   string
	effect effect
	run    func(*round, *actor) error
}

// lockSeconds is the setting by which the checks recognize a queue's creator.
func (a *actor) lockSeconds() int { return 100 + a.id }

func (a *actor) queues() *queue.Client { return queue.NewClient(a.kafka) }

func (a *actor) create(s queue.Spec) error {
	s.Lock = time.Duration(a.lockSeconds()) * time.Second
	s.Partitions = 1
	return errorOf(a.queues().Create(a.ctx, s))
}

func errorOf[T any](_ T, err error) error { return err }

const createAtEnd = "queue create --topic"

// A round cannot stop an SQS endpoint between its requests, so it also takes the endpoint's steps itself.
var operations = []operation{
	{"queue create", redefines, func(r *round, a *actor) error { return a.create(queue.Spec{Name: r.name}) }},
	{createAtEnd, redefines, func(r *round, a *actor) error { return a.create(queue.Spec{Name: r.name, Topic: r.name}) }},
	{"the steps of CreateQueue", creates, func(r *round, a *actor) error {
		configs := map[string]string{queuewire.SQSAttributes: `{"created":1,"maxBytes":1024}`}
		return a.create(queue.Spec{Name: r.name, KeepDefined: true, DeleteOnAck: true, NoDeadLetters: true, Configs: configs})
	}},
	{"CreateQueue", creates, func(r *round, a *actor) error {
		return errorOf(r.sqs(a.endpoint, "CreateQueue", object{"Attributes": object{"VisibilityTimeout": fmt.Sprint(a.lockSeconds())}}))
	}},
	{"queue delete", deletesQueue, func(r *round, a *actor) error { return errorOf(a.queues().Delete(a.ctx, r.name)) }},
	{"DeleteQueue", deletesQueue, func(r *round, a *actor) error { return errorOf(r.sqs(a.endpoint, "DeleteQueue", object{})) }},
	{"queue purge", purges, func(r *round, a *actor) error { return errorOf(a.queues().Purge(a.ctx, r.name)) }},
	{"a worker's start", starts, func(r *round, a *actor) error {
		if _, err := a.queues().Describe(a.ctx, r.name); err != nil {
			return err
		}
		return a.queues().TryStart(a.ctx, r.name)
	}},
	{"SendMessage", sends, func(r *round, a *actor) error { return r.send(a.endpoint, fmt.Sprint(a.id)) }},
	{"group delete", deletesGroup, func(r *round, a *actor) error { return queue.NewClient(a.kafka).DeleteProgress(a.ctx, r.name) }},
	{"topic delete and create", deletesTopic, func(r *round, a *actor) error {
		admin := kadm.NewClient(a.kafka)
		if _, err := admin.DeleteTopic(a.ctx, r.name); err != nil {
			return err
		}
		return errorOf(admin.CreateTopic(a.ctx, 1, -1, nil, r.name))
	}},
}

type object = map[string]any

// sqsResponse has the fields of all actions.
type sqsResponse struct {
	Type       string `json:"__type"`
	Message    string
	Attributes map[string]string
	Messages   []struct{ Body string }
}

// sqs calls an action on the round's queue. It returns the errors of package queue where they apply.
func (r *round) sqs(endpoint, action string, in object) (out sqsResponse, _ error) {
	in["QueueName"] = r.name
	in["QueueUrl"] = r.name
	body, _ := json.Marshal(in) // plain data always encodes
	request, err := http.NewRequestWithContext(r.t.Context(), http.MethodPost, "http://"+endpoint, bytes.NewReader(body))
	if err != nil {
		return out, err
	}
	request.Header.Set("X-Amz-Target", "AmazonSQS."+action)
	response, err := r.HTTP.Do(request)
	if err != nil {
		return out, err
	}
	defer response.Body.Close()
	err = json.NewDecoder(response.Body).Decode(&out)
	switch {
	case err != nil, response.StatusCode == http.StatusOK:
		return out, err
	case strings.HasSuffix(out.Type, "#QueueNameExists"):
		return out, fmt.Errorf("%w: %s", queue.ErrExists, out.Message)
	case strings.HasSuffix(out.Type, "#QueueDoesNotExist"):
		return out, queue.ErrNotFound
	}
	return out, fmt.Errorf("%s: %s", action, out.Message)
}

func (r *round) send(endpoint, body string) error {
	return errorOf(r.sqs(endpoint, "SendMessage", object{"MessageBody": body}))
}
