package quorum

// candidate has started a new epoch, voted for itself and requested the other votes.
type candidate struct {
	tally    tally
	deadline int64
}

func newCandidate(c *Core) *candidate {
	return &candidate{newTally(c.Voters(), c.own), c.nowMs + c.electionTimeoutMs()}
}

func (c *Core) becomeCandidate() {
	c.enter(c.epoch+1, NoNode, nil)
	c.voted = c.own
	next := newCandidate(c)
	c.role = next
	next.advance(c)
}

func (d *candidate) advance(c *Core) {
	if d.tally.won() {
		c.becomeLeader(d.tally.granting())
		return
	}
	c.askForVotes(d.tally, false)
}

func (*candidate) kind() Role { return Candidate }

func (d *candidate) deadlineMs(c *Core) int64 { return c.electionDeadlineMs(d.tally, d.deadline) }

// tick waits out a lost election, so that the losers do not retry in lockstep.
func (d *candidate) tick(c *Core) {
	if c.nowMs >= d.deadline {
		c.becomeProspective()
		return
	}
	c.askForVotes(d.tally, false)
}

// grants allows only pre-votes: a candidate has already voted for itself in this epoch.
func (d *candidate) grants(_ *Core, _ ReplicaKey, logUpToDate, preVote bool) bool {
	return preVote && logUpToDate
}
