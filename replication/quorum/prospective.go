package quorum

import "sluice/internal/assert"

// prospective collects pre-votes without bumping the epoch, so that a partitioned voter cannot
// disrupt a healthy leader (KIP-996).
type prospective struct {
	tally    tally
	deadline int64
	// left means that the leader has resigned, and may be stuck on its disk. A voter that has not heard of
	// that yet refuses, and without a quick second attempt the election would wait for two timeouts.
	left bool
}

func (c *Core) becomeProspective() {
	assert.That(c.electable(), "observer %d cannot stand for election", c.config.ID)
	assert.That(c.role.kind() != Leader && c.role.kind() != Prospective, "%s cannot become prospective", c.role.kind())
	f, follows := c.role.(*follower)
	c.leave()
	p := &prospective{newTally(c.Voters(), c.own), c.nowMs + c.electionTimeoutMs(), follows && f.left && c.config.FastFailover}
	c.role = p
	p.advance(c)
}

func (p *prospective) advance(c *Core) {
	if p.won(c) {
		c.becomeCandidate()
		return
	}
	c.askForVotes(p.tally, true)
}

// won reports whether the replica may stand for election. A voter that refuses an empty log has records
// or a leader, so one refusal outweighs a majority.
func (p *prospective) won(c *Core) bool {
	if !c.config.DeferWhenEmpty || c.log.end > 0 {
		return p.tally.won()
	}
	unopposed := p.tally.count(false) == 0
	waitedForAll := len(p.tally.unanswered()) == 0 || c.nowMs >= p.deadline
	return p.tally.won() && unopposed && waitedForAll
}

// askForVotes sends a vote request to each voter that has not answered.
func (c *Core) askForVotes(t tally, preVote bool) {
	if t.lost() {
		return
	}
	for _, id := range t.unanswered() {
		if to, ok := c.voterDestination(t.voters, id); ok {
			voter, _ := t.voters.find(id)
			c.request(to, VoteRequest{Epoch: c.epoch, Candidate: c.own, Voter: KeyOf(voter), LastEpoch: c.log.lastEpoch(), EndOffset: c.log.end, PreVote: preVote})
		}
	}
}

func (*prospective) kind() Role { return Prospective }

func (p *prospective) deadlineMs(c *Core) int64 { return c.electionDeadlineMs(p.tally, p.deadline) }

func (c *Core) electionDeadlineMs(t tally, deadline int64) int64 {
	for _, id := range t.unanswered() {
		if _, ok := c.voterDestination(t.voters, id); ok && !t.lost() {
			deadline = min(deadline, c.retryMs(id))
		}
	}
	return deadline
}

func (p *prospective) tick(c *Core) {
	if c.nowMs >= p.deadline && !p.won(c) {
		p.fail(c)
		return
	}
	p.advance(c)
}

// fail returns to following the epoch's leader, or becomes unattached if there is none.
func (p *prospective) fail(c *Core) {
	if c.leaderID != NoNode && c.leaderID != c.config.ID && len(c.leaderEndpoints) > 0 {
		c.becomeFollower(c.epoch, c.leaderID, c.leaderEndpoints)
		if f := c.role.(*follower); p.left {
			f.left, f.deadline = true, c.nowMs+c.turnMs()
		}
		return
	}
	c.becomeUnattached(c.epoch, c.leaderID)
}

func (p *prospective) grants(c *Core, candidate ReplicaKey, logUpToDate, preVote bool) bool {
	return c.grantsWithoutLeader(candidate, logUpToDate, preVote)
}

func (c *Core) voteResponse(from NodeID, m VoteResponse) {
	switch r := c.role.(type) {
	case *prospective:
		r.tally.record(from, m.Granted)
		if r.left && !m.Granted {
			r.deadline = min(r.deadline, c.nowMs+c.turnMs())
		}
		if r.tally.lost() {
			r.fail(c)
			return
		}
		r.advance(c)
	case *candidate:
		r.tally.record(from, m.Granted)
		r.advance(c)
	}
}
