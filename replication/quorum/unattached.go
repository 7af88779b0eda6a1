package quorum

import (
	"math"

	"sluice/internal/assert"
	"sluice/protocol/record"
)

// unattached is a replica with no reachable leader. A voter starts an election at the deadline.
type unattached struct{ deadline int64 }

func newUnattached(c *Core) *unattached { return &unattached{c.nowMs + c.electionTimeoutMs()} }

// becomeUnattached enters a new epoch, or stays in the current one after a lost pre-vote.
func (c *Core) becomeUnattached(epoch record.LeaderEpoch, leaderID NodeID) {
	assert.That(epoch > c.epoch || epoch == c.epoch && c.role.kind() == Prospective, "%s in epoch %d cannot become unattached in epoch %d", c.role.kind(), c.epoch, epoch)
	next := newUnattached(c)
	// Keep a running deadline, so that other candidates cannot postpone this voter's election
	// forever.
	switch r := c.role.(type) {
	case *unattached:
		next.deadline = r.deadline
	case *candidate:
		next.deadline = r.deadline
	case *follower:
		next.deadline = r.deadline
	case *resigned:
		next.deadline = r.deadline
	}
	c.enter(epoch, leaderID, nil)
	c.role = next
}

// leave ends the current role and forgets its in-flight requests. A peer gets one request at a
// time, so they would hold up those of the next role.
func (c *Core) leave() {
	if l, ok := c.role.(*leader); ok {
		l.stepDown(c)
	}
	clear(c.peers)
}

func (*unattached) kind() Role { return Unattached }

func (u *unattached) deadlineMs(c *Core) int64 {
	at := int64(math.MaxInt64)
	if c.electable() {
		at = u.deadline
	}
	return min(at, c.nextBootstrapMs())
}

// tick looks for the leader by fetching from bootstrap nodes, whose responses name it.
func (u *unattached) tick(c *Core) {
	if c.nowMs >= u.deadline && c.electable() {
		c.becomeProspective()
		return
	}
	c.fetchFromBootstrap()
}

func (u *unattached) grants(c *Core, candidate ReplicaKey, logUpToDate, preVote bool) bool {
	return c.grantsWithoutLeader(candidate, logUpToDate, preVote)
}

// grantsWithoutLeader is the rule of unattached and prospective replicas.
func (c *Core) grantsWithoutLeader(candidate ReplicaKey, logUpToDate, preVote bool) bool {
	switch {
	case preVote: // it binds nobody, so an earlier vote is no obstacle
		return logUpToDate
	case c.voted != NoReplica:
		// A vote for a second candidate could give both a majority. The first may ask again.
		return c.voted.matches(candidate)
	case c.leaderID != NoNode: // this epoch's election is over
		return false
	}
	return logUpToDate
}
