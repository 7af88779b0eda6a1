// Package queue manages queues from the client side, for the command line and the console. A queue
// is a share group with a sluice.share.* config, the topics it reads and its dead-letter topic.
//
// Every operation is a sequence of Kafka requests, so the broker authorizes it like any other
// client's. Operations that change something can be repeated after a failure.
//
// Two rules keep interrupted and simultaneous operations from breaking a queue:
//
//  1. The metadata alone says whether a queue exists. Create and Delete change its configs and its
//     topics in one write, on the condition that nobody else has done so since they read them.
//  2. A queue is started once its group has state for a topic. Whoever takes or purges jobs starts the
//     queue if its coordinator allows that, and starting it twice changes nothing.
//
// Concurrency: a Client is safe for concurrent use.
package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/retry"
	"sluice/protocol/ext/queuewire"
)

// Errors of the operations, besides Kafka's.
var (
	ErrNotFound      = errors.New("no such queue")
	ErrExists        = errors.New("a group with this name already exists")
	ErrNoDeadLetters = errors.New("the queue has no dead-letter topic")
	ErrNotStarted    = errors.New("the queue is not started")
	// ErrOtherGroup is the ErrExists for a group that is not a queue.
	ErrOtherGroup = fmt.Errorf("%w", ErrExists)
	// ErrLeftBehind means that Delete has deleted the queue, and has failed afterwards.
	ErrLeftBehind = errors.New("the queue is deleted, but a part of it is left")
)

const (
	deadLetterTopicKey = queuewire.DeadLetterTopic

	maxAttempts  = 50
	retryBackoff = 100 * time.Millisecond
)

var stepPolicy = retry.Policy{First: retryBackoff / 8, Max: retryBackoff, Attempts: maxAttempts}

// Client runs queue operations.
type Client struct {
	kafka *kgo.Client
	admin *kadm.Client
	known batches // empty unless Prefetch has returned the client
	// checked is nil unless ForOneTask has returned the client. It then holds what the first Create has found.
	checked *atomic.Pointer[cluster]
}

// NewClient wraps a Kafka client, which the caller closes.
func NewClient(cl *kgo.Client) *Client { return &Client{kafka: cl, admin: kadm.NewClient(cl)} }

// ForOneTask returns a client that checks the cluster only for the first queue that it creates.
func (c *Client) ForOneTask() *Client {
	return &Client{kafka: c.kafka, admin: c.admin, checked: new(atomic.Pointer[cluster])}
}

// Using returns a client for the same task, on another Kafka client.
func (c *Client) Using(cl *kgo.Client) *Client {
	return &Client{kafka: cl, admin: kadm.NewClient(cl), checked: c.checked}
}

// refusal adds the attempted action and the broker's message to an error, which may be nil.
func refusal(action string, err error, message *string) error {
	return client.Failed(action, err, client.Text(message))
}

// retryStep repeats a step while metadata propagates or a leader moves.
func retryStep(ctx context.Context, step func() error) error {
	return stepPolicy.Do(ctx, kerr.IsRetriable, step)
}

// configs returns all configs of a topic, or those that are set on a group.
func (c *Client) configs(ctx context.Context, kind kmsg.ConfigResourceType, name string) (map[string]string, error) {
	known := c.known.configs
	if kind != kmsg.ConfigResourceTypeGroupConfig {
		known = nil
	}
	configs, err := client.OrAlone(ctx, known, name, c.readConfigs(kind))
	return maps.Clone(configs), err
}

// configsIn returns what Client.configs does, for one resource of a response.
func configsIn(response *kmsg.DescribeConfigsResponse, kind kmsg.ConfigResourceType, name string) (map[string]string, error) {
	for _, r := range response.Resources {
		if r.ResourceType == kind && r.ResourceName == name {
			return configsOf(r)
		}
	}
	return map[string]string{}, nil
}

func configsOf(r client.Configs) (map[string]string, error) {
	configs := map[string]string{}
	for _, e := range r.Configs {
		if e.Value != nil && (r.ResourceType != kmsg.ConfigResourceTypeGroupConfig || e.Source == kmsg.ConfigSourceGroupConfig) {
			configs[e.Name] = *e.Value
		}
	}
	return configs, refusal("describe the configs of "+r.ResourceName, kerr.ErrorForCode(r.ErrorCode), r.ErrorMessage)
}

// settings returns the configs of a queue's group.
func (c *Client) settings(ctx context.Context, name string) (map[string]string, error) {
	if name == "" {
		return nil, refusal("find the queue", kerr.InvalidRequest, new("its name is missing"))
	}
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, name)
	if IsQueue(configs) {
		return configs, err
	}
	return nil, cmp.Or(err, notFound(name))
}

func notFound(name string) error { return fmt.Errorf("%w: %s", ErrNotFound, name) }

// IsQueue reports whether the configs that are set on a group make it a queue.
func IsQueue(groupConfigs map[string]string) bool {
	for key := range groupConfigs {
		if strings.HasPrefix(key, queuewire.GroupPrefix) {
			return true
		}
	}
	return false
}

// owner returns the queue that a topic was created for. It is empty for a missing topic.
func (c *Client) owner(ctx context.Context, topic string) (string, error) {
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeTopic, topic)
	return configs[queuewire.Owner], ignore(err, kerr.UnknownTopicOrPartition)
}

func ignore(err error, expected ...error) error {
	if slices.ContainsFunc(expected, func(e error) bool { return errors.Is(err, e) }) {
		return nil
	}
	return err
}

// offsetsOf folds the partitions' errors into the result of a ListOffsets call.
func offsetsOf(listed kadm.ListedOffsets, err error) (kadm.Offsets, error) {
	return listed.Offsets(), refusal("list offsets", cmp.Or(err, listed.Error()), nil)
}

// offsetsRequest returns the request that sets a group's start offsets.
func offsetsRequest(name string, offsets kadm.Offsets) *kmsg.AlterShareGroupOffsetsRequest {
	request := &kmsg.AlterShareGroupOffsetsRequest{GroupID: name}
	for topic, partitions := range offsets {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for index, o := range partitions {
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: index, StartOffset: o.At})
		}
		request.Topics = append(request.Topics, t)
	}
	return request
}

func (c *Client) alterOffsets(ctx context.Context, request *kmsg.AlterShareGroupOffsetsRequest) error {
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	action := "set the offsets of group " + request.GroupID
	err = refusal(action, kerr.ErrorForCode(response.ErrorCode), response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, refusal(action, kerr.ErrorForCode(p.ErrorCode), p.ErrorMessage))
		}
	}
	return err
}
