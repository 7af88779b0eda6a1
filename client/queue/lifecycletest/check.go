package lifecycletest

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/client/queue"
	"sluice/internal/retry"
	"sluice/protocol/ext/queuewire"
)

// patience bounds each wait. Only a failing test reaches it.
const patience = time.Minute

// check ends by deleting the queue, so that later rounds cost no more.
func (r *round) check() {
	ctx, queues, admin := r.t.Context(), queue.NewClient(r.kafka), kadm.NewClient(r.kafka)
	r.converge()
	d, err := queues.Describe(ctx, r.name)
	described, hasTopic := !errors.Is(err, queue.ErrNotFound), r.hasTopic()
	exists := described && (hasTopic || !queuewire.CreatedBySQS(d.Configs))
	r.must(r.checkExistence(exists))
	r.must(r.checkListed(described))
	if exists {
		r.must(err)
		r.must(r.checkDefinition(d))
		if !hasTopic {
			r.must(errorOf(admin.CreateTopic(ctx, 1, -1, nil, r.name)))
		}
	} else {
		_, err := r.sqs(r.SQS[0], "CreateQueue", object{})
		if errors.Is(err, queue.ErrExists) && r.has(deletesQueue) { // it has left an ordinary share group
			r.must(errorOf(admin.DeleteGroup(ctx, r.name)))
			_, err = r.sqs(r.SQS[0], "CreateQueue", object{})
		}
		r.must(err)
	}
	r.converge()
	r.must(r.repairUnknownTopic())
	r.must(r.checkDelivery())
	r.must(errorOf(queues.Delete(ctx, r.name)))
}

func (r *round) hasTopic() bool {
	topics, err := client.DescribeTopics(r.t.Context(), r.kafka, r.name)
	r.must(err)
	return topics[0].ErrorCode == 0
}

// repairUnknownTopic creates a queue again in the cases where the manual asks for that.
func (r *round) repairUnknownTopic() error {
	ctx, queues := r.t.Context(), queue.NewClient(r.kafka)
	d, err := queues.Describe(ctx, r.name)
	if err != nil || len(d.Topics) > 0 {
		return err
	}
	topics, err := kadm.NewClient(r.kafka).DescribeTopicConfigs(ctx, r.name)
	r.must(err)
	owned := slices.ContainsFunc(topics[0].Configs, func(c kadm.Config) bool { return c.Key == queuewire.Owner && c.MaybeValue() == r.name })
	if !d.NoGroup || owned || queuewire.CreatedBySQS(d.Configs) {
		return errors.New("no worker would start it")
	}
	return errorOf(queues.Create(ctx, queue.SpecOf(d)))
}

// converge returns once every broker has the metadata up to now.
func (r *round) converge() {
	const marker = "lifecycletest"
	ctx, value := r.t.Context(), fmt.Sprint("dlq.", r.random.Uint64())
	r.must(queue.NewClient(r.kafka).Update(ctx, marker, map[string]string{queuewire.DeadLetterTopic: value}))
	r.must(errorOf(kadm.NewClient(r.kafka).ListBrokers(ctx)))
	for _, broker := range r.kafka.DiscoveredBrokers() {
		request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: marker, ConfigNames: []string{queuewire.DeadLetterTopic}},
		}}
		r.must(retry.Policy{First: 10 * time.Millisecond, Patience: patience}.Until(ctx, func() bool {
			response, err := request.RequestWith(ctx, broker)
			r.must(err)
			return client.Text(response.Resources[0].Configs[0].Value) == value
		}))
	}
}

// has reports whether an operation with one of the effects has run, with any result.
func (r *round) has(effects ...effect) bool {
	return slices.ContainsFunc(r.actors, func(a *actor) bool { return slices.Contains(effects, a.effect) })
}

func (r *round) succeeded(effects ...effect) []*actor {
	return slices.DeleteFunc(slices.Clone(r.actors), func(a *actor) bool { return a.err != nil || !slices.Contains(effects, a.effect) })
}

