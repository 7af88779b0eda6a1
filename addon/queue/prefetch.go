package queue

import (
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/progress"
	"sluice/protocol/ext/queuewire"
)

// queuesPerRead is small because a coordinator inspects the queues of a request one after another.
const queuesPerRead = 100

// prefetched has what a few requests have returned about many queues. It lacks whatever has failed,
// which the request for a single queue then retries and explains. The zero value is empty.
type prefetched struct {
	configs    map[string]map[string]string // of each group
	groups     kadm.ListedGroups            // all that are visible, if some of the names are not yet queues
	consumers  map[string]int
	partitions map[string][]Partition // each with its status
	// The offsets of dead-letter topics, and those of the redrive groups.
	starts, ends kadm.ListedOffsets
	redriven     kadm.FetchOffsetsResponses
}

// Prefetch returns a client that knows the queues as they are now, only for operations that read.
// It is c if there are few.
func (c *Client) Prefetch(ctx context.Context, names []string) *Client {
	if len(names) < client.Many {
		return c
	}
	p := prefetched{
		configs: map[string]map[string]string{}, consumers: map[string]int{}, partitions: map[string][]Partition{},
		starts: kadm.ListedOffsets{}, ends: kadm.ListedOffsets{}, redriven: kadm.FetchOffsetsResponses{},
	}
	for batch := range slices.Chunk(names, queuesPerRead) {
		if !p.read(ctx, c, batch) {
			break
		}
		progress.Made(ctx)
	}
	if slices.ContainsFunc(names, func(name string) bool { return p.configs[name] != nil && !IsQueue(p.configs[name]) }) {
		if groups, err := c.admin.ListGroups(ctx); err == nil {
			p.groups = groups
		}
	}
	return &Client{kafka: c.kafka, admin: c.admin, known: p}
}

// read reports whether the brokers have responded in time.
func (p *prefetched) read(ctx context.Context, c *Client, names []string) bool {
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent broker must not use up the time of the other brokers' queues
	defer cancel()
	var queues, deadLetterTopics, redrives []string
	ahead := client.ReadAhead(c.kafka, names)
	for _, name := range names {
		configs, err := describeConfigs(ctx, ahead, kmsg.ConfigResourceTypeGroupConfig, name)
		if err != nil {
			continue
		}
		p.configs[name] = configs
		if !IsQueue(configs) {
			continue
		}
		queues = append(queues, name)
		if topic := configs[deadLetterTopicKey]; topic != "" && !mayHaveDeadLetterQueue(name, configs) {
			deadLetterTopics = append(deadLetterTopics, topic)
			redrives = append(redrives, redriveID(name))
		}
	}
	// Without names, kadm asks for all groups and topics.
	if len(queues) > 0 {
		p.readGroups(ctx, c, queues)
	}
	if len(deadLetterTopics) > 0 {
		p.readDeadLetters(ctx, c, deadLetterTopics, redrives)
	}
	return ctx.Err() == nil
}

func (p *prefetched) readGroups(ctx context.Context, c *Client, names []string) {
	groups, _ := c.admin.DescribeShareGroups(ctx, names...)
	for name, g := range groups {
		if g.Err == nil {
			p.consumers[name] = len(g.Members)
		}
	}
	var request kmsg.DescribeShareGroupOffsetsRequest
	for _, name := range names {
		g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name}
		queuewire.Put(&g.UnknownTags, &queuewire.Inspect{})
		request.Groups = append(request.Groups, g)
	}
	response, err := request.RequestWith(ctx, c.kafka)
	if err != nil {
		return
	}
	for _, g := range response.Groups {
		partitions := partitionsOf(g, true)
		if g.ErrorCode == 0 && !slices.ContainsFunc(partitions, func(p Partition) bool { return p.err != nil }) {
			p.partitions[g.GroupID] = partitions
		}
	}
}

func (p *prefetched) readDeadLetters(ctx context.Context, c *Client, topics, redrives []string) {
	if starts, err := c.admin.ListStartOffsets(ctx, topics...); err == nil {
		maps.Copy(p.starts, starts)
	}
	for group, r := range c.admin.FetchManyOffsets(ctx, redrives...) {
		if r.Err == nil {
			p.redriven[group] = r
		}
	}
	if ends, err := c.admin.ListEndOffsets(ctx, topics...); err == nil {
		maps.Copy(p.ends, ends)
	}
}

// listOffsets returns a topic's offsets from known, or else from list.
func listOffsets(ctx context.Context, topic string, known kadm.ListedOffsets, list func(context.Context, ...string) (kadm.ListedOffsets, error)) (kadm.Offsets, error) {
	if partitions, has := known[topic]; has {
		return offsetsOf(kadm.ListedOffsets{topic: partitions}, nil)
	}
	return offsetsOf(list(ctx, topic))
}
