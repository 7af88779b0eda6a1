package quorum

import "slices"

// refusalSteps divides the election timeout into the delay between two voters' early elections.
const refusalSteps = 10

// ConnectionRefused is Failed for a request whose connection the peer's host refused. It reports
// whether the peer is the leader that this replica was fetching from.
//
// That leader's process has probably ended, so the follower grants pre-votes and starts its own
// pre-vote before the fetch timeout. Voters take turns by id to avoid a split vote. A slow leader
// causes no refusal, and the pre-vote fails while a majority still reaches the leader.
func (c *Core) ConnectionRefused(to NodeID, id uint64) (leaderLost bool) {
	f, follows := c.role.(*follower)
	if p := c.peers[to]; follows && f.fetched && to == c.leaderID && p != nil && p.requestID == id {
		others := slices.DeleteFunc(c.Voters().IDs(), func(voter NodeID) bool { return voter == to })
		slices.Sort(others)
		turn := int64(slices.Index(others, c.config.ID) + 1)
		f.deadline = min(f.deadline, c.nowMs+turn*c.config.ElectionTimeoutMs/refusalSteps)
		f.fetched, leaderLost = false, true
	}
	c.Failed(to, id)
	return leaderLost
}
