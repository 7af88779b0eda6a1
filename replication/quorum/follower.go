package quorum

import (
	"fmt"
	"math"

	"sluice/internal/assert"
	"sluice/protocol/record"
)

// follower fetches from the leader of its epoch. After the fetch timeout a voter starts an
// election; an observer keeps fetching.
type follower struct {
	deadline    int64
	fetched     bool           // a fetch succeeded in this epoch, and the leader has not been lost since
	restored    bool           // the leader is from the stored state, and has neither responded nor refused since the start
	left        bool           // the leader resigned; late responses do not extend deadline
	voterMs     int64          // next check of this replica's entry in the voter set
	reported    bool           // kraft.version 0: the leader acknowledged UpdateVoter
	snapshot    *snapshotFetch // set while fetching a snapshot instead of records
	installing  bool           // the driver is installing the snapshot
	badSnapshot int64          // retry time after an unusable snapshot
	// compareAt is the offset of the committed record to compare with the leader's before any other
	// fetch. It is set with the role and cleared, to 0, by the first successful response.
	compareAt int64
}

// snapshotFetch is the progress of a snapshot download.
type snapshotFetch struct {
	id       SnapshotID
	position int64
}

func newFollower(c *Core) *follower {
	return &follower{deadline: c.nowMs + c.config.FetchTimeoutMs, voterMs: c.nowMs + c.config.FetchTimeoutMs, compareAt: c.comparisonOffset()}
}

func (c *Core) becomeFollower(epoch record.LeaderEpoch, leaderID NodeID, endpoints []record.VoterEndpoint) {
	assert.That(leaderID != c.config.ID && leaderID != NoNode, "replica %d cannot follow %d", c.config.ID, leaderID)
	assert.That(epoch > c.epoch || epoch == c.epoch && c.role.kind() != Leader, "%s in epoch %d cannot follow in epoch %d", c.role.kind(), c.epoch, epoch)
	c.enter(epoch, leaderID, endpoints)
	f := newFollower(c)
	c.role = f
	f.fetch(c)
}

// enter records an epoch and its leader, and ends the current role.
func (c *Core) enter(epoch record.LeaderEpoch, leaderID NodeID, endpoints []record.VoterEndpoint) {
	if epoch > c.epoch {
		c.epoch, c.voted = epoch, NoReplica
	}
	c.leaderID, c.leaderEndpoints = leaderID, endpoints
	c.leave()
}

// fetch sends the next request once all received records are durable, because the fetch offset
// acknowledges them. If the leader does not respond, it tries the bootstrap servers, which may know
// a newer leader.
func (f *follower) fetch(c *Core) {
	if c.persistedEnd < c.log.end || f.installing || c.nowMs < f.badSnapshot {
		return
	}
	leader, ok := c.leaderDestination()
	p := c.peers[leader.id]
	overdue := p != nil && p.requestID != 0 && c.nowMs >= p.retryMs
	if overdue {
		delete(c.peers, leader.id)
		c.avoidLeader(leader, p.retryMs)
	}
	switch {
	case !ok || p != nil && p.requestID == 0 && c.nowMs < p.retryMs:
		c.fetchFromBootstrap()
	case overdue && c.fetchFromBootstrap() || c.busy():
	case c.nowMs >= f.voterMs && f.syncVoter(c, leader):
	case f.snapshot != nil:
		c.request(leader, FetchSnapshotRequest{Replica: c.own, Epoch: c.epoch, Snapshot: f.snapshot.id, Position: f.snapshot.position, MaxBytes: c.config.FetchSnapshotMaxBytes})
	default:
		c.request(leader, c.fetchRequest())
	}
}

// syncVoter sends UpdateVoter, RemoveVoter or AddVoter if this replica's entry is out of date.
func (f *follower) syncVoter(c *Core, leader destination) (sent bool) {
	f.voterMs = c.nowMs + c.config.FetchTimeoutMs
	voters := c.Voters()
	switch old, found := voters.find(c.config.ID); {
	case c.IsVoter() && (c.KRaftVersion() == 0 && !f.reported || c.KRaftVersion() > 0 && voters.needsUpdate(c.ownVoter())):
		return c.request(leader, UpdateVoterRequest{Epoch: c.epoch, Voter: c.ownVoter()})
	case c.IsVoter() || c.KRaftVersion() == 0 || !c.config.AutoJoin || len(c.config.Endpoints) == 0:
		return false
	case found: // registered with a previous directory id
		return c.request(leader, RemoveVoterRequest{Voter: KeyOf(old)})
	}
	return c.request(leader, AddVoterRequest{Voter: c.ownVoter(), TimeoutMs: int32(c.config.RequestTimeoutMs)})
}

