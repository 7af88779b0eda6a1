package quorum

import (
	"cmp"
	"math"
	"slices"

	"sluice/internal/assert"
	"sluice/protocol/record"
)

// leader appends records, serves fetches and advances the high watermark to the offset that a
// majority of voters has persisted.
type leader struct {
	epochStart       int64                    // offset of the epoch's leader change record
	committedInEpoch bool                     // the high watermark has passed epochStart
	voters           map[NodeID]*progress     // the other voters
	observers        map[ReplicaKey]*progress // non-voters that fetch
	waiting          []waitingFetch           // in the order of arrival
	fetched          map[NodeID]bool          // voters that fetched since the last resetCheckQuorum
	quorumMs         int64                    // the leader resigns unless a majority fetches by then
	beginMs          int64                    // when to resend BeginQuorumEpoch
	change           *voterChange             // the voter change in progress
	described        VoterSet                 // kraft.version 0: UpdateVoter data, for the upgrade to 1
	// moving has the last request for a new address of each voter, by addressTester. A response from
	// that address removes it.
	moving map[NodeID]UpdateVoterRequest
}

// progress is the replication state of another replica. Times are -1 while unknown.
type progress struct {
	key          ReplicaKey
	end          int64 // durable log end offset; -1 if unknown
	fetchedMs    int64 // of the last fetch
	leaderEnd    int64 // end of the leader's log at that time
	caughtUpMs   int64 // when it was last caught up
	acknowledged bool
}

func newProgress(key ReplicaKey) *progress {
	return &progress{key: key, end: -1, fetchedMs: -1, leaderEnd: -1, caughtUpMs: -1}
}

// A waitingFetch is delayed until there are new records or a new high watermark.
type waitingFetch struct {
	token      Token
	request    FetchRequest
	deadlineMs int64
}

// Limits on the state that fetchers can create on the leader.
const (
	maxWaitingFetches = 4096
	maxObservers      = 4096
)

// observerSessionMs is how long an observer that does not fetch is remembered.
const observerSessionMs = 300_000

func (c *Core) becomeLeader(granting []NodeID) {
	c.leave()
	c.leaderID, c.leaderEndpoints, c.voted = c.config.ID, c.config.Endpoints, NoReplica
	l := &leader{
		epochStart: c.log.end,
		voters:     map[NodeID]*progress{},
		observers:  map[ReplicaKey]*progress{},
		fetched:    map[NodeID]bool{},
		moving:     map[NodeID]UpdateVoterRequest{},
		beginMs:    c.nowMs,
	}
	c.role = l
	l.votersChanged(c)
	if c.KRaftVersion() == 0 {
		l.described = c.Voters().with(c.ownVoter())
	}
	l.appendControls(c, l.startOfEpoch(c, granting)...)
	l.tick(c)
}

// startOfEpoch returns the first control records of an epoch. With dynamic voters they include the
// voter set if it exists only in the bootstrap snapshot or the leader's entry is stale.
func (l *leader) startOfEpoch(c *Core, granting []NodeID) []record.Control {
	change := record.LeaderChange{LeaderID: int32(c.config.ID)}
	for _, id := range c.Voters().IDs() {
		change.Voters = append(change.Voters, int32(id))
	}
	for _, id := range granting {
		change.GrantingVoters = append(change.GrantingVoters, int32(id))
	}
	controls := []record.Control{change}
	if offset, _ := c.states.lastVotersOffset(); c.KRaftVersion() > 0 && (offset == -1 || c.Voters().needsUpdate(c.ownVoter())) {
		controls = append(controls, record.KRaftVersion{KRaftVersion: c.KRaftVersion()}, record.Voters{Voters: c.Voters().with(c.ownVoter())})
	}
	return controls
}

// checkQuorumMs is how long a leader stays in office without fetches from a majority.
func (c *Core) checkQuorumMs() int64 { return c.config.FetchTimeoutMs * 3 / 2 }

func (l *leader) append(c *Core, b Batch) (baseOffset int64) {
	b.Epoch, b.BaseOffset = c.epoch, c.log.end
	c.append(b)
	l.completeWaiting(c)
	return b.BaseOffset
}

func (l *leader) appendControls(c *Core, controls ...record.Control) (lastOffset int64) {
	count := int64(len(controls))
	return l.append(c, Batch{Count: count, Controls: controls}) + count - 1
}

// advance moves the high watermark to the highest offset that a majority has persisted.
func (l *leader) advance(c *Core) {
	ends := make([]int64, 0, len(c.Voters()))
	for _, id := range c.Voters().IDs() {
		if p := l.voters[id]; p != nil {
			ends = append(ends, p.end)
		} else {
			ends = append(ends, c.persistedEnd) // its own; a crash could lose the rest of its log
		}
	}
	slices.SortFunc(ends, func(a, b int64) int { return cmp.Compare(b, a) })
	majorityEnd := ends[len(ends)/2]
	// A majority does not make the records of earlier epochs safe. A voter that lacks them, but
	// whose log ends in a later epoch, could still be elected and overwrite them. Once the majority
	// also has a record of this epoch, it refuses that voter.
	if majorityEnd <= l.epochStart {
		return
	}
	if majorityEnd > c.highWatermark || !l.committedInEpoch {
		l.committedInEpoch = true
		c.highWatermark = max(c.highWatermark, majorityEnd)
		l.completeWaiting(c)
		l.votersCommitted(c)
	}
}

// knownHighWatermark returns the high watermark, or -1 until a record of this epoch is committed.
func (l *leader) knownHighWatermark(c *Core) int64 {
	if !l.committedInEpoch {
		return -1
	}
	return c.highWatermark
}

func (*leader) kind() Role { return Leader }

