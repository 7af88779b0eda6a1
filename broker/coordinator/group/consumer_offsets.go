package group

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/internal/assignor"
	"sluice/protocol/uuid"
)

// validateCommit fences by member epoch. A commit can race with the heartbeat that bumps the
// epoch, so an older epoch stays valid for the partitions that the member has held since then.
func (g *consumerGroup) validateCommit(_ *op, c committer) (partitionFence, error) {
	anonymous := c.generation == -1 && c.memberID == "" && c.instanceID == nil
	if c.generation < 0 && len(g.members) == 0 || c.transactional && anonymous {
		return nil, nil
	}
	m := g.members[c.memberID]
	switch {
	case m == nil:
		return nil, kerr.UnknownMemberID
	case m.Classic == nil && !c.transactional && !c.knowsEpochs:
		return nil, kerr.UnsupportedVersion
	case c.generation == m.epoch:
		return nil, nil
	case c.generation > m.epoch:
		return nil, m.errStale(c.knowsEpochs)
	}
	return func(topicID uuid.UUID, index int32) error {
		p := assignor.Partition{Topic: topicID, Index: index}
		since, held := m.assigned[p]
		if !held {
			since, held = m.revoking[p]
		}
		if !held || c.generation < since {
			return m.errStale(c.knowsEpochs)
		}
		return nil
	}, nil
}

// errStale returns the error for a wrong epoch that the member's client understands.
func (m *consumerMember) errStale(knowsEpochs bool) error {
	if m.Classic == nil && knowsEpochs {
		return kerr.StaleMemberEpoch
	}
	return kerr.IllegalGeneration
}

func (g *consumerGroup) validateOffsetFetch(memberID *string, memberEpoch int32) error {
	switch {
	case memberID == nil && memberEpoch < 0:
		return nil // an admin client or a classic member
	case memberID == nil || g.members[*memberID] == nil:
		return kerr.UnknownMemberID
	case g.members[*memberID].epoch != memberEpoch:
		return g.members[*memberID].errStale(true)
	}
	return nil
}

func (g *consumerGroup) validateOffsetDelete() error { return nil }

func (g *consumerGroup) isSubscribedTo(topic string) bool { return g.topics[topic] > 0 }

// expiry counts from each commit. It waits for unresolved regexes, which may match any topic.
func (g *consumerGroup) expiry() (sinceMs func(*committedOffset) int64, expires bool) {
	return committedAt, !slices.ContainsFunc(sortedKeys(g.regexes), g.isUnresolved)
}
