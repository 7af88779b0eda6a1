package group

import (
	"slices"

	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
)

// validateCommit fences by member epoch. A commit can race with the heartbeat that bumps the
// epoch, so an older epoch stays valid for the partitions that the member has held since then.
func (g *consumerGroup) validateCommit(_ *op, c committer) (partitionFence, error) {
	m, err := g.laggingCommitter(c)
	if m == nil {
		return nil, err
	}
	return func(topicID uuid.UUID, index int32) error {
		p := topicpartition.Key{TopicID: topicID, Index: index}
		since, held := m.assigned[p]
		if !held {
			since, held = m.revoking[p]
		}
		// Another member may have owned the partition after the commit was sent, even if this one
		// has it back. The commit would overwrite that member's later offset.
		if !held || c.generation < since {
			return m.standing().errStale(c.knowsEpochs)
		}
		return nil
	}, nil
}

func (g *consumerGroup) isSubscribedTo(topic string) bool { return g.topics[topic] > 0 }

// expiry waits for unresolved regexes, which may match any topic.
func (g *consumerGroup) expiry() (sinceMs func(*committedOffset) int64, expires bool) {
	return g.retainedSince, !slices.ContainsFunc(sortedKeys(g.regexes), g.isUnresolved)
}