// voterUpdated handles a successful UpdateVoter response.
func (c *Core) voterUpdated() {
	if f, ok := c.role.(*follower); ok {
		f.reported = true
		f.resetFetchTimeout(c)
	}
}

// resetFetchTimeout postpones the election after a response from the leader.
func (f *follower) resetFetchTimeout(c *Core) {
	if f.left {
		return
	}
	f.fetched, f.restored = true, false
	f.deadline = c.nowMs + c.config.FetchTimeoutMs
}

func (*follower) kind() Role { return Follower }

func (f *follower) deadlineMs(c *Core) int64 {
	at := int64(math.MaxInt64)
	if c.electable() {
		at = f.deadline
	}
	switch {
	case c.persistedEnd < c.log.end || f.installing:
		return at
	case c.nowMs < f.badSnapshot:
		return min(at, f.badSnapshot)
	}
	return min(at, c.nextFetchMs())
}

// nextFetchMs returns when the in-flight request times out, or when the next one may be sent.
func (c *Core) nextFetchMs() int64 {
	if at, busy := c.overdueMs(); busy {
		return at
	}
	return min(c.nextBootstrapMs(), c.retryMs(c.leaderID))
}

func (f *follower) tick(c *Core) {
	f.awaitTurn(c)
	if c.nowMs >= f.deadline && c.electable() {
		c.becomeProspective()
		return
	}
	f.fetch(c)
}

// grants allows a pre-vote only while the follower has not reached its leader. Otherwise one voter
// with a bad connection could depose a leader that serves all the others.
func (f *follower) grants(_ *Core, _ ReplicaKey, logUpToDate, preVote bool) bool {
	return preVote && !f.fetched && logUpToDate
}

// fetchResponse appends the fetched batches, truncates a diverging log or starts a snapshot
// download.
func (c *Core) fetchResponse(m FetchResponse) error {
	f, ok := c.role.(*follower)
	if !ok {
		return nil
	}
	switch {
	case f.compareAt > 0:
		return f.comparisonResponse(c, m)
	case m.Diverging != nil:
		if err := c.truncate(*m.Diverging); err != nil {
			return err
		}
	case m.Snapshot != nil:
		if err := f.startSnapshot(c, *m.Snapshot); err != nil {
			return err
		}
	default:
		for _, b := range m.Batches {
			if err := c.validateNext(b); err != nil {
				return fmt.Errorf("leader %d of epoch %d sent an invalid batch: %w", c.leaderID, c.epoch, err)
			}
			c.append(b)
		}
		if m.HighWatermark > c.highWatermark {
			// The leader's high watermark may be beyond the local log end.
			c.highWatermark = max(c.highWatermark, min(m.HighWatermark, c.log.end))
		}
	}
	f.resetFetchTimeout(c)
	return nil
}

// truncate truncates the log to its common prefix with the leader's.
func (c *Core) truncate(d EpochEnd) error {
	offset := d.EndOffset
	if epoch, end := c.log.endOffsetFor(d.Epoch); epoch == d.Epoch {
		offset = min(offset, end)
	} else {
		offset = end
	}
	// Every elected leader has the committed records, unless voters have lost their data. This
	// replica may then have the last copy, so it stops instead of truncating.
	if min(offset, d.EndOffset) < max(c.committedEnd(), c.log.start) {
		return c.divergedBelowCommitted(min(offset, d.EndOffset))
	}
	c.log.truncate(offset)
	c.states.truncate(offset)
	c.persistedEnd = min(c.persistedEnd, offset) // or the next records would count as durable
	c.ready.TruncateTo = offset
	return nil
}

// validateNext checks that b starts at the log end and has a possible epoch.
func (c *Core) validateNext(b Batch) error {
	if b.Count <= 0 || b.BaseOffset != c.log.end || b.Epoch < c.log.lastEpoch() || b.Epoch > c.epoch {
		return fmt.Errorf("%d records at offset %d of epoch %d; the log ends at %d in epoch %d", b.Count, b.BaseOffset, b.Epoch, c.log.end, c.log.lastEpoch())
	}
	return checkControls(b.Controls)
}
