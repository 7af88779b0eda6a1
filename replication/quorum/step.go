package quorum

import (
	"errors"
	"fmt"

	"sluice/internal/assert"
	"sluice/protocol/record"
)

// ErrNotLeader is returned for operations that need the leader.
var ErrNotLeader = errors.New("not the leader of the quorum")

// Propose appends count records to the log of the leader of that epoch and returns the offset of
// the first. They are committed once the high watermark has passed them.
func (c *Core) Propose(epoch record.LeaderEpoch, count int64, payload any) (baseOffset int64, err error) {
	assert.That(count > 0, "proposal of %d records", count)
	l, ok := c.role.(*leader)
	if !ok || epoch != c.epoch {
		return 0, fmt.Errorf("%w: epoch %d, role %s in epoch %d", ErrNotLeader, epoch, c.role.kind(), c.epoch)
	}
	return l.append(c, Batch{Count: count, Payload: payload}), nil
}

// Persisted records that the log is durable up to end, exclusive.
func (c *Core) Persisted(end int64) {
	assert.That(end <= c.log.end, "persisted up to %d of a log that ends at %d", end, c.log.end)
	c.persistedEnd = max(c.persistedEnd, end)
	switch r := c.role.(type) {
	case *leader:
		r.advance(c)
	case *follower:
		r.fetch(c)
	}
}

// Resign ends leadership. The replica does not lead again in this epoch.
func (c *Core) Resign() { c.ResignTo(NoNode) }

// ResignTo is Resign with a voter that is to ask for votes first, or NoNode.
func (c *Core) ResignTo(first NodeID) {
	if l, ok := c.role.(*leader); ok {
		l.resign(c, first)
	}
}

// Request validates and handles an inbound request. A Reply with the same token follows in this or
// a later Ready.
func (c *Core) Request(token Token, m Message) {
	switch m := m.(type) {
	case VoteRequest:
		c.reply(token, c.vote(m))
	case BeginQuorumEpochRequest:
		c.reply(token, BeginQuorumEpochResponse{c.known(c.begin(m))})
	case EndQuorumEpochRequest:
		c.reply(token, EndQuorumEpochResponse{c.known(c.end(m))})
	case FetchRequest:
		c.serveFetch(token, m)
	case FetchSnapshotRequest:
		c.reply(token, c.serveSnapshot(m))
	case UpdateVoterRequest:
		c.reply(token, UpdateVoterResponse{c.known(c.updateVoter(m, false))})
	case AddVoterRequest:
		c.addVoter(token, m)
	case RemoveVoterRequest:
		c.removeVoter(token, m)
	default:
		assert.That(false, "request %T", m)
	}
}

// Response handles the response to request id. An error is for logging: the core has recovered, or
// reports a Conflict in the next Ready.
func (c *Core) Response(from NodeID, id uint64, m Message) error {
	if !c.complete(from, id) {
		return nil // timed out, or sent by a previous role
	}
	before := c.leadership()
	err := c.response(from, m)
	if refused := c.leadership() == before && refusal(m) != NoError; (refused || err != nil) && c.peers[from] == nil {
		c.backOff(from) // an immediate retry would fail the same way
	}
	if f, ok := c.role.(*follower); ok {
		f.fetch(c)
	}
	return err
}

func refusal(m Message) ErrorCode {
	switch m := m.(type) {
	case VoteResponse:
		return m.Error
	case BeginQuorumEpochResponse:
		return m.Error
	case EndQuorumEpochResponse:
		return m.Error
	case FetchResponse:
		return m.Error
	case FetchSnapshotResponse:
		return m.Error
	case UpdateVoterResponse:
		return m.Error
	case VoterChangeResponse:
		return m.Error
	case SupportedVersionsResponse:
		return m.Error
	}
	return NoError
}

