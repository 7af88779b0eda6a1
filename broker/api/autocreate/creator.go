// Package autocreate creates topics on first use: those named in a Metadata request, and the
// internal topics of coordinators and services.
//
// Invariants: only the active controller creates a topic, and losing a race to create one counts
// as success. A creation continues if its client disconnects. The first request for a deleted
// topic does not recreate it.
//
// Concurrency: all methods are safe for concurrent use. Those with a context wait for the
// controller, so they must not run on a connection's reader goroutine.
package autocreate

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

// applyTimeout limits the wait for this node to apply a creation, which takes milliseconds.
const applyTimeout = time.Second

// Creator creates topics through the active controller. It has no state of its own.
type Creator struct {
	Config     func() *config.Broker
	Controller backend.Controller
	Channel    backend.Channel
	Replicas   backend.Replicas
	Waiting    *delayed.Purgatory
	Deleted    *DeletedTopics
	Log        Log
	Uptime     func() time.Duration // since the node began to serve clients; may be nil
	NewCluster func() bool          // whether no topic existed then; nil if Uptime is
}

// ShouldCreate reports whether a request for the topic should go through Create. That includes a
// topic that is in the metadata but not yet applied locally, whose first Produce would fail. For
// a deleted topic it returns false until this node has applied the deletion, and once more.
func (c Creator) ShouldCreate(name string) bool {
	if metadata.ValidateTopicName(name) != nil {
		return false
	}
	// The replicas follow the image, so they are read first. In the other order, a deletion between
	// the two reads would look like a creation that is not yet applied.
	applied := c.applied(name)
	if _, exists := c.Controller.Image().Topic(name); exists {
		return !applied
	}
	return !c.Deleted.take(name)
}

// applied reports whether this node's replica set knows the topic.
func (c Creator) applied(topic string) bool {
	_, err := c.Replicas.Get(topic, 0)
	_, unknown := errors.AsType[*partition.Unknown](err)
	return !unknown
}

// Create creates topics and waits until this node has applied them. It only logs failures: the
// client sees an unknown topic and retries.
func (c Creator) Create(ctx context.Context, names []string, clientID string) {
	results, err := c.request(context.WithoutCancel(ctx), names)
	if err != nil {
		withRequest(c.Log.failures, names, clientID).Warn("automatic topic creation failed", zap.Error(err))
		return
	}
	var created, existing, failed []string
	var firstFailure *kmsg.CreateTopicsResponseTopic
	for i := range results {
		switch t := &results[i]; t.ErrorCode {
		case 0:
			created = append(created, t.Topic)
		case kerr.TopicAlreadyExists.Code:
			existing = append(existing, t.Topic)
		default:
			failed = append(failed, t.Topic)
			firstFailure = cmp.Or(firstFailure, t)
		}
	}
	if created != nil {
		withRequest(c.Log.events, created, clientID).Info("topics created automatically")
	}
	if firstFailure != nil {
		withRequest(c.Log.failures, failed, clientID).Warn("automatic topic creation failed",
			zap.NamedError("first", kerr.ErrorForCode(firstFailure.ErrorCode)),
			zap.Stringp("reason", firstFailure.ErrorMessage))
	}
	wait := &applyWait{creator: c, topics: append(existing, created...), done: make(chan struct{})}
	c.Waiting.Park(ctx, wait, []delayed.Key{delayed.Metadata}, applyTimeout)
	<-wait.done
}

// request creates topics with their default settings.
func (c Creator) request(ctx context.Context, names []string) ([]kmsg.CreateTopicsResponseTopic, error) {
	cfg, brokers := c.Config(), c.expectedBrokers()
	var topics []kmsg.CreateTopicsRequestTopic
	seen := make(map[string]bool, len(names))
	for _, name := range names {
		if !seen[name] {
			seen[name] = true
			topics = append(topics, newTopic(name, cfg, brokers))
		}
	}
	return c.send(ctx, topics, false)
}

// send sends one CreateTopics request.
func (c Creator) send(ctx context.Context, topics []kmsg.CreateTopicsRequestTopic, validateOnly bool) ([]kmsg.CreateTopicsResponseTopic, error) {
	c.AwaitBrokersFor(ctx, topics)
	request := kmsg.NewPtrCreateTopicsRequest()
	request.Version, request.Topics, request.ValidateOnly = request.MaxVersion(), topics, validateOnly
	timeout := time.Duration(c.Config().RequestTimeoutMs) * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	response, err := c.Channel.Request(ctx, request)
	if err != nil {
		return nil, err
	}
	return response.(*kmsg.CreateTopicsResponse).Topics, nil
}

// applyWait is a delayed.Operation that completes once this node has applied the topics.
type applyWait struct {
	creator Creator
	topics  []string
	done    chan struct{}
}

// Ready implements delayed.Operation.
func (w *applyWait) Ready(delayed.Key) bool {
	image := w.creator.Controller.Image()
	return !slices.ContainsFunc(w.topics, func(name string) bool {
		_, exists := image.Topic(name)
		return !exists || !w.creator.applied(name)
	})
}

// Finish implements delayed.Operation.
func (w *applyWait) Finish(delayed.Outcome) { close(w.done) }
