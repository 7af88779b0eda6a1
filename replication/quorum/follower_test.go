package quorum

import (
	"math"
	"testing"
)

func TestFollower_AfterAFailedFetch(t *testing.T) {
	p := following(t)
	p.fail(2)
	expect(t, "during the leader's backoff", p.sent(), "Fetch>3")
	expect(t, "the next tick, with that in flight", p.dueInMs(), 700)
	p.wait(5)
	p.fail(3)
	expect(t, "the next tick, with both backing off", p.dueInMs(), 15)
	expect(t, "at the end of the leader's backoff", p.wait(15), "Fetch>2")

	p = following(t)
	p.fail(2)
	p.fail(3)
	expect(t, "at the end of both backoffs", p.wait(20), "Fetch>2")

	expect(t, "at the timeout", following(t).wait(700), "Fetch>3")
	expect(t, "at the timeout, with nobody else", following(t, voters(1, 2)).wait(700), "Fetch>2")
	expect(t, "without the leader's listener", started(t, ledBy(2), unreachable(2)).wait(0), "Fetch>3")
}

func TestFollower_WaitsForAResponseThatIsArriving(t *testing.T) {
	p := following(t)
	id := p.peers[2].requestID
	for range 20 {
		expect(t, "during the transfer", p.wait(600), "")
		p.Arriving(2, id)
	}
	p.wait(600)
	p.Arriving(2, id-1)
	expect(t, "once only an earlier response arrives", p.wait(100), "Fetch>3")
}

func TestArriving_OnlyAFollowersLeaderPostponesTheElection(t *testing.T) {
	p := following(t)
	p.Arriving(3, p.peers[2].requestID) // nothing was sent to that node
	p.fail(2)
	id := p.peers[3].requestID
	for range 3 {
		expect(t, "during the transfer from another node", p.wait(600), "")
		p.Arriving(3, id)
	}
	p.wait(200)
	expect(t, "at the fetch timeout", p.Role(), Prospective)

	p.wait(600)
	p.Arriving(2, p.peers[2].requestID)
	expect(t, "while the former leader's vote arrives", p.wait(100), "Vote>3")
	p.wait(300)
	expect(t, "at the election timeout", p.Role(), Follower)
}

func TestFollower_NextTickWhileItWrites(t *testing.T) {
	for id, want := range map[NodeID]int64{1: 3000, 8: math.MaxInt64} {
		p := following(t, node(id))
		expect(t, "the response", p.fetched(Batch{BaseOffset: 10, Count: 1, Epoch: 4}), nil)
		expect(t, id, p.NextTickMs(), want)
	}
}

// afterAFetchTimeout returns what a follower sends after it has fetched for that long.
func (p probe) afterAFetchTimeout() string {
	for range 4 {
		p.wait(500)
		expect(p.t, "a fetch", p.fetched(), nil)
	}
	return p.sent()
}

func TestFollower_KeepsItsVoterEntry(t *testing.T) {
	joins := func(s *setup) { s.AutoJoin = true }
	for name, test := range map[string]struct {
		probe
		want string
	}{
		"a static voter":                {following(t, static), "UpdateVoter>2"},
		"a static observer":             {following(t, static, node(8), joins), "Fetch>2"},
		"an observer":                   {following(t, node(8), joins), "AddVoter>2"},
		"an observer without endpoints": {following(t, node(8), joins, func(s *setup) { s.Endpoints = nil }), "Fetch>2"},
	} {
		expect(t, name, test.afterAFetchTimeout(), test.want)
	}
	for code, want := range map[ErrorCode]string{NoError: "Fetch>2", UnsupportedVersion: "Fetch>2", InvalidVoterKey: "UpdateVoter>2"} {
		p := following(t, static)
		p.afterAFetchTimeout()
		expect(t, code, p.response(2, UpdateVoterResponse{p.known(code)}), nil)
		expect(t, code, p.afterAFetchTimeout(), want)
	}
}

// fetching returns a follower that has had a response, and has the next fetch in flight.
func fetching(t *testing.T, options ...option) probe {
	p := following(t, options...)
	expect(t, "the first fetch", p.fetched(), nil)
	return p
}

func (p probe) grantsPreVotes() bool { return p.role.grants(p.Core, keyOf(3), true, true) }

