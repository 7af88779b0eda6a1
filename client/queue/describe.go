package queue

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/client"
	"sluice/internal/progress"
	"sluice/protocol/ext/queuewire"
)

// Counts divides a queue's unfinished records by state.
type Counts = queuewire.Counts

// Description is the state of a queue. It leaves out topics that the caller may not describe.
type Description struct {
	Name            string            `json:"queue"`
	Topics          []string          `json:"topics"`
	DeadLetterTopic string            `json:"deadLetterTopic,omitempty"`
	Consumers       int               `json:"consumers"`
	Configs         map[string]string `json:"configs"`
	Counts
	queuewire.Mishaps
	Dead       int64       `json:"dead"` // dead letters that have not been redriven; -1 if unknown
	Partitions []Partition `json:"partitions"`
	Error      string      `json:"error,omitempty"` // why the counts are incomplete
	// NotStarted means that the queue's group reads no topic. The records of the topic on which a worker
	// would start it then count as unscanned.
	NotStarted bool `json:"notStarted,omitempty"`
	NoGroup    bool `json:"-"` // implies NotStarted
	// NameTaken means that a group of another type has the queue's name, so that it cannot start. It implies NoGroup.
	NameTaken bool `json:"nameTaken,omitempty"`

	toQueue bool // DeadLetterTopic is another queue's topic
}

// Partition is the state of a queue on one partition.
type Partition struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	StartOffset int64  `json:"startOffset"`
	queuewire.Status

	err error
}

// listedTypes selects the share groups, and the queues that have no group.
var listedTypes = []string{"share", queuewire.GroupType}

// List describes the queues that the caller may see, by name.
func (c *Client) List(ctx context.Context) ([]Description, error) {
	groups, err := c.admin.ListGroupsByType(ctx, listedTypes)
	if err != nil {
		return nil, refusal("list groups", err, nil)
	}
	return c.DescribeAll(ctx, groups.Groups())
}

// NamesOn returns the queues that one broker coordinates and its other share groups, in no
// particular order.
func (c *Client) NamesOn(ctx context.Context, broker int32) ([]string, error) {
	listed, err := (&kmsg.ListGroupsRequest{TypesFilter: listedTypes}).RequestWith(ctx, c.kafka.Broker(int(broker)))
	if err == nil {
		err = kerr.ErrorForCode(listed.ErrorCode)
	}
	if err != nil {
		return nil, refusal("list groups", err, nil)
	}
	var names []string
	for _, g := range listed.Groups {
		names = append(names, g.Group)
	}
	return names, nil
}

// parallelDescribes is how many queues a list asks about at once, where Prefetch has not.
const parallelDescribes = 16

// DescribeAll leaves out the share groups that are not queues, or that the caller may not see.
func (c *Client) DescribeAll(ctx context.Context, names []string) ([]Description, error) {
	c = c.Prefetch(ctx, names)
	described, errs := make([]Description, len(names)), make([]error, len(names))
	var calls errgroup.Group
	calls.SetLimit(parallelDescribes)
	for i, name := range names {
		calls.Go(func() error {
			described[i], errs[i] = c.Describe(ctx, name)
			if errs[i] == nil && described[i].Error == "" { // a slow failure must not prolong the command
				progress.Made(ctx)
			}
			return nil
		})
	}
	_ = calls.Wait() // errs has the failures
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	all := []Description{}
	for i, d := range described {
		switch err := errs[i]; {
		case errors.Is(err, ErrNotFound), errors.Is(err, kerr.GroupAuthorizationFailed):
			continue
		case err != nil:
			d.Error = err.Error()
		}
		all = append(all, d)
	}
	return all, nil
}

