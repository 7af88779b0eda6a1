package quorum

import "slices"

// This file shortens the time without a leader after the leader's process or host has gone.

// turnsPerElection divides the election timeout into the delay between two voters' elections.
const turnsPerElection = 10

// ConnectionRefused is Failed for a request whose connection the peer's host refused. It reports
// whether the peer is the leader that this replica was fetching from, also before a restart.
//
// That leader's process has probably ended, so the follower grants pre-votes and starts its own
// pre-vote before the fetch timeout. A slow leader causes no refusal, and the pre-vote fails while a
// majority still reaches the leader.
func (c *Core) ConnectionRefused(to NodeID, id uint64) (leaderLost bool) {
	f, follows := c.role.(*follower)
	if p := c.peers[to]; follows && (f.fetched || f.restored) && to == c.leaderID && p != nil && p.requestID == id {
		f.deadline = min(f.deadline, c.nowMs+c.turnMs())
		f.fetched, f.restored, leaderLost = false, false, true
	}
	c.Failed(to, id)
	return leaderLost
}

// turnMs returns how long this voter waits after losing its leader. The followers lose it at the same
// moment, so they take turns by id to avoid a split vote.
func (c *Core) turnMs() int64 {
	others := slices.DeleteFunc(c.Voters().IDs(), func(voter NodeID) bool { return voter == c.leaderID })
	slices.Sort(others)
	return int64(slices.Index(others, c.config.ID)+1) * c.config.ElectionTimeoutMs / turnsPerElection
}

// awaitTurn makes a voter whose fetch timeout has passed grant pre-votes, and postpones its own.
func (f *follower) awaitTurn(c *Core) {
	if c.config.FastFailover && f.fetched && c.nowMs >= f.deadline && c.electable() {
		f.fetched = false
		f.deadline += c.turnMs()
	}
}

// avoidance is the address of a leader that has let a fetch time out.
type avoidance struct {
	address Address
	untilMs int64
}

// avoidLeader makes an observer whose fetch timed out at overdueMs ask only the other nodes for one
// election timeout. The voters are electing a successor, and a new fetch from the silent leader would
// hide the result for another request timeout.
func (c *Core) avoidLeader(leader destination, overdueMs int64) {
	untilMs := overdueMs + c.config.ElectionTimeoutMs
	if c.config.FastFailover && !c.electable() && c.nowMs < untilMs && len(c.bootstrap()) > 0 {
		c.avoided = avoidance{leader.address, untilMs}
		c.peers[leader.id] = &peer{retryMs: untilMs}
	}
}

func (c *Core) avoids(address Address) bool {
	return address == c.avoided.address && c.nowMs < c.avoided.untilMs
}