func TestConnectionRefused(t *testing.T) {
	refused := func(p probe, to NodeID) bool { return p.ConnectionRefused(to, p.requestID) }
	p := fetching(t)
	expect(t, "an earlier request", p.ConnectionRefused(2, 99), false)
	expect(t, "the leader", refused(p, 2), true)
	expect(t, "pre-votes after that", p.grantsPreVotes(), true)
	p.wait(100)
	expect(t, "after its turn", p.Role(), Prospective)

	p = following(t)
	expect(t, "after a crash of all nodes", refused(p, 2), true)
	p.wait(100)
	expect(t, "after its turn", p.Role(), Prospective)
	p.becomeFollower(p.epoch, 2, p.leaderEndpoints)
	expect(t, "after a failed pre-vote", refused(p, 2), false)
	expect(t, "on a leader", refused(elected(t), 3), false)
	p = fetching(t)
	p.fail(2)
	expect(t, "another node", refused(p, 3), false)
	p = following(t)
	expect(t, "a batch", p.fetched(Batch{BaseOffset: 10, Count: 1, Epoch: 4}), nil)
	expect(t, "with nothing in flight", refused(p, 2), false)
}

func TestFastFailover_VotersTakeTurns(t *testing.T) {
	for name, test := range map[string]struct {
		probe
		ms     int64
		role   Role
		grants bool
	}{
		"before the fetch timeout": {probe: fetching(t, fastFailover), ms: 1999, role: Follower, grants: false},
		"at the fetch timeout":     {probe: fetching(t, fastFailover), ms: 2000, role: Follower, grants: true},
		"without the option":       {probe: fetching(t), ms: 2000, role: Prospective, grants: true},
		"without any response":     {probe: following(t, fastFailover), ms: 2000, role: Prospective, grants: true},
		"an observer":              {probe: fetching(t, fastFailover, node(8)), ms: 2000, role: Follower, grants: false},
	} {
		test.wait(test.ms)
		expect(t, name, test.Role(), test.role)
		expect(t, name+": grants pre-votes", test.grantsPreVotes(), test.grants)
	}
}

// The leader has resigned and answers nothing, and voter 3 hears of that only after the first pre-vote.
func TestFastFailover_AsksAgainAfterAResignation(t *testing.T) {
	for name, test := range map[string]struct {
		probe
		want Role
	}{
		"with the option": {fetching(t, fastFailover), Candidate},
		"without it":      {fetching(t), Prospective},
	} {
		p := test.probe
		p.ask(EndQuorumEpochRequest{Epoch: p.epoch, LeaderID: 2, Successors: []ReplicaKey{keyOf(1), keyOf(3)}})
		p.wait(0)
		expect(t, name+": the refusal", p.respond(3, VoteResponse{Known: p.known(NoError)}), nil)
		p.wait(100)
		if p.wait(100); p.inFlight(3) {
			expect(t, name+": the grant", p.respond(3, VoteResponse{Known: p.known(NoError), Granted: true}), nil)
		}
		expect(t, name, p.Role(), test.want)
	}
}

func TestFastFailover_OnlyARefusalAfterAResignationShortensThePreVote(t *testing.T) {
	for name, test := range map[string]struct {
		resigned, granted bool
		want              Role
	}{
		"a refusal":             {resigned: true, granted: false, want: Follower},
		"a grant":               {resigned: true, granted: true, want: Prospective},
		"without a resignation": {resigned: false, granted: false, want: Prospective},
	} {
		p := following(t, fastFailover, voters(1, 2, 3, 4, 5))
		if test.resigned {
			p.ask(EndQuorumEpochRequest{Epoch: p.epoch, LeaderID: 2, Successors: []ReplicaKey{keyOf(1)}})
		}
		p.wait(2000)
		expect(t, name+": the response", p.respond(3, VoteResponse{Known: p.known(NoError), Granted: test.granted}), nil)
		p.wait(100)
		expect(t, name, p.Role(), test.want)
	}
}

func TestFastFailover_ObserversAvoidASilentLeader(t *testing.T) {
	leader := Address{"n", 2}
	for name, test := range map[string]struct {
		probe
		ms   int64
		want bool
	}{
		"an observer":        {probe: following(t, fastFailover, node(8)), ms: 700, want: true},
		"without the option": {probe: following(t, node(8)), ms: 700, want: false},
		"a voter":            {probe: following(t, fastFailover), ms: 700, want: false},
		"with nobody else":   {probe: following(t, fastFailover, node(8), voters(2)), ms: 700, want: false},
		"after the election": {probe: following(t, fastFailover, node(8)), ms: 1700, want: false},
	} {
		test.wait(test.ms)
		expect(t, name, test.avoided.address == leader, test.want)
	}
	p := following(t, fastFailover, node(8))
	p.wait(700)
	expect(t, "avoids the leader", p.avoids(leader), true)
	expect(t, "avoids another node", p.avoids(Address{"n", 3}), false)
	p.nowMs += 1000
	expect(t, "an election timeout later", p.avoids(leader), false)
}
