package queue

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/shell"
	"sluice/protocol/ext/queuewire"
)

// Create defines a queue and starts it. It uses topics that already exist, and replaces the configs of
// a queue that is not started. If only the start fails, the queue exists.
func (c *Client) Create(ctx context.Context, s Spec) (Created, error) {
	q := s.parts()
	if err := s.Check(); err != nil {
		return q, err
	}
	if err := c.checkCluster(ctx); err != nil {
		return q, err
	}
	steps := &creation{Client: c, spec: s, parts: s.ownParts()}
	if err := whileOutdated(ctx, func() error { return steps.attempt(ctx) }); err != nil {
		return q, err
	}
	err := steps.start(ctx)
	if errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, context.DeadlineExceeded) {
		err = refusal("create group "+s.Name, kerr.CoordinatorNotAvailable, new(noCoordinator))
	}
	if err != nil {
		return q, fmt.Errorf("the queue was created, but is not started: %w", err)
	}
	var served []Partition
	err = retryStep(ctx, func() (err error) {
		served, err = c.servedPartitions(ctx, s.Name)
		return err
	})
	if err != nil {
		return q, err
	}
	if steps.hadSource {
		q.Warning = c.startWarning(ctx, s, steps.from)
	}
	q.Warning = withRetentionWarning(q.Warning, served)
	return q, nil
}

// creation is one call of Create.
type creation struct {
	*Client
	spec  Spec
	parts Created // spec.ownParts

	// sawNone is set by an attempt that finds no queue. One that a later attempt finds was created meanwhile.
	sawNone bool
	// Each attempt sets the other fields.
	hadSource bool // the queue's topic existed before it
	atEnd     bool // the queue is to skip the records of that topic
	// from is where the last attempt would start the queue, or nil for the start of the log.
	from    *position
	created []kmsg.CreateTopicsResponseTopic
}

// attempt reads what there is, and defines the queue.
func (c *creation) attempt(ctx context.Context) error {
	found, err := c.snapshot(ctx, c.parts)
	if err != nil {
		return err
	}
	configs, defined := c.spec.groupConfigs(), found.hasQueue(c.parts)
	// Equal configs may be this call's own, if the Kafka client has repeated a request.
	overtaken := c.sawNone && !maps.Equal(found.group, configs)
	if defined && (c.spec.KeepDefined || overtaken) {
		return fmt.Errorf("%w: %s", ErrExists, c.spec.Name)
	}
	c.sawNone = c.sawNone || !defined
	c.hadSource = found.source.exists
	c.atEnd, err = c.startsAtEnd(ctx, defined)
	if err != nil {
		return err
	}
	leftover, err := c.checkGroup(ctx, found)
	if err != nil {
		return err
	}
	d := definition{configs: replacing(c.spec.Name, found.earlierConfigs(), configs)}
	if err := c.planTopics(ctx, found, &d); err != nil {
		return err
	}
	c.from = nil
	if found.source.exists && (c.atEnd || leftover) {
		// The end is read before the write, or the queue would skip the jobs that are sent in between.
		err = retryStep(ctx, func() (err error) {
			c.from, err = c.locate(ctx, c.parts.Topic, c.atEnd)
			return err
		})
		if err != nil {
			return err
		}
		// Only the caller whose write creates the queue may move a group that another has started.
		c.from.Reset = !defined
	}
	c.created, err = c.define(ctx, d)
	return err
}

// startsAtEnd follows the Spec, unless the queue is defined and its group has lost its topic. The
// records of the new topic are then its jobs, and a Kafka worker would start with the first as well.
func (c *creation) startsAtEnd(ctx context.Context, defined bool) (bool, error) {
	s := &c.spec
	atEnd := s.Topic != "" && !s.FromBeginning
	if !atEnd || !defined || s.FromEnd {
		return atEnd, nil
	}
	g, err := c.describeOffsets(ctx, s.Name, &queuewire.Inspect{})
	why := queuewire.Get[queuewire.NoTopics](&g.UnknownTags)
	return why == nil || !why.Emptied, err
}

// checkGroup accepts an unused name, or a share group without partitions, such as that of workers that
// wait for the topic. It also accepts, and reports, what is left over of a deleted queue.
func (c *creation) checkGroup(ctx context.Context, found snapshot) (leftover bool, err error) {
	s := &c.spec
	groups, _, err := c.listGroups(ctx, queuewire.Using{Group: s.Name})
	i := slices.IndexFunc(groups, func(g kmsg.ListGroupsResponseGroup) bool { return g.Group == s.Name })
	if err != nil || i < 0 {
		return false, err
	}
	topics, err := c.topics(ctx, s.Name)
	started := len(topics) > 0
	switch g := groups[i]; {
	case err != nil:
		return false, err
	case started && found.hasQueue(c.parts):
		return false, fmt.Errorf("%w: %s", ErrExists, s.Name)
	case g.ProtocolType != "share" && found.hasQueue(c.parts):
		d := Description{Name: s.Name, NameTaken: true}
		return false, fmt.Errorf("%w: %s; the queue exists, but %s", ErrOtherGroup, s.Name, d.StartAdvice())
	case g.ProtocolType != "share":
		return false, fmt.Errorf("%w: %s", ErrOtherGroup, s.Name)
	case started && !found.hadQueue(c.parts):
		return false, fmt.Errorf("%w: %s; if it is that of workers that started before the queue, stop them, and run `sluice group delete %s`",
			ErrOtherGroup, s.Name, shell.Operand(s.Name))
	case g.GroupState == "Stable" && c.atEnd:
		return false, refusal("start "+s.Name+" at the end of "+s.Topic, kerr.NonEmptyGroup, new("stop its consumers first"))
	}
	return started, nil
}

func (c *creation) start(ctx context.Context) error {
	for _, t := range c.created { // a new topic begins at offset 0, which spares a large file three requests for each queue
		if t.Topic == c.parts.Topic && t.NumPartitions > 0 && c.startAt(ctx, c.spec.Name, beginningOf(t)) == nil {
			return nil
		}
	}
	return retryStart(ctx, func() error {
		if c.from == nil {
			return c.startAtBeginning(ctx, c.spec.Name, c.parts.Topic)
		}
		return c.startAt(ctx, c.spec.Name, c.from)
	})
}

// servedPartitions returns a retriable error until every partition's leader has the queue's configs.
func (c *Client) servedPartitions(ctx context.Context, name string) ([]Partition, error) {
	partitions, err := c.partitions(ctx, name, &queuewire.Inspect{})
	for _, p := range partitions {
		if p.err != nil {
			return nil, fmt.Errorf("the queue was created, but is not served yet: %w: %w", kerr.LeaderNotAvailable, p.err)
		}
	}
	return partitions, err
}
