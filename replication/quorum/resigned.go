package quorum

// resigned is a former leader of this epoch. It sends EndQuorumEpoch to the voters and moves to the
// next epoch after the election timeout.
type resigned struct {
	successors []ReplicaKey
	pending    map[NodeID]bool // voters that have not acknowledged
	deadline   int64
}

func newResigned(c *Core, successors []ReplicaKey) *resigned {
	r := &resigned{successors: successors, pending: map[NodeID]bool{}, deadline: c.nowMs + c.electionTimeoutMs()}
	for _, id := range c.Voters().IDs() {
		if id != c.config.ID {
			r.pending[id] = true
		}
	}
	return r
}

// otherVoters returns the successors that a restarted leader proposes, in id order because it has
// no replication state. With no successors, all voters would wait for
// controller.quorum.election.backoff.max.ms.
func (c *Core) otherVoters() (others []ReplicaKey) {
	for _, v := range c.Voters() {
		if key := KeyOf(v); !key.matches(c.own) {
			others = append(others, key)
		}
	}
	return others
}

func (*resigned) kind() Role { return Resigned }

func (r *resigned) acknowledged(from NodeID) { delete(r.pending, from) }

func (r *resigned) deadlineMs(c *Core) int64 {
	at := r.deadline
	for id := range r.pending {
		if _, ok := c.voterDestination(c.Voters(), id); ok {
			at = min(at, c.retryMs(id))
		}
	}
	return at
}

func (r *resigned) tick(c *Core) {
	if c.nowMs >= r.deadline {
		c.becomeUnattached(c.epoch+1, NoNode)
		return
	}
	for _, id := range sortedKeys(r.pending) {
		if to, ok := c.voterDestination(c.Voters(), id); ok {
			c.request(to, EndQuorumEpochRequest{Epoch: c.epoch, LeaderID: c.config.ID, Endpoints: c.config.Endpoints, Successors: r.successors})
		}
	}
}

// grants allows only pre-votes.
func (r *resigned) grants(_ *Core, _ ReplicaKey, logUpToDate, preVote bool) bool {
	return preVote && logUpToDate
}

// ResignationKnown reports whether this replica is not the leader and has no unacknowledged
// resignation.
func (c *Core) ResignationKnown() bool {
	switch r := c.role.(type) {
	case *leader:
		return false
	case *resigned:
		return len(r.pending) == 0
	}
	return true
}
