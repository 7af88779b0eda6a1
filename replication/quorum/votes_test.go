package quorum

import (
	"testing"
)

// ballot is voter 3's request in epoch 4, with a log like the default one.
func ballot(change func(*VoteRequest)) VoteRequest {
	m := VoteRequest{Epoch: 4, Candidate: keyOf(3), Voter: NoReplica, LastEpoch: 3, EndOffset: 10}
	change(&m)
	return m
}

func TestVote_Requests(t *testing.T) {
	for name, test := range map[string]struct {
		change  func(*VoteRequest)
		want    ErrorCode
		granted bool
	}{
		"an equal log":                 {change: func(*VoteRequest) {}, want: NoError, granted: true},
		"from node 0":                  {change: func(m *VoteRequest) { m.Candidate = keyOf(0) }, want: NoError, granted: true},
		"a longer log of an old epoch": {change: func(m *VoteRequest) { m.LastEpoch, m.EndOffset = 2, 99 }, want: NoError, granted: false},
		"a shorter log of a new epoch": {change: func(m *VoteRequest) { m.Epoch, m.LastEpoch, m.EndOffset = 5, 4, 6 }, want: NoError, granted: true},
		"a record of the asked epoch":  {change: func(m *VoteRequest) { m.LastEpoch = 4 }, want: InvalidRequest, granted: false},
		"a negative offset":            {change: func(m *VoteRequest) { m.EndOffset = -1 }, want: InvalidRequest, granted: false},
		"a negative epoch":             {change: func(m *VoteRequest) { m.LastEpoch = -1 }, want: InvalidRequest, granted: false},
		"from itself":                  {change: func(m *VoteRequest) { m.Candidate = keyOf(1) }, want: InvalidRequest, granted: false},
		"from nobody":                  {change: func(m *VoteRequest) { m.Candidate = NoReplica }, want: InvalidRequest, granted: false},
		"in an old epoch":              {change: func(m *VoteRequest) { m.Epoch, m.LastEpoch = 3, 2 }, want: FencedLeaderEpoch, granted: false},
		"for its lost disk":            {change: func(m *VoteRequest) { m.Voter = otherDisk(1) }, want: InvalidVoterKey, granted: false},
		"for node 0":                   {change: func(m *VoteRequest) { m.Voter = keyOf(0) }, want: InvalidVoterKey, granted: false},
	} {
		p := started(t)
		r := p.ask(ballot(test.change)).(VoteResponse)
		expect(t, name, r.Error, test.want)
		expect(t, name+": granted", r.Granted, test.granted)
		expect(t, name+": recorded", p.voted != NoReplica, test.granted)
	}
}

func TestVote_OneCandidateInAnEpoch(t *testing.T) {
	p := started(t)
	grantedTo := func(id NodeID) bool {
		return p.ask(ballot(func(m *VoteRequest) { m.Candidate = keyOf(id) })).(VoteResponse).Granted
	}
	expect(t, "the first candidate", grantedTo(3), true)
	expect(t, "a second candidate", grantedTo(2), false)
	expect(t, "the first again", grantedTo(3), true)
}

// These replicas have voted, or know a leader of the epoch.
func TestVote_OnlyPreVotesForACurrentLog(t *testing.T) {
	standing := func(s *setup) { s.state.Voted = keyOf(1) }
	for _, role := range []option{standing, ledBy(1), ledBy(2), ledBy(9)} {
		p := started(t, role)
		granted := func(change func(*VoteRequest)) bool { return p.ask(ballot(change)).(VoteResponse).Granted }
		name := p.Role().String()
		expect(t, name+": a vote", granted(func(*VoteRequest) {}), false)
		expect(t, name+": a pre-vote for a shorter log", granted(func(m *VoteRequest) { m.PreVote, m.EndOffset = true, 9 }), false)
		expect(t, name+": a pre-vote", granted(func(m *VoteRequest) { m.PreVote = true }), true)
	}
}

func TestVote_RepeatedDoesNotPostponeTheElection(t *testing.T) {
	p := started(t)
	for range 2 {
		p.ask(ballot(func(*VoteRequest) {}))
		p.wait(500)
	}
	expect(t, "an election timeout after the first", p.Role(), Prospective)
}