func (l *leader) grants(*Core, ReplicaKey, bool, bool) bool { return false }

func (l *leader) deadlineMs(c *Core) int64 {
	at := int64(math.MaxInt64)
	if len(l.voters) > 0 {
		at = min(l.quorumMs, l.beginMs)
	}
	for _, w := range l.waiting {
		at = min(at, w.deadlineMs)
	}
	if l.change != nil {
		at = min(at, l.change.deadlineMs)
	}
	return at
}

func (l *leader) tick(c *Core) {
	if len(l.voters) > 0 { // a single voter is always a majority
		// The majority may have elected another leader, and this one would keep its observers on
		// stale metadata.
		if c.nowMs >= l.quorumMs {
			l.resign(c, NoNode)
			return
		}
		if c.nowMs >= l.beginMs {
			l.beginEpoch(c)
		}
	}
	l.waiting = slices.DeleteFunc(l.waiting, func(w waitingFetch) bool {
		if c.nowMs < w.deadlineMs {
			return false
		}
		c.reply(w.token, l.emptyFetchResponse(c))
		return true
	})
	l.expireChange(c)
}

// beginEpoch sends BeginQuorumEpoch to voters that have not fetched recently.
func (l *leader) beginEpoch(c *Core) {
	interval := c.config.FetchTimeoutMs / 2
	for _, id := range sortedKeys(l.voters) {
		if p := l.voters[id]; p.fetchedMs < 0 || c.nowMs-p.fetchedMs >= interval {
			if to, ok := c.voterDestination(c.Voters(), id); ok {
				c.request(to, BeginQuorumEpochRequest{Epoch: c.epoch, LeaderID: c.config.ID, Endpoints: c.config.Endpoints, Voter: p.key})
			}
		}
	}
	l.beginMs = c.nowMs + interval
}

// resign ends leadership and proposes successors in descending order of log end offset, after first.
func (l *leader) resign(c *Core, first NodeID) {
	followers := make([]*progress, 0, len(l.voters))
	for _, id := range sortedKeys(l.voters) {
		followers = append(followers, l.voters[id])
	}
	slices.SortStableFunc(followers, func(a, b *progress) int { return cmp.Compare(b.end, a.end) })
	successors := make([]ReplicaKey, len(followers))
	for i, p := range followers {
		successors[i] = p.key
	}
	c.leave()
	next := newResigned(c, Preferring(successors, first))
	c.role = next
	next.tick(c)
}

// Preferring moves a voter to the front of the successors, if it is among them.
func Preferring(successors []ReplicaKey, first NodeID) []ReplicaKey {
	at := slices.IndexFunc(successors, func(k ReplicaKey) bool { return k.ID == first })
	if at < 0 {
		return successors
	}
	return slices.Concat(successors[at:at+1], successors[:at], successors[at+1:])
}

// progressOf returns the state of a fetching replica, or nil if it is not tracked.
func (l *leader) progressOf(c *Core, key ReplicaKey) *progress {
	if p := l.voters[key.ID]; p != nil && p.key.matches(key) {
		return p
	}
	if p := l.observers[key]; p != nil {
		return p
	}
	if key.ID < 0 || len(l.observers) >= maxObservers {
		return nil
	}
	p := newProgress(key)
	l.observers[key] = p
	return p
}

// heardFrom records contact with a voter and resets the check-quorum timer on reaching a majority.
func (l *leader) heardFrom(c *Core, key ReplicaKey) {
	p := l.voters[key.ID]
	if p == nil || !p.key.matches(key) {
		return
	}
	l.fetched[key.ID] = true
	majority := c.Voters().majority()
	if c.IsVoter() {
		majority--
	}
	if len(l.fetched) >= majority {
		l.resetCheckQuorum(c)
	}
}

func (l *leader) resetCheckQuorum(c *Core) {
	clear(l.fetched)
	l.quorumMs = c.nowMs + c.checkQuorumMs()
}

// votersChanged adopts the latest voter set, which takes effect as soon as it is in the log. It
// resets the check-quorum timer, which does not run while the leader is the only voter.
func (l *leader) votersChanged(c *Core) {
	l.resetCheckQuorum(c)
	before := l.voters
	l.voters = map[NodeID]*progress{}
	for _, v := range c.Voters() {
		key := KeyOf(v)
		if key.matches(c.own) {
			continue
		}
		p := before[key.ID]
		switch {
		case p != nil && p.key.matches(key):
			delete(before, key.ID)
		case l.observers[key] != nil:
			p = l.observers[key]
			delete(l.observers, key)
		default:
			p = newProgress(key)
		}
		p.key = key
		l.voters[key.ID] = p
	}
	for _, p := range before {
		l.observers[p.key] = p
	}
}

func (l *leader) forgetObservers(c *Core) {
	for key, p := range l.observers {
		if c.nowMs-p.fetchedMs >= observerSessionMs {
			delete(l.observers, key)
		}
	}
}

func sortedKeys[V any](m map[NodeID]V) []NodeID {
	keys := make([]NodeID, 0, len(m))
	for id := range m {
		keys = append(keys, id)
	}
	slices.Sort(keys)
	return keys
}

// leaderOnly checks a request that only the leader of an epoch serves.
func (c *Core) leaderOnly(epoch record.LeaderEpoch) (*leader, ErrorCode) {
	l, leads := c.role.(*leader)
	switch {
	case epoch < c.epoch:
		return nil, FencedLeaderEpoch
	case epoch > c.epoch:
		return nil, UnknownLeaderEpoch
	case !leads:
		return nil, NotLeaderOrFollower
	}
	assert.That(c.leaderID == c.config.ID, "this replica leads, but its leader id is %d", c.leaderID)
	return l, NoError
}
