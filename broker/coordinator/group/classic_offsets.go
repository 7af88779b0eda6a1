package group

import "github.com/twmb/franz-go/pkg/kerr"

// validateCommit fences commits from outside the current generation. A member's commit also renews
// its session. A transactional commit ignores the group's state and may omit the generation.
func (g *classicGroup) validateCommit(o *op, c committer) (partitionFence, error) {
	if c.generation < 0 && g.state == stateEmpty {
		return nil, nil
	}
	anonymous := c.generation < 0 && c.memberID == "" && c.instanceID == nil
	if anonymous {
		// A tool, or a consumer that assigns itself partitions, would overwrite the owners'
		// offsets.
		if !c.transactional && g.state != stateEmpty {
			return nil, kerr.UnknownMemberID
		}
	} else {
		if err := g.validateMember(c.memberID, c.instanceID); err != nil {
			return nil, err
		}
		// The partition may have a new owner, whose offset this commit would overwrite.
		if c.generation != g.generation {
			return nil, kerr.IllegalGeneration
		}
	}
	if c.transactional {
		return nil, nil
	}
	// The member knows the new generation, but not yet which partitions it owns in it. During
	// PreparingRebalance it still owns the old ones, and commits before it gives them up.
	if g.state == stateCompletingRebalance {
		return nil, kerr.RebalanceInProgress
	}
	if member := g.byID[c.memberID]; member != nil {
		o.restartHeartbeat(member, member.sessionTimeoutMs)
	}
	return nil, nil
}

// validateOffsetFetch accepts every caller: classic groups do not fence reads.
func (g *classicGroup) validateOffsetFetch(*string, int32) error { return nil }

func (g *classicGroup) validateOffsetDelete() error {
	if g.state != stateEmpty && !g.usesConsumerProtocol() {
		return kerr.NonEmptyGroup // the members' subscriptions are unknown
	}
	return nil
}

// expiry returns when an offset's retention period starts, or false if offsets do not expire now.
func (g *classicGroup) expiry() (sinceMs func(*committedOffset) int64, expires bool) {
	switch {
	case g.state == stateEmpty:
		// From when the last member left, or from a later commit by a tool or by a consumer that
		// assigns itself partitions. A group that was never joined is empty since its creation.
		return func(c *committedOffset) int64 { return max(c.committedAtMs, g.stateSinceMs) }, true
	case g.usesConsumerProtocol() && g.subscribed != nil && g.state == stateStable:
		return committedAt, true // only for unsubscribed topics
	}
	return nil, false
}
