package api

import (
	"cmp"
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
	peek := min(inspect.Peek, maxPeekedRecords/max(1, len(results)))
	calls, ctx, cancel := persister.FanOut(c)
	defer cancel()
	for key, p := range results {
		calls.Go(func() error {
			status, err := h.ShareOffsets.Queues.Inspect(ctx, key, peek)
			p.ErrorCode, p.ErrorMessage = c.detailedError(err)
			if err == nil {
				queuewire.Put(&p.UnknownTags, status)
			}
			return err
		})
	}
	_ = calls.Wait() // each partition carries its own error
}

// moveShareOffsets resets or purges partitions, and returns the outcome for each topic.
func (h *Handlers) moveShareOffsets(c *Context, request *kmsg.AlterShareGroupOffsetsRequest, offsets map[sharestate.Key]int64) (map[uuid.UUID]error, error) {
	if queuewire.Get[queuewire.Purge](&request.UnknownTags) == nil {
		return h.ShareOffsets.Change(request.GroupID, func(m *group.Machine, nowMs int64) (*group.ShareChange, machine.Effects, error) {
			return m.AlterShareOffsets(nowMs, request.GroupID, offsets)
		})
	}
	keys := slices.Collect(maps.Keys(offsets))
	errs := make([]error, len(keys))
	calls, ctx, cancel := persister.FanOut(c)
	defer cancel()
	for i, key := range keys {
		calls.Go(func() error {
			errs[i] = h.ShareOffsets.Queues.Purge(ctx, key, offsets[key])
			return errs[i]
		})
	}
	_ = calls.Wait() // each topic carries its own error
	outcomes := map[uuid.UUID]error{}
	for i, key := range keys {
		outcomes[key.Topic] = cmp.Or(outcomes[key.Topic], errs[i])
	}
	return outcomes, nil
}
