package queue

// Rule 2 of the package. Only the group records which topics a queue reads, so a queue that is not
// started stands for the topic with its name.

import (
	"cmp"
	"context"
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/contract/queuewire"
)

// reading is what a queue reads, as far as the caller may describe it.
type reading struct {
	// partitions are the group's or, with notStarted, those that Start would give it. All records of
	// the latter count as unscanned.
	partitions []Partition
	notStarted bool
}

// reading returns a queue's partitions, with their status if inspect is set.
func (c *Client) reading(ctx context.Context, name string, inspect *queuewire.Inspect) (r reading, err error) {
	r.partitions, err = c.partitions(ctx, name, inspect)
	if err != nil || len(r.partitions) > 0 {
		return r, err
	}
	g, err := c.describeOffsets(ctx, name, cmp.Or(inspect, &queuewire.Inspect{}))
	// Without the last check, a queue on a hidden topic would be started on an unrelated one with its name.
	if err != nil || len(g.Topics) > 0 || queuewire.Get[queuewire.HiddenTopics](&g.UnknownTags) != nil {
		return reading{partitions: partitionsOf(g, true)}, err
	}
	from, err := c.locate(ctx, name, false)
	if isMissing(err) {
		return reading{partitions: r.partitions, notStarted: true}, nil
	}
	if err != nil {
		return r, ignore(err, kerr.TopicAuthorizationFailed)
	}
	r.notStarted = true
	ends, err := offsetsOf(c.admin.ListEndOffsets(ctx, name))
	for _, start := range from.offsets.Sorted() {
		p := Partition{Topic: name, Partition: start.Partition, StartOffset: start.At}
		p.Unscanned = max(0, ends[name][start.Partition].At-start.At)
		r.partitions = append(r.partitions, p)
	}
	return r, err
}

// checkExists returns ErrNotFound if a queue's configs are all that is left of an SQS queue.
func (r reading) checkExists(name string, configs map[string]string) error {
	if r.notStarted && len(r.partitions) == 0 && queuewire.CreatedBySQS(configs) {
		return notFound(name)
	}
	return nil
}

// inspect returns the partitions of a queue that must exist, with their status.
func (c *Client) inspect(ctx context.Context, name string, peek int) (reading, error) {
	configs, err := c.settings(ctx, name)
	if err != nil {
		return reading{}, err
	}
	r, err := c.reading(ctx, name, &queuewire.Inspect{Peek: peek})
	return r, cmp.Or(err, r.checkExists(name, configs))
}

// sources returns the partitions that a queue reads, or will once it is started.
func (c *Client) sources(ctx context.Context, name string) ([]Partition, error) {
	r, err := c.reading(ctx, name, nil)
	return r.partitions, err
}

// Topics returns the topics that a queue reads, or will once it is started.
func (c *Client) Topics(ctx context.Context, name string) ([]string, error) {
	partitions, err := c.sources(ctx, name)
	return topicsOf(partitions), err
}

// Started reports whether a queue's group reads a topic.
func (c *Client) Started(ctx context.Context, name string) (bool, error) {
	r, err := c.reading(ctx, name, nil)
	return !r.notStarted, err
}

// StartAdvice says what starts a queue that is not started, given its topics.
func StartAdvice(topics []string) string {
	if len(topics) == 0 {
		return "no topic has its name, so create that topic, or create the queue again"
	}
	return "its next worker starts it at the first record of its topic"
}

// Start makes a queue read the topic with its name from the first record, unless it reads that topic
// already. It needs a worker's permissions.
func (c *Client) Start(ctx context.Context, name string) error {
	return retryStart(ctx, func() error { return c.TryStart(ctx, name) })
}

// retryStart is retryStep, and also waits for the coordinator to learn of a new queue.
func retryStart(ctx context.Context, start func() error) error {
	return stepPolicy.Do(ctx, func(err error) bool { return kerr.IsRetriable(err) || errors.Is(err, ErrNotFound) }, start)
}

// TryStart makes one attempt at Start.
func (c *Client) TryStart(ctx context.Context, name string) error {
	return c.startAtBeginning(ctx, name, name)
}

func (c *Client) startAtBeginning(ctx context.Context, name, topic string) error {
	from, err := c.locate(ctx, topic, false)
	if err != nil {
		return err
	}
	return c.startAt(ctx, name, from)
}

// A position is where a queue starts in one topic.
type position struct {
	queuewire.Start
	offsets kadm.Offsets
	atEnd   bool
}

func (c *Client) locate(ctx context.Context, topic string, atEnd bool) (*position, error) {
	// The ID is read first, so that it is never that of a later topic than the offsets are from.
	layout, err := c.layout(ctx, topic)
	if err != nil {
		return nil, refusal("describe topic "+topic, err, nil)
	}
	list := c.admin.ListStartOffsets
	if atEnd {
		list = c.admin.ListCommittedOffsets
	}
	offsets, err := offsetsOf(list(ctx, topic))
	return &position{queuewire.Start{TopicID: layout.TopicID}, offsets, atEnd}, err
}

func (c *Client) startAt(ctx context.Context, name string, from *position) error {
	if !from.Reset { // a coordinator of release 0.6 takes every start for a reset
		g, err := c.describeOffsets(ctx, name, nil)
		isTopic := func(t kmsg.DescribeShareGroupOffsetsResponseGroupTopic) bool { return t.TopicID == from.TopicID }
		if err != nil || slices.ContainsFunc(g.Topics, isTopic) {
			return err
		}
	}
	request := offsetsRequest(name, from.offsets)
	for i := range request.Topics {
		queuewire.Put(&request.Topics[i].UnknownTags, from.Start)
	}
	err := c.alterOffsets(ctx, request)
	switch {
	case errors.Is(err, kerr.GroupIDNotFound):
		return notFound(name)
	case errors.Is(err, kerr.NonEmptyGroup) && !from.atEnd:
		return nil // the workers' heartbeats start it, by share.auto.offset.reset
	}
	return err
}