func (c *Core) response(from NodeID, m Message) error {
	switch m := m.(type) {
	case VoteResponse:
		if m.Error == UnsupportedVersion && c.role.kind() == Prospective {
			c.becomeCandidate() // the voter does not support pre-vote
			return nil
		}
		return c.checked(m.Known, func() error { c.voteResponse(from, m); return nil })
	case BeginQuorumEpochResponse:
		if from < NoNode {
			return c.addressTested(from, m)
		}
		return c.checked(m.Known, func() error { return nil }) // the voter's next fetch acknowledges it
	case EndQuorumEpochResponse:
		return c.checked(m.Known, func() error {
			if r, ok := c.role.(*resigned); ok {
				r.acknowledged(from)
			}
			return nil
		})
	case FetchResponse:
		return c.checked(m.Known, func() error { return c.fetchResponse(m) })
	case FetchSnapshotResponse:
		if m.Error == SnapshotNotFound {
			m.Error = NoError
			return c.checked(m.Known, func() error { c.snapshotGone(); return nil })
		}
		return c.checked(m.Known, func() error { return c.snapshotResponse(m) })
	case UpdateVoterResponse:
		if m.Error == UnsupportedVersion {
			m.Error = NoError
		}
		return c.checked(m.Known, func() error { c.voterUpdated(); return nil })
	case VoterChangeResponse: // to an auto-join request
		if m.Error != NoError && m.Error != RequestTimedOut && m.Error != DuplicateVoter && m.Error != VoterNotFound {
			return fmt.Errorf("auto-join rejected by the leader: %s %s", m.Error, m.Message)
		}
		return nil
	case SupportedVersionsResponse:
		c.supportedVersions(from, m)
		return nil
	}
	return fmt.Errorf("unknown response %T", m)
}

// Failed records that a request got no response.
func (c *Core) Failed(to NodeID, id uint64) {
	if !c.complete(to, id) {
		return
	}
	c.backOff(to)
	if l, ok := c.role.(*leader); ok {
		l.unreachable(c, to)
	}
	if f, ok := c.role.(*follower); ok {
		f.fetch(c)
	}
}

func (c *Core) vote(m VoteRequest) VoteResponse {
	// A candidate has just started its epoch, so it has no record of it. A pre-vote starts none.
	illegalEpoch := m.LastEpoch >= m.Epoch
	if m.PreVote {
		illegalEpoch = m.LastEpoch > m.Epoch
	}
	if m.EndOffset < 0 || m.LastEpoch < 0 || illegalEpoch || m.Candidate.ID == c.config.ID {
		return VoteResponse{Known: c.known(InvalidRequest)}
	}
	if e := c.voterRequest(m.Candidate.ID, m.Epoch); e != NoError {
		return VoteResponse{Known: c.known(e)}
	}
	if m.Epoch > c.epoch {
		c.becomeUnattached(m.Epoch, NoNode)
	}
	// A node with a new disk has lost the votes and the records of the voter that it was. In that
	// voter's name it could vote twice, or for a log that lacks committed records (KIP-853).
	if !c.isMe(m.Voter) {
		return VoteResponse{Known: c.known(InvalidVoterKey)}
	}
	granted := c.role.grants(c, m.Candidate, c.log.upToDate(m.LastEpoch, m.EndOffset), m.PreVote)
	if granted && !m.PreVote && c.voted == NoReplica {
		c.voted = m.Candidate
		if u, ok := c.role.(*unattached); ok {
			u.deadline = c.nowMs + c.electionTimeoutMs()
		}
	}
	return VoteResponse{Known: c.known(NoError), Granted: granted}
}

// voterRequest validates a request between voters. It does not check membership, because the local
// voter set may be stale.
func (c *Core) voterRequest(from NodeID, epoch record.LeaderEpoch) ErrorCode {
	switch {
	case epoch < c.epoch:
		return FencedLeaderEpoch
	case from < 0:
		return InvalidRequest
	}
	return NoError
}

// isMe reports whether a request's intended receiver matches this replica.
func (c *Core) isMe(named ReplicaKey) bool { return named.ID < 0 || named.matches(c.own) }

func (c *Core) begin(m BeginQuorumEpochRequest) ErrorCode {
	if e := c.voterRequest(m.LeaderID, m.Epoch); e != NoError {
		return e
	}
	if e := c.follow(m.LeaderID, m.Epoch, m.Endpoints); e != NoError {
		return e
	}
	if !c.isMe(m.Voter) {
		return InvalidVoterKey
	}
	return NoError
}

