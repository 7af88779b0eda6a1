package group

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/internal/streams"
	"sluice/protocol/uuid"
)

// validateCommit fences by member epoch. An older epoch stays valid for the input partitions of the
// tasks that have been active on the member since then.
func (g *streamsGroup) validateCommit(o *op, c committer) (partitionFence, error) {
	anonymous := c.generation == -1 && c.memberID == "" && c.instanceID == nil
	if c.generation < 0 && len(g.members) == 0 || c.transactional && anonymous {
		return nil, nil
	}
	stale := kerr.StaleMemberEpoch
	if !c.knowsEpochs {
		stale = kerr.IllegalGeneration
	}
	m := g.members[c.memberID]
	switch {
	case m == nil:
		return nil, kerr.UnknownMemberID
	case !c.transactional && !c.knowsEpochs:
		return nil, kerr.UnsupportedVersion
	case c.generation == m.Epoch:
		return nil, nil
	case c.generation > m.Epoch:
		return nil, stale
	}
	return func(topicID uuid.UUID, partition int32) error {
		topic, _ := o.topics.ByID(topicID)
		subtopology, isInput := g.topology.readers[topic.Name]
		r := streams.Task{Subtopology: subtopology, Partition: partition}.As(streams.Active)
		if !isInput || !m.Holds(r) || c.generation < max(m.Assigned[r], m.Revoking[r]) {
			return stale
		}
		return nil
	}, nil
}

func (g *streamsGroup) validateOffsetFetch(memberID *string, memberEpoch int32) error {
	switch {
	case memberID == nil && memberEpoch < 0:
		return nil // an admin client
	case memberID == nil || g.members[*memberID] == nil:
		return kerr.UnknownMemberID
	case g.members[*memberID].Epoch != memberEpoch:
		return kerr.StaleMemberEpoch
	}
	return nil
}

func (g *streamsGroup) validateOffsetDelete() error { return nil }

func (g *streamsGroup) isSubscribedTo(topic string) bool {
	_, isInput := g.topology.readers[topic]
	return isInput && len(g.members) > 0
}

func (g *streamsGroup) expiry() (sinceMs func(*committedOffset) int64, expires bool) {
	return committedAt, true
}
