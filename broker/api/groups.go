package api

import (
	"cmp"
	"crypto/rand"
	"errors"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/backend"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/machine"
	"sluice/protocol/uuid"
)

// groupPartition returns a group's partition of __consumer_offsets, even before that topic exists.
func (h *Handlers) groupPartition(groupID string) int32 {
	partitions := h.Config().OffsetsTopicNumPartitions
	if t, ok := h.Controller.Image().Topic(group.Topic); ok {
		partitions = int32(len(t.Partitions))
	}
	return group.Partition(groupID, partitions)
}

// submitGroup runs op on the machine that holds a group. done gets the error mapped for the client.
func (h *Handlers) submitGroup(groupID string, op func(m *group.Machine, nowMs int64) (machine.Effects, error), done func(error)) {
	h.Groups.Submit(h.groupPartition(groupID), op, func(err error) { done(machine.OperationError(err)) })
}

// parkGroup is submitGroup for requests that wait at a barrier.
func (h *Handlers) parkGroup(groupID string, op func(m *group.Machine, nowMs int64, t machine.Token) (machine.Effects, error), done func(any, error)) {
	h.Groups.Park(h.groupPartition(groupID), op, func(response any, err error) { done(response, machine.OperationError(err)) })
}

// A countdown calls last once all its parts are done. It is safe for concurrent use.
type countdown struct {
	left atomic.Int64
	last func()
}

func newCountdown(parts int, last func()) *countdown {
	c := &countdown{last: last}
	c.left.Store(int64(parts))
	if parts == 0 {
		last()
	}
	return c
}

func (c *countdown) done() {
	if c.left.Add(-1) == 0 {
		c.last()
	}
}

func (h *Handlers) consumerGroupsEnabled() bool {
	return h.Controller.Image().FeatureLevel(group.Feature) >= 1 && h.Config().GroupProtocolEnabled("consumer")
}

func (h *Handlers) streamsGroupsEnabled() bool {
	return h.Controller.Image().FeatureLevel(group.StreamsFeature) >= 1 && h.Config().GroupProtocolEnabled("streams")
}

// newMemberID returns a random member ID in the form that consumer groups use.
func newMemberID() string {
	id, _ := uuid.New(rand.Reader) // crypto/rand never fails
	return id.String()
}

// listAll collects what list returns in each partition of a coordinator, and calls done once with all of it or
// with the first error. A partition that has moved is left to its new coordinator.
func listAll[M, E any](coordinator backend.Coordinator[M], list func(m M, nowMs int64) []E, done func([]E, error)) {
	partitions := coordinator.Partitions()
	listed, failed := make([][]E, len(partitions)), make([]error, len(partitions))
	all := newCountdown(len(partitions), func() {
		if err := cmp.Or(failed...); err != nil {
			done(nil, err)
			return
		}
		done(slices.Concat(listed...), nil)
	})
	for i, partition := range partitions {
		coordinator.Submit(partition, func(m M, nowMs int64) (machine.Effects, error) {
			listed[i] = list(m, nowMs)
			return machine.Effects{}, nil
		}, func(err error) {
			if err = machine.OperationError(err); errors.Is(err, kerr.NotCoordinator) {
				listed[i] = nil
			} else {
				failed[i] = err
			}
			all.done()
		})
	}
}