func (r *round) checkExistence(exists bool) error {
	if !exists && len(r.succeeded(creates, redefines)) > 0 && !r.has(deletesQueue, deletesTopic) {
		return errors.New("it was created, and is missing")
	}
	if _, err := r.sqs(r.SQS[0], "GetQueueUrl", object{}); exists != (err == nil) {
		return errors.Join(fmt.Errorf("it exists: %t, and SQS disagrees", exists), err)
	}
	return nil
}

func (r *round) checkListed(described bool) error {
	all, err := queue.NewClient(r.kafka).List(r.t.Context())
	listed := slices.ContainsFunc(all, func(d queue.Description) bool { return d.Name == r.name })
	if err == nil && listed != described {
		return fmt.Errorf("it is described: %t, and the list disagrees", described)
	}
	return err
}

func (r *round) checkDefinition(d queue.Description) error {
	i := slices.IndexFunc(r.actors, func(a *actor) bool { return d.Configs[queuewire.LockMs] == fmt.Sprint(a.lockSeconds()*1000) })
	if i < 0 || errors.Is(r.actors[i].err, queue.ErrExists) {
		return fmt.Errorf("it has the configs of no creator, or of one that was refused: %v", d.Configs)
	}
	if r.has(deletesTopic) {
		return nil
	}
	for _, a := range r.succeeded(creates) {
		if a.id != i && !r.has(deletesQueue, redefines) {
			return fmt.Errorf("creator %d has succeeded, and the queue has the configs of %d", a.id, i)
		}
	}
	topics, err := client.DescribeTopics(r.t.Context(), r.kafka, r.name, cmp.Or(d.DeadLetterTopic, r.name))
	for _, t := range topics {
		err = cmp.Or(err, client.Refused("find topic "+client.Text(t.Topic), t.ErrorCode, nil))
	}
	return err
}

// checkDelivery sends a job, and takes as many as are counted, through SQS or as `queue work` does.
func (r *round) checkDelivery() error {
	want := []string{"last"}
	// With --topic, a new definition skips the earlier records on purpose.
	skips := slices.ContainsFunc(r.actors, func(a *actor) bool { return a.name == createAtEnd })
	if !skips && !r.has(purges, deletesQueue, deletesTopic) {
		for _, a := range r.succeeded(sends) {
			want = append(want, fmt.Sprint(a.id))
		}
	}
	r.must(r.send(r.SQS[0], "last"))
	d, err := queue.NewClient(r.kafka).Describe(r.t.Context(), r.name)
	r.must(err)
	if d.Error != "" {
		return errors.New("its count is incomplete: " + d.Error)
	}
	take := r.receive
	if r.random.IntN(2) == 0 {
		take = r.work
	}
	got := take(d.Total())
	if int64(len(got)) != d.Total() || slices.ContainsFunc(want, func(body string) bool { return !slices.Contains(got, body) }) {
		return fmt.Errorf("it counts %d jobs and delivers %v; want at least %v", d.Total(), got, want)
	}
	return nil
}

func (r *round) receive(count int64) (bodies []string) {
	const visible = "ApproximateNumberOfMessages"
	out, err := r.sqs(r.SQS[0], "GetQueueAttributes", object{"AttributeNames": []string{visible}})
	r.must(err)
	if out.Attributes[visible] != fmt.Sprint(count) {
		r.must(fmt.Errorf("SQS counts %s jobs, and the description %d", out.Attributes[visible], count))
	}
	out, err = r.sqs(r.SQS[0], "ReceiveMessage", object{"MaxNumberOfMessages": 10, "WaitTimeSeconds": 20})
	r.must(err)
	for _, m := range out.Messages {
		bodies = append(bodies, m.Body)
	}
	return bodies
}

func (r *round) work(count int64) (bodies []string) {
	ctx, cancel := context.WithTimeout(r.t.Context(), patience)
	defer cancel()
	r.must(queue.NewClient(r.kafka).Work(ctx, r.name, queue.WorkOptions{Max: int(count), Handle: func(job queue.Job) (queue.Outcome, error) {
		bodies = append(bodies, string(job.Value))
		return queue.Outcome{Verdict: queue.Accept}, nil
	}}))
	return bodies
}