func TestElection_Timeouts(t *testing.T) {
	empty := func(s *setup) { s.DeferWhenEmpty, s.log.EndOffset, s.log.Epochs = true, 0, nil }
	for name, test := range map[string]struct {
		option
		want Leadership
	}{
		"no leader":                  {voters(1, 2, 3), Leadership{Unattached, 4, NoNode}},
		"an empty log":               {empty, Leadership{Unattached, 4, NoNode}},
		"a leader":                   {ledBy(2), Leadership{Follower, 4, 2}},
		"a leader without endpoints": {ledBy(9), Leadership{Unattached, 4, 9}},
	} {
		p := started(t, test.option)
		p.becomeProspective()
		p.wait(1000)
		expect(t, "a pre-vote with "+name, p.leadership(), test.want)
	}
	p := started(t)
	p.becomeCandidate()
	p.wait(1000)
	expect(t, "a candidate", p.Role(), Prospective)
}

func TestCandidate_AsksWhileItCanWin(t *testing.T) {
	p := started(t, voters(1, 2, 3, 4, 5, 6), unreachable(6))
	p.becomeCandidate()
	expect(t, "requests", p.sent(), "Vote>2 Vote>3 Vote>4 Vote>5")
	expect(t, "the next tick", p.dueInMs(), 700)
	for _, id := range []NodeID{2, 3, 4} {
		expect(t, "a refusal", p.respond(id, VoteResponse{Known: p.known(NoError)}), nil)
	}
	expect(t, "the next tick after the loss", p.dueInMs(), 1000)
	expect(t, "requests after the loss", p.wait(700), "")
}

func TestTally_IgnoresOthers(t *testing.T) {
	votes := newTally(setOf(1, 2, 3), keyOf(1))
	const granted = true
	votes.record(8, granted)
	expect(t, "won with an observer's vote", votes.won(), false)
}

func TestVote_VoterWithoutPreVotes(t *testing.T) {
	p := started(t)
	p.becomeProspective()
	unsupported := VoteResponse{Epoch: -1, Error: UnsupportedVersion}
	expect(t, "for a pre-vote", p.outcome(p.respond(2, unsupported)), "ok")
	expect(t, "for a vote", p.outcome(p.respond(2, unsupported)), "error")
	expect(t, "after both", p.leadership(), Leadership{Candidate, 5, NoNode})
}

// The voter may still hold this replica for the leader of the epoch.
func TestVote_ResponseThatNamesTheAsker(t *testing.T) {
	p := started(t)
	p.becomeProspective()
	expect(t, "the response", p.respond(2, VoteResponse{Epoch: 4, LeaderID: 1, Granted: true}), nil)
	expect(t, "role", p.Role(), Candidate)
}

func TestBeginAndEnd(t *testing.T) {
	for name, test := range map[string]struct {
		probe
		request Message
		want    ErrorCode
		then    Leadership
	}{
		"a voter, without endpoints": {started(t), BeginQuorumEpochRequest{4, 2, nil, NoReplica}, NoError, Leadership{Follower, 4, 2}},
		"a stranger, with endpoints": {started(t), BeginQuorumEpochRequest{4, 9, twoListeners(9), NoReplica}, NoError, Leadership{Follower, 4, 9}},
		"a stranger":                 {started(t), BeginQuorumEpochRequest{4, 9, nil, NoReplica}, NoError, Leadership{Unattached, 4, NoNode}},
		"a stranger, later":          {following(t), BeginQuorumEpochRequest{6, 9, nil, NoReplica}, NoError, Leadership{Unattached, 6, NoNode}},
		"for its lost disk":          {started(t), BeginQuorumEpochRequest{4, 2, nil, otherDisk(1)}, InvalidVoterKey, Leadership{Follower, 4, 2}},
		"a second leader":            {following(t), BeginQuorumEpochRequest{4, 3, nil, NoReplica}, InvalidRequest, Leadership{Follower, 4, 2}},
		"a second leader's end":      {following(t), EndQuorumEpochRequest{4, 3, nil, nil}, InvalidRequest, Leadership{Follower, 4, 2}},
		"itself, which never led":    {started(t), BeginQuorumEpochRequest{4, 1, nil, NoReplica}, InvalidRequest, Leadership{Unattached, 4, NoNode}},
		"itself, as the leader":      {elected(t), BeginQuorumEpochRequest{5, 1, nil, NoReplica}, NoError, Leadership{Leader, 5, 1}},
		"itself, later":              {elected(t), BeginQuorumEpochRequest{6, 1, nil, NoReplica}, InvalidRequest, Leadership{Leader, 5, 1}},
	} {
		expect(t, name, refusal(test.ask(test.request)), test.want)
		expect(t, name+": leadership", test.leadership(), test.then)
	}
}

func TestVote_ResponseThatNamesALeader(t *testing.T) {
	p := started(t)
	p.becomeProspective()
	expect(t, "the response", p.respond(2, VoteResponse{Epoch: 4, LeaderID: 3, Granted: true}), nil)
	expect(t, "leadership", p.leadership(), Leadership{Follower, 4, 3})
}
