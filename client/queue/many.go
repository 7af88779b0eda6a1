package queue

// What describes a queue, as look-ups of any number of queues; see client.Lookup.

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/client"
	"sluice/internal/progress"
	"sluice/protocol/ext/queuewire"
)

// queuesPerRead is small because a coordinator inspects the queues of a request one after another.
const queuesPerRead = 100

type (
	groupOffsets = kmsg.DescribeShareGroupOffsetsResponseGroup
	topicOffsets = map[int32]kadm.ListedOffset
)

// batches has the results for many queues. The zero value is empty.
type batches struct {
	configs   client.Results[map[string]string] // of each group
	groups    kadm.ListedGroups                 // all that are visible, if some of the names are not yet queues
	consumers client.Results[int]
	offsets   client.Results[groupOffsets] // each partition has its status
	// The offsets of dead-letter topics, and those of the redrive groups.
	starts, ends client.Results[topicOffsets]
	redriven     client.Results[kadm.OffsetResponses]
}

// Prefetch returns a client that knows the queues as they are now, only for operations that read.
// It is c if there are few.
func (c *Client) Prefetch(ctx context.Context, names []string) *Client {
	if len(names) < client.Many {
		return c
	}
	var b batches
	for batch := range slices.Chunk(names, queuesPerRead) {
		if !b.read(ctx, c, batch) {
			break
		}
		progress.Made(ctx)
	}
	if slices.ContainsFunc(client.Values(b.configs), func(configs map[string]string) bool { return !IsQueue(configs) }) {
		if groups, err := c.admin.ListGroups(ctx); err == nil {
			b.groups = groups
		}
	}
	return &Client{kafka: c.kafka, admin: c.admin, known: b}
}

// read reports whether the brokers have responded in time.
func (b *batches) read(ctx context.Context, c *Client, names []string) bool {
	ctx, cancel := client.WithHalfTheTime(ctx) // a silent broker must not use up the time of the other brokers' queues
	defer cancel()
	add(ctx, &b.configs, c.readConfigs(kmsg.ConfigResourceTypeGroupConfig), names)
	var queues, deadLetterTopics, redrives []string
	for _, name := range names {
		configs := b.configs[name].Value
		if !IsQueue(configs) {
			continue
		}
		queues = append(queues, name)
		if topic := configs[deadLetterTopicKey]; topic != "" && !mayHaveDeadLetterQueue(name, configs) {
			deadLetterTopics = append(deadLetterTopics, topic)
			redrives = append(redrives, redriveID(name))
		}
	}
	add(ctx, &b.consumers, c.readConsumers, queues)
	add(ctx, &b.offsets, c.readGroupOffsets(&queuewire.Inspect{}), queues)
	for _, name := range queues { // alone, a queue has all of the coordinator's time for its partitions
		if slices.ContainsFunc(partitionsOf(b.offsets[name].Value, true), func(p Partition) bool { return p.err != nil }) {
			delete(b.offsets, name)
		}
	}
	add(ctx, &b.starts, readTopicOffsets(c.admin.ListStartOffsets), deadLetterTopics)
	add(ctx, &b.redriven, c.readCommitted, redrives)
	add(ctx, &b.ends, readTopicOffsets(c.admin.ListEndOffsets), deadLetterTopics)
	return ctx.Err() == nil
}

func add[T any](ctx context.Context, to *client.Results[T], read client.Lookup[T], names []string) {
	if len(names) == 0 { // kadm would ask for all groups or topics
		return
	}
	if *to == nil {
		*to = client.Results[T]{}
	}
	maps.Copy(*to, read(ctx, names))
}

func (c *Client) readConfigs(kind kmsg.ConfigResourceType) client.Lookup[map[string]string] {
	return func(ctx context.Context, names []string) client.Results[map[string]string] {
		results := client.Results[map[string]string]{}
		for name, r := range client.ReadConfigs(c.kafka, kind, false)(ctx, names) {
			configs, refused := configsOf(r.Value)
			results[name] = client.Result[map[string]string]{Value: configs, Err: cmp.Or(r.Err, refused)}
		}
		return results
	}
}

// readConsumers counts the members of share groups. A missing group has none.
func (c *Client) readConsumers(ctx context.Context, names []string) client.Results[int] {
	groups, err := c.admin.DescribeShareGroups(ctx, names...)
	return client.ResultsOf(names, func(name string) (int, error) {
		g, described := groups[name]
		if described && g.Err == nil { // err is another coordinator's
			return len(g.Members), nil
		}
		return 0, refusal("describe group "+name, ignore(cmp.Or(err, g.Err), kerr.GroupIDNotFound), nil)
	})
}

// readGroupOffsets describes the partitions of share groups, with their status if inspect is set.
func (c *Client) readGroupOffsets(inspect *queuewire.Inspect) client.Lookup[groupOffsets] {
	return func(ctx context.Context, names []string) client.Results[groupOffsets] {
		var request kmsg.DescribeShareGroupOffsetsRequest
		for _, name := range names {
			g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: name}
			if inspect != nil {
				queuewire.Put(&g.UnknownTags, inspect)
			}
			request.Groups = append(request.Groups, g)
		}
		response, err := request.RequestWith(ctx, c.kafka)
		if err != nil {
			return client.Keyed[groupOffsets](names, nil, err, nil)
		}
		results := client.Results[groupOffsets]{}
		for _, g := range response.Groups {
			results[g.GroupID] = client.Result[groupOffsets]{Value: g, Err: kerr.ErrorForCode(g.ErrorCode)}
		}
		return results
	}
}

func (c *Client) readCommitted(ctx context.Context, groups []string) client.Results[kadm.OffsetResponses] {
	fetched := c.admin.FetchManyOffsets(ctx, groups...)
	return client.ResultsOf(groups, func(group string) (kadm.OffsetResponses, error) {
		r, found := fetched[group]
		if !found {
			return nil, client.ErrOmitted
		}
		return r.Fetched, r.Err
	})
}

// readTopicOffsets leaves the error of a missing topic in its value, because reading it alone would not help.
func readTopicOffsets(list func(context.Context, ...string) (kadm.ListedOffsets, error)) client.Lookup[topicOffsets] {
	return func(ctx context.Context, topics []string) client.Results[topicOffsets] {
		listed, err := list(ctx, topics...)
		return client.ResultsOf(topics, func(topic string) (topicOffsets, error) { return listed[topic], err })
	}
}

// listOffsets returns a topic's offsets from known, or else from list.
func listOffsets(
	ctx context.Context, topic string, known client.Results[topicOffsets], list func(context.Context, ...string) (kadm.ListedOffsets, error),
) (kadm.Offsets, error) {
	partitions, err := client.OrAlone(ctx, known, topic, readTopicOffsets(list))
	return offsetsOf(kadm.ListedOffsets{topic: partitions}, err)
}