func (c *Core) end(m EndQuorumEpochRequest) ErrorCode {
	if e := c.voterRequest(m.LeaderID, m.Epoch); e != NoError {
		return e
	}
	if e := c.follow(m.LeaderID, m.Epoch, m.Endpoints); e != NoError {
		return e
	}
	if f, ok := c.role.(*follower); ok && c.leaderID == m.LeaderID {
		f.deadline = c.nowMs + c.successionBackoffMs(m.Successors)
		f.left, f.fetched = true, false // grant pre-votes now; Kafka waits for the fetch timeout
	}
	return NoError
}

// follow adopts the leader of the current or a later epoch.
func (c *Core) follow(leaderID NodeID, epoch record.LeaderEpoch, endpoints []record.VoterEndpoint) ErrorCode {
	if epoch == c.epoch && c.leaderID != NoNode && leaderID != NoNode && c.leaderID != leaderID {
		return InvalidRequest // two leaders in one epoch
	}
	if _, reachable := EndpointOf(endpoints, c.config.Listener); !reachable && leaderID != NoNode {
		endpoints = c.Voters().endpoints(leaderID)
	}
	switch {
	case leaderID == c.config.ID:
		if epoch > c.epoch || c.leaderID != leaderID {
			return InvalidRequest // this replica never led that epoch
		}
	case epoch > c.epoch && leaderID == NoNode:
		c.becomeUnattached(epoch, NoNode)
	case leaderID == NoNode:
	case len(endpoints) == 0: // the leader's address is unknown
		if epoch > c.epoch {
			c.becomeUnattached(epoch, NoNode)
		}
	case epoch > c.epoch, c.leaderID == NoNode, len(endpoints) > len(c.leaderEndpoints):
		c.becomeFollower(epoch, leaderID, endpoints)
	}
	return NoError
}

// checked applies the leader and epoch in a response, then calls handle if the response is a
// success in the current epoch.
func (c *Core) checked(k Known, handle func() error) error {
	switch {
	case k.Error == BrokerNotAvailable: // the peer is shutting down
		return nil
	case k.Epoch < 0 && k.Error == InconsistentClusterID:
		return fmt.Errorf("request rejected: %s: the peer belongs to another cluster; compare cluster.id in each node's meta.properties", k.Error)
	case k.Error == clusterAuthorizationFailed:
		return fmt.Errorf("request rejected: %s: this node's principal needs ClusterAction on the cluster; add it to the peer's super.users", k.Error)
	case k.Epoch < 0 && k.Error != NoError: // a top-level error
		return fmt.Errorf("request rejected: %s", k.Error)
	case k.Epoch < c.epoch || k.Error == UnknownLeaderEpoch:
		return nil
	case k.Epoch > c.epoch || k.Error == FencedLeaderEpoch || k.Error == NotLeaderOrFollower:
		if e := c.follow(k.LeaderID, k.Epoch, k.Endpoints); e != NoError {
			return c.contradicted(k)
		}
		return nil
	case k.Error == InvalidVoterKey:
		return nil // the voter's directory id changed; it will report that
	case k.Error != NoError:
		return fmt.Errorf("request in epoch %d rejected: %s", c.epoch, k.Error)
	case k.LeaderID != NoNode && c.leaderID == NoNode && k.LeaderID != c.config.ID:
		if e := c.follow(k.LeaderID, k.Epoch, k.Endpoints); e != NoError {
			return fmt.Errorf("leader %d of epoch %d: %s", k.LeaderID, k.Epoch, e)
		}
		return nil // the fetch just sent to the leader supersedes this response
	}
	return handle()
}

// successionBackoffMs staggers elections after a resignation: the first successor starts
// immediately and the others back off exponentially.
func (c *Core) successionBackoffMs(successors []ReplicaKey) int64 {
	position := len(successors)
	for i, key := range successors {
		if key.matches(c.own) {
			position = i
			break
		}
	}
	switch {
	case position == 0 && len(successors) > 0:
		return 0
	case position >= len(successors):
		return c.config.BackoffMaxMs
	}
	base := c.config.BackoffMaxMs >> min(len(successors)-1, 62)
	return min(c.config.BackoffMaxMs, base<<min(position-1, 32))
}
