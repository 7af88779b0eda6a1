package queue

// Rule 2 of the package. Only the group records which topics a queue reads, so a queue that is not
// started stands for the topic with its name, if its coordinator allows that.

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/shell"
	"sluice/protocol/ext/queuewire"
)

// reading is what a queue reads, as far as the caller may describe it.
type reading struct {
	// partitions are the group's or, with notStarted, those that a start would give it. All records of
	// the latter count as unscanned.
	partitions []Partition
	notStarted bool
	noGroup    bool  // implies notStarted
	taken      bool  // a group of another type has the name; implies noGroup
	hidden     bool  // the group has partitions, and the caller may describe none
	denied     error // why the partitions that a start would give it are unknown
}

// reading returns a queue's partitions, with their status if inspect is set.
func (c *Client) reading(ctx context.Context, name string, inspect *queuewire.Inspect) (r reading, err error) {
	r.partitions, err = c.partitions(ctx, name, inspect)
	if err != nil || len(r.partitions) > 0 {
		return r, err
	}
	g, err := c.describeOffsets(ctx, name, cmp.Or(inspect, &queuewire.Inspect{}))
	why := cmp.Or(queuewire.Get[queuewire.NoTopics](&g.UnknownTags), &queuewire.NoTopics{})
	if err != nil || len(g.Topics) > 0 || why.Hidden {
		return reading{partitions: partitionsOf(g, true), hidden: why.Hidden}, err
	}
	r.notStarted = true
	r.noGroup = why.NoGroup
	r.taken = why.Taken
	if !why.Startable {
		return r, nil
	}
	from, err := c.locate(ctx, name, false)
	if errors.Is(err, kerr.TopicAuthorizationFailed) {
		r.denied = err
	}
	if r.denied != nil || isMissing(err) {
		return r, nil //nolint:nilerr // a queue exists even if its topic is missing or hidden
	}
	if err != nil {
		return r, err
	}
	ends, err := offsetsOf(c.admin.ListEndOffsets(ctx, name))
	for _, start := range from.offsets.Sorted() {
		unscanned := max(0, ends[name][start.Partition].At-start.At)
		r.partitions = append(r.partitions, Partition{Topic: name, Partition: start.Partition, StartOffset: start.At, Unscanned: unscanned})
	}
	return r, err
}

// inspect returns the partitions of a queue that must exist, with their status.
func (c *Client) inspect(ctx context.Context, name string, peek int) (reading, error) {
	if _, err := c.settings(ctx, name); err != nil {
		return reading{}, err
	}
	return c.reading(ctx, name, &queuewire.Inspect{Peek: peek})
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

// CheckStarted returns ErrNotStarted, with advice, if a queue's group reads no topic.
func (c *Client) CheckStarted(ctx context.Context, name string) error {
	r, err := c.reading(ctx, name, nil)
	if err != nil || !r.notStarted {
		return err
	}
	return r.errNotStarted(name)
}

func (r *reading) errNotStarted(name string) error {
	d := Description{Name: name, Topics: topicsOf(r.partitions), NameTaken: r.taken}
	return fmt.Errorf("%s: %w; %s", name, ErrNotStarted, d.StartAdvice())
}

// StartAdvice says what starts a queue that is not started.
func (d *Description) StartAdvice() string {
	if d.NameTaken {
		return fmt.Sprintf("a consumer group has taken its name, so stop that group's consumers, and run `sluice group delete %s`; "+
			"then choose where the queue starts with `sluice group reset`, before a worker repeats its finished jobs", shell.Operand(d.Name))
	}
	if len(d.Topics) == 0 {
		return "its topic is missing or unknown, so create the queue again; " +
			"but if a mirror copies the topic, a worker can start the queue once the mirror has stopped"
	}
	return "its next worker starts it at the first record of its topic"
}

// retryStart is retryStep, and also waits for the coordinator to learn of a new queue.
func retryStart(ctx context.Context, start func() error) error {
	return stepPolicy.Do(ctx, func(err error) bool { return kerr.IsRetriable(err) || errors.Is(err, ErrNotFound) }, start)
}

// Startable returns the partitions that TryStart would give a queue now.
func (c *Client) Startable(ctx context.Context, name string) ([]Partition, error) {
	r, err := c.reading(ctx, name, nil)
	if err != nil || !r.notStarted {
		return nil, err
	}
	return r.partitions, r.denied
}

// TryStart makes one attempt to start a queue at the first record of the topic with its name, if that is
// needed and its coordinator allows it. It needs a worker's permissions.
func (c *Client) TryStart(ctx context.Context, name string) error {
	if partitions, err := c.Startable(ctx, name); err != nil || len(partitions) == 0 {
		return err
	}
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

func beginningOf(created kmsg.CreateTopicsResponseTopic) *position {
	from := &position{TopicID: created.TopicID}
	for partition := range created.NumPartitions {
		from.offsets.Add(kadm.Offset{Topic: created.Topic, Partition: partition})
	}
	return from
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
