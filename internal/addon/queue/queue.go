// Package queue manages queues from the client side, for the command line and the console. A queue
// is a share group with a sluice.share.* config, the topics it reads and its dead-letter topic.
//
// Every operation is a sequence of Kafka requests, so the broker authorizes it like any other
// client's. Operations that change something can be repeated after a failure.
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
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/base/retry"
	"sluice/internal/client"
	"sluice/internal/contract/queuewire"
)

// Errors of the operations, besides Kafka's.
var (
	ErrNotFound      = errors.New("no such queue")
	ErrExists        = errors.New("a group with this name already exists")
	ErrNoDeadLetters = errors.New("the queue has no dead-letter topic")
)

const (
	deadLetterTopicKey = queuewire.DeadLetterTopic

	maxAttempts  = 50
	retryBackoff = 100 * time.Millisecond
)

// Client runs queue operations.
type Client struct {
	kafka *kgo.Client
	admin *kadm.Client
	known prefetched // empty unless Prefetch has returned the client
}

// NewClient wraps a Kafka client, which the caller closes.
func NewClient(cl *kgo.Client) *Client { return &Client{kafka: cl, admin: kadm.NewClient(cl)} }

// refusal adds the attempted action and the broker's message to an error, which may be nil.
func refusal(action string, err error, message *string) error {
	return client.Failed(action, err, client.Text(message))
}

// retryStep repeats a step while metadata propagates or a leader moves.
func retryStep(ctx context.Context, step func() error) error {
	return retry.Policy{First: retryBackoff, Attempts: maxAttempts}.Do(ctx, kerr.IsRetriable, step)
}

// configs returns all configs of a topic, or those that are set on a group.
func (c *Client) configs(ctx context.Context, kind kmsg.ConfigResourceType, name string) (map[string]string, error) {
	if configs, has := c.known.configs[name]; has && kind == kmsg.ConfigResourceTypeGroupConfig {
		return maps.Clone(configs), nil
	}
	return describeConfigs(ctx, c.kafka, kind, name)
}

func describeConfigs(ctx context.Context, to kmsg.Requestor, kind kmsg.ConfigResourceType, name string) (map[string]string, error) {
	request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}}}
	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	configs := map[string]string{}
	for _, r := range response.Resources {
		err = cmp.Or(err, refusal("describe the configs of "+name, kerr.ErrorForCode(r.ErrorCode), r.ErrorMessage))
		for _, e := range r.Configs {
			if e.Value != nil && (kind == kmsg.ConfigResourceTypeTopic || e.Source == kmsg.ConfigSourceGroupConfig) {
				configs[e.Name] = *e.Value
			}
		}
	}
	return configs, err
}

// settings returns the configs of a queue's group.
func (c *Client) settings(ctx context.Context, name string) (map[string]string, error) {
	if name == "" {
		return nil, refusal("find the queue", kerr.InvalidRequest, new("its name is missing"))
	}
	configs, err := c.configs(ctx, kmsg.ConfigResourceTypeGroupConfig, name)
	if isQueue(configs) {
		return configs, err
	}
	return nil, cmp.Or(err, fmt.Errorf("%w: %s", ErrNotFound, name))
}

func isQueue(groupConfigs map[string]string) bool {
	for key := range groupConfigs {
		if strings.HasPrefix(key, queuewire.GroupPrefix) {
			return true
		}
	}
	return false
}

// alterGroup atomically replaces a group's old configs with new ones, and keeps any others.
func (c *Client) alterGroup(ctx context.Context, name string, old, configs map[string]string) error {
	return c.sendAlterGroup(ctx, alterGroupRequest(name, old, configs))
}

func alterGroupRequest(name string, old, configs map[string]string) *kmsg.IncrementalAlterConfigsRequest {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: name}
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpSet, Value: new(configs[key])})
	}
	for _, key := range slices.Sorted(maps.Keys(old)) {
		if _, replaced := configs[key]; !replaced {
			resource.Configs = append(resource.Configs, kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
	}
	return &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
}

func (c *Client) sendAlterGroup(ctx context.Context, request *kmsg.IncrementalAlterConfigsRequest) error {
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	for _, r := range response.Resources {
		err = cmp.Or(err, refusal("configure group "+r.ResourceName, kerr.ErrorForCode(r.ErrorCode), r.ErrorMessage))
	}
	return err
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

// moveStart sets a group's start offsets. Without purge, the group must have no members.
func (c *Client) moveStart(ctx context.Context, name string, offsets kadm.Offsets, purge bool) error {
	request := kmsg.AlterShareGroupOffsetsRequest{GroupID: name}
	if purge {
		queuewire.Put(&request.UnknownTags, queuewire.Purge{})
	}
	for topic, partitions := range offsets {
		t := kmsg.AlterShareGroupOffsetsRequestTopic{Topic: topic}
		for index, o := range partitions {
			t.Partitions = append(t.Partitions, kmsg.AlterShareGroupOffsetsRequestTopicPartition{Partition: index, StartOffset: o.At})
		}
		request.Topics = append(request.Topics, t)
	}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return err
	}
	action := "set the offsets of group " + name
	err = refusal(action, kerr.ErrorForCode(response.ErrorCode), response.ErrorMessage)
	for _, t := range response.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, refusal(action, kerr.ErrorForCode(p.ErrorCode), p.ErrorMessage))
		}
	}
	return err
}