// Describe returns a queue's settings and counts. A partition that cannot be counted sets Error.
func (c *Client) Describe(ctx context.Context, name string) (d Description, err error) {
	d = Description{Name: name, Topics: []string{}, Partitions: []Partition{}}
	d.Configs, err = c.settings(ctx, name)
	if err != nil {
		return d, err
	}
	// This comes before the steps that can fail, or an export would say that the queue has no dead letters.
	d.DeadLetterTopic = d.Configs[deadLetterTopicKey]
	consumers, err := client.OrAlone(ctx, c.known.consumers, name, c.readConsumers)
	if err != nil {
		return d, err
	}
	r, err := c.reading(ctx, name, &queuewire.Inspect{})
	if err != nil {
		return d, err
	}
	d.Consumers = consumers
	d.Topics = topicsOf(r.partitions)
	d.Partitions = r.partitions
	d.NotStarted = r.notStarted
	d.NoGroup = r.noGroup
	d.NameTaken = r.taken
	incomplete := r.denied
	if r.hidden {
		incomplete = refusal("describe the topic of queue "+name, kerr.TopicAuthorizationFailed, nil)
	}
	for _, p := range r.partitions {
		d.Add(p.Counts)
		d.LockTimeouts += p.LockTimeouts
		d.Lost += p.Lost
		incomplete = cmp.Or(incomplete, p.err)
	}
	if d.DeadLetterTopic != "" {
		d.Dead, err = c.countDead(ctx, &d)
		if err != nil {
			d.Dead = -1
			incomplete = cmp.Or(incomplete, ignore(err, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed))
		}
	}
	if incomplete != nil {
		d.Error = incomplete.Error()
	}
	return d, nil
}

// countDead also notes whether the dead letters go to a queue.
func (c *Client) countDead(ctx context.Context, d *Description) (count int64, err error) {
	d.toQueue, err = c.hasDeadLetterQueue(ctx, d.Name, d.Configs)
	if err != nil {
		return 0, err
	}
	if d.toQueue {
		return c.countUnfinished(ctx, d.DeadLetterTopic)
	}
	letters, err := c.deadLetters(ctx, d.Name, d.DeadLetterTopic)
	return letters.count(), err
}

// partitions returns a share group's partitions in order, with their status if inspect is set.
func (c *Client) partitions(ctx context.Context, name string, inspect *queuewire.Inspect) ([]Partition, error) {
	g, err := client.OrAlone(ctx, c.known.offsets, name, c.readGroupOffsets(inspect))
	return partitionsOf(g, inspect != nil), refusal("describe group "+name, err, nil)
}

// describeOffsets always asks the coordinator.
func (c *Client) describeOffsets(ctx context.Context, name string, inspect *queuewire.Inspect) (groupOffsets, error) {
	g, err := client.OrAlone(ctx, nil, name, c.readGroupOffsets(inspect))
	return g, refusal("describe group "+name, err, nil)
}

// partitionsOf returns a group's partitions in order.
func partitionsOf(g kmsg.DescribeShareGroupOffsetsResponseGroup, inspected bool) []Partition {
	all := []Partition{}
	for _, t := range g.Topics {
		for _, p := range t.Partitions {
			row := Partition{Topic: t.Topic, Partition: p.Partition, StartOffset: p.StartOffset}
			if status := queuewire.Get[queuewire.Status](&p.UnknownTags); status != nil {
				row.Status = *status
			} else if inspected {
				cause := cmp.Or(kerr.ErrorForCode(p.ErrorCode), errors.New("the group's coordinator does not support queues"))
				row.err = refusal(fmt.Sprintf("inspect %s-%d", t.Topic, p.Partition), cause, p.ErrorMessage)
				row.Problem = row.err.Error()
			}
			all = append(all, row)
		}
	}
	slices.SortFunc(all, func(a, b Partition) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// topics returns the topics that a share group reads.
func (c *Client) topics(ctx context.Context, name string) ([]string, error) {
	partitions, err := c.partitions(ctx, name, nil)
	return topicsOf(partitions), err
}

func topicsOf(sorted []Partition) []string {
	topics := []string{}
	for _, p := range sorted {
		topics = append(topics, p.Topic)
	}
	return slices.Compact(topics)
}
