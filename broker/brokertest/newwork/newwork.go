// Package newwork is the audit that ends the tests of recoveries. A failure may cost old records, but
// everything that the brokers acknowledge afterwards must be delivered as usual.
//
// A test calls Begin before its event and Check after it. Both play the same round, so the second one
// meets the producers, offsets and share state that the first one has left:
//
//   - An idempotent producer and three transactional ones write to Topic. Each of the latter commits one
//     transaction and aborts another.
//   - A classic group, a KIP-848 group and a read_committed reader must get each new record.
//   - A worker of Queue must get each new job, and so must an SQS client if the cluster has that endpoint.
//
// The package uses only clients, so it works in virtual time and against processes of any release.
package newwork

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/internal/retry"
)

// The names of what Begin creates. Each topic has one partition, and each other name has the same prefix.
const (
	Topic    = "audit"
	Queue    = "audit-jobs" // also its topic and its share group
	SQSQueue = "audit-sqs"
)

// patience ends a round that waits for what will never come. It outlasts the session of a dead member.
const patience = 2 * time.Minute

// again paces the steps that an application repeats while the brokers are not ready.
var again = retry.Every(100 * time.Millisecond)

// Cluster says how clients reach a cluster.
type Cluster struct {
	// Options have the seed brokers, and any dialer or login.
	Options []kgo.Opt
	// SQS is the HOST:PORT of the SQS endpoint, or "" if it is off. HTTP calls it, and signs if that is needed.
	SQS  string
	HTTP *http.Client
	// ClassicOnly means that the cluster has neither KIP-848 groups nor share groups.
	ClassicOnly bool
}

// Work is an application that outlives a failure of its cluster. Its methods must not overlap.
type Work struct {
	cluster Cluster
	// These producers keep their clients, and so their IDs and sequences, until Close.
	idempotent *kgo.Client
	running    *transactor
	rounds     int // how many have begun
}

// Begin creates the topics and queues, with the default number of replicas, and plays the first round.
// The configs, of the form KEY=VALUE, are those of its topics. Call Close afterwards, also after an error.
func Begin(ctx context.Context, c Cluster, topicConfigs ...string) (*Work, error) {
	w := &Work{cluster: c}
	if err := w.create(ctx, jobtext.Pairs(topicConfigs...)); err != nil {
		return w, fmt.Errorf("set up the audit: %w", err)
	}
	return w, w.Check(ctx)
}

// Recreate creates the queues again, and Topic if that is gone too, after the loss of a cluster's metadata.
func (w *Work) Recreate(ctx context.Context) error { return w.create(ctx, nil) }

func (w *Work) create(ctx context.Context, topicConfigs map[string]string) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	client, err := w.cluster.client()
	if err != nil {
		return err
	}
	defer client.Close()
	configs := map[string]*string{}
	for key, value := range topicConfigs {
		configs[key] = &value
	}
	_, err = kadm.NewClient(client).CreateTopic(ctx, 1, -1, configs, Topic)
	if errors.Is(err, kerr.TopicAlreadyExists) { // see Recreate
		err = nil
	}
	if err == nil && !w.cluster.ClassicOnly {
		spec := queue.Spec{Name: Queue, Partitions: 1, NoDeadLetters: true, TopicConfigs: topicConfigs}
		_, err = queue.NewClient(client).Create(ctx, spec)
	}
	if err == nil && w.cluster.SQS != "" {
		_, err = w.cluster.callSQS(ctx, "CreateQueue", map[string]any{"QueueName": SQSQueue})
	}
	return err
}

// Check plays a round, and returns all that went wrong in it. It writes before it reads: a consumer that
// came first could notice a shortened log, and correct its own position.
func (w *Work) Check(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	r, err := w.write(ctx)
	if err != nil {
		return err
	}
	var reading sync.WaitGroup
	consumers := w.cluster.consumers()
	failures := make([]error, len(consumers))
	for i, c := range consumers {
		reading.Go(func() {
			if err := c.consume(ctx, c.due(r)); err != nil {
				failures[i] = fmt.Errorf("%s: %w", c.name, err)
			}
		})
	}
	reading.Wait()
	return errors.Join(failures...)
}

// Load keeps all producers and consumers busy until ctx ends, so that a failure meets work in every
// state. It checks nothing, and returns once the brokers have answered the writes that are in flight.
func (w *Work) Load(ctx context.Context) {
	var reading sync.WaitGroup
	for _, c := range w.cluster.consumers() {
		reading.Go(func() { _ = c.consume(ctx, newDue("a record that is never written")) })
	}
	for ctx.Err() == nil {
		_, _ = w.write(ctx) // the failure interrupts it
	}
	reading.Wait()
}

// Move restarts the application at another cluster, such as a restored one or a standby.
func (w *Work) Move(c Cluster) {
	w.Close()
	w.cluster = c
}

// Close closes the clients.
func (w *Work) Close() {
	if w.idempotent != nil {
		w.idempotent.Close()
		w.running.close()
	}
	w.idempotent = nil
	w.running = nil
}

func (c Cluster) client(options ...kgo.Opt) (*kgo.Client, error) {
	prompt := []kgo.Opt{
		kgo.DisableClientMetrics(), kgo.MetadataMinAge(100 * time.Millisecond), kgo.ProducerLinger(0),
		kgo.RetryTimeout(30 * time.Second), kgo.UnknownTopicRetries(-1),
	}
	return kgo.NewClient(slices.Concat(c.Options, prompt, options)...)
}
