package api

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/broker/internal/share/persister"
	"sluice/broker/internal/sharestate"
	"sluice/internal/queue/queuewire"
	"sluice/protocol/uuid"
)

// Two APIs take a tagged field for queues. Their handlers authorize the request as usual first.

// maxPeekedRecords limits the records that one response lists, over all partitions.
const maxPeekedRecords = 100_000

// inspectQueue adds a status to each partition that was described without an error, if the request
// asks for it. Only a request for a single group can.
func (h *Handlers) inspectQueue(c *Context, request *kmsg.DescribeShareGroupOffsetsRequest, g *kmsg.DescribeShareGroupOffsetsResponseGroup) {
	if len(request.Groups) != 1 {
		return
	}
	inspect := queuewire.Get[queuewire.Inspect](&request.Groups[0].UnknownTags)
	if inspect == nil {
		return
	}
	results := map[sharestate.Key]*kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{}
	for _, t := range g.Topics {
		for i, p := range t.Partitions {
			if p.ErrorCode == 0 {
				results[sharestate.Key{Group: g.GroupID, Topic: t.TopicID, Partition: p.Partition}] = &t.Partitions[i]
			}
		}
	}
	keys := slices.Collect(maps.Keys(results))
	persister.Each(c, len(keys), func(ctx context.Context, i int) {
		status, err := h.ShareOffsets.Queues.Inspect(ctx, keys[i], min(inspect.Peek, maxPeekedRecords/len(keys)))
		p := results[keys[i]]
		if p.ErrorCode, p.ErrorMessage = c.detailedError(err); err == nil {
			queuewire.Put(&p.UnknownTags, status)
		}
	})
}

// moveShareOffsets resets or purges partitions, and returns the outcome for each topic.
func (h *Handlers) moveShareOffsets(c *Context, request *kmsg.AlterShareGroupOffsetsRequest, offsets map[sharestate.Key]int64) (map[uuid.UUID]error, error) {
	if queuewire.Get[queuewire.Purge](&request.UnknownTags) == nil {
		return h.ShareOffsets.Change(request.GroupID, func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error) {
			return m.AlterShareOffsets(nowMs, request.GroupID, offsets)
		})
	}
	keys, errs, outcomes := slices.Collect(maps.Keys(offsets)), make([]error, len(offsets)), map[uuid.UUID]error{}
	persister.Each(c, len(keys), func(ctx context.Context, i int) {
		errs[i] = h.ShareOffsets.Queues.Purge(ctx, keys[i], offsets[keys[i]])
	})
	for i, key := range keys {
		outcomes[key.Topic] = cmp.Or(outcomes[key.Topic], errs[i])
	}
	return outcomes, nil
}
