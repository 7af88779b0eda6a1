// Package quorum implements KRaft as a deterministic core: elections, pull-based replication,
// snapshots, dynamic voters and pre-vote (KIP-595, KIP-630, KIP-853, KIP-996).
//
// A Core has no clock, randomness or I/O of its own and is not safe for concurrent use. The driver
// feeds it events (Request, Response, Failed, Tick, Persisted), then carries out Ready in field
// order. That order maintains these invariants:
//
//   - A vote or a claim of leadership is durable before any message reveals it.
//   - An epoch has at most one leader, and a restarted leader never resumes its epoch.
//   - A record below the high watermark is durable on a majority and is never truncated.
//
// End offsets and high watermarks are exclusive.
//
// # Roles
//
//	role         what it does                 next role
//	Unattached   has no leader to fetch from  Prospective after the election timeout
//	Follower     fetches from the leader      Prospective after the fetch timeout
//	Prospective  asks for pre-votes           Candidate with a majority, else one of the above
//	Candidate    asks for votes, epoch + 1    Leader with a majority, else Prospective
//	Leader       appends and commits          Resigned when no majority fetches, or on request
//	Resigned     tells the voters             Unattached in the next epoch
//
// A later epoch makes any role Follower, or Unattached if its leader is unknown. An observer has
// only those two roles.
//
// # Why a committed record survives an election
//
// Commits and elections both need a majority of the voters, and any two majorities share a voter:
//
//  1. That voter votes once in an epoch, so the epoch has at most one leader (role.grants).
//  2. It refuses a candidate whose log is behind its own (epochLog.upToDate).
//  3. A leader commits only up to a record of its own epoch, so every log that lacks a committed
//     record is behind in that sense (leader.advance).
//  4. The voters change one at a time, so the old and new majorities overlap too (voterChange).
package quorum

import (
	"errors"
	"fmt"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// Config is the static configuration of a Core.
type Config struct {
	ID          NodeID
	DirectoryID uuid.UUID // of the metadata log directory
	// Voters are the static voters (controller.quorum.voters), used while the log has no voter set.
	Voters VoterSet
	// Bootstrap is controller.quorum.bootstrap.servers. If empty, the voters are queried for the
	// leader.
	Bootstrap []Address
	// Endpoints are this replica's controller listeners. They are empty if it can never be a voter.
	Endpoints []record.VoterEndpoint
	// Listener is the first of controller.listener.names, on which replicas reach each other.
	Listener string
	// AutoJoin makes an observer with Endpoints add itself as a voter
	// (controller.quorum.auto.join.enable).
	AutoJoin bool
	// CompareCommitted makes a follower fetch its last committed batch from each new leader first,
	// for Ready.Compare. Epochs and offsets alone do not tell two histories apart.
	CompareCommitted bool
	// DeferWhenEmpty keeps a voter with an empty log from standing for election until every other voter
	// has granted its pre-vote, or stayed silent for an election timeout. Otherwise the replacements of a
	// lost majority could elect each other beside the survivor that has the log.
	DeferWhenEmpty bool
	// FastFailover avoids a split vote when the leader falls silent, and lets observers find its
	// successor promptly. It starts no election before the fetch timeout or the leader's resignation.
	FastFailover bool

	ElectionTimeoutMs     int64               // randomized to [n, 2n)
	FetchTimeoutMs        int64               // controller.quorum.fetch.timeout.ms
	BackoffMaxMs          int64               // controller.quorum.election.backoff.max.ms
	RequestTimeoutMs      int64               // controller.quorum.request.timeout.ms
	RetryBackoffMs        int64               // controller.quorum.retry.backoff.ms
	FetchMaxBytes         int32               // controller.quorum.fetch.max.bytes
	FetchSnapshotMaxBytes int32               // controller.quorum.fetch.snapshot.max.bytes
	FetchMaxWaitMs        int32               // how long the leader may delay an empty response
	Random                func(n int64) int64 // uniform in [0, n)
}

// MaxKRaftVersion is the highest supported kraft.version. Level 1 stores the voters in the log.
const MaxKRaftVersion = 1

// HardState is the content of the quorum-state file. It must be durable before any message that
// depends on it is sent.
type HardState struct {
	Epoch    record.LeaderEpoch
	LeaderID NodeID     // known leader of Epoch
	Voted    ReplicaKey // this replica's vote in Epoch, or NoReplica
}

// LogState describes the log as found at start; all of it counts as durable.
type LogState struct {
	StartOffset int64
	EndOffset   int64
	Epochs      []EpochStart // ascending; of the records from StartOffset on
	Snapshots   []SnapshotID // ascending, including the bootstrap snapshot
	Voters      []VotersAt   // sets of voters in the newest snapshot and in the log, ascending
	Versions    []VersionAt  // levels of kraft.version there, ascending
	// CommittedEnd is an offset below which the log is known to be committed, or 0.
	CommittedEnd int64
}

// A Core is one replica of the quorum.
type Core struct {
	config Config
	own    ReplicaKey
	log    epochLog
	states history
	nowMs  int64

	epoch           record.LeaderEpoch     // never falls
	leaderID        NodeID                 // of epoch, or NoNode while unknown
	leaderEndpoints []record.VoterEndpoint // empty when LeaderID is unknown
	voted           ReplicaKey             // the vote in epoch; cleared by a later epoch or by winning
	role            role
	highWatermark   int64 // never falls; -1 while unknown
	persistedEnd    int64 // the log is durable up to here
	// committedAtStart is LogState.CommittedEnd and never changes. It is not the high watermark,
	// which would publish old metadata before the replica has heard from a leader.
	committedAtStart int64

	peers      map[NodeID]*peer
	avoided    avoidance // set by avoidLeader; it expires, and outlives a change of role
	requestID  uint64
	ready      Ready
	saved      savedState
	reported   Leadership
	reportedHW int64
}

// savedState is the state last handed to the driver to persist.
type savedState struct {
	HardState
	kraftVersion int16
}

// A role is one state of the KRaft state machine. Each has its own file.
type role interface {
	kind() Role
	tick(c *Core)
	// deadlineMs returns when tick is next due.
	deadlineMs(c *Core) int64
	// grants decides whether to vote for another replica in the current epoch.
	grants(c *Core, candidate ReplicaKey, logUpToDate, preVote bool) bool
}

// Role names the state of a replica.
type Role uint8

// The roles of KRaft.
const (
	Unattached Role = iota
	Prospective
	Candidate
	Leader
	Follower
	Resigned
)

func (r Role) String() string {
	return [...]string{"unattached", "prospective", "candidate", "leader", "follower", "resigned"}[r]
}

// New returns a core in the role that Kafka gives a restarted replica. A single voter is leader on
// return; the first Ready holds the state to persist.
func New(config Config, state HardState, log LogState, nowMs int64) (*Core, error) {
	c := &Core{
		config: config, own: ReplicaKey{config.ID, config.DirectoryID}, log: newEpochLog(log), nowMs: nowMs,
		states: history{static: config.Voters, voters: log.Voters, versions: log.Versions},
		epoch:  state.Epoch, leaderID: state.LeaderID, voted: state.Voted,
		persistedEnd: log.EndOffset, committedAtStart: min(log.CommittedEnd, log.EndOffset), peers: map[NodeID]*peer{}, reportedHW: -1,
	}
	c.saved = savedState{state, c.KRaftVersion()}
	c.ready = newReady()
	c.reported = Leadership{Role: Unattached, Epoch: -1, LeaderID: NoNode}
	if len(c.Voters()) == 0 && len(config.Bootstrap) == 0 {
		return nil, errors.New("the quorum has no known voters and no bootstrap servers")
	}
	if latest := c.log.latestSnapshot(); latest.EndOffset > log.EndOffset || log.StartOffset > 0 && latest.EndOffset < log.StartOffset {
		return nil, fmt.Errorf("the log from offset %d to %d is not contiguous with the latest snapshot at offset %d", log.StartOffset, log.EndOffset, latest.EndOffset)
	}
	// A snapshot holds only committed records.
	c.highWatermark = c.log.latestSnapshot().EndOffset
	if c.highWatermark == 0 {
		c.highWatermark = -1
	}
	switch endpoints := c.Voters().endpoints(state.LeaderID); {
	case state.Epoch < c.log.lastEpoch():
		// quorum-state is stale or was lost, so no vote is known for the log's epoch.
		c.epoch, c.leaderID, c.voted = c.log.lastEpoch(), NoNode, NoReplica
		c.role = newUnattached(c)
	case state.LeaderID == config.ID:
		// A restarted leader cannot resume its epoch, because it may have lost its last appends.
		c.leaderEndpoints = config.Endpoints
		c.role = newResigned(c, c.otherVoters())
	case state.LeaderID == NoNode && state.Voted.ID == config.ID && state.Voted.matches(c.own) && c.electable():
		// Only an undecided election resumes. Voters reject a candidate that has records of its epoch.
		c.role = newCandidate(c)
	case len(endpoints) > 0:
		c.leaderEndpoints = endpoints
		f := newFollower(c)
		f.restored = true
		c.role = f
	default: // no leader, or one outside the voter set with no known address
		c.role = newUnattached(c)
	}
	if c.Voters().only(c.own) && c.role.kind() != Candidate {
		c.becomeProspective()
	} else if d, ok := c.role.(*candidate); ok {
		d.advance(c)
	}
	return c, nil
}

// Tick advances the core's time. A value earlier than a previous one is ignored.
func (c *Core) Tick(nowMs int64) {
	c.nowMs = max(c.nowMs, nowMs)
	for range 4 { // the next role may have an expired deadline too
		kind := c.role.kind()
		c.role.tick(c)
		if c.role.kind() == kind {
			return
		}
	}
}

// NextTickMs returns when Tick is next due, unless an event comes first.
func (c *Core) NextTickMs() int64 { return c.role.deadlineMs(c) }

// Role is the replica's present state.
func (c *Core) Role() Role { return c.role.kind() }

// Epoch is the highest epoch that the replica has seen.
func (c *Core) Epoch() record.LeaderEpoch { return c.epoch }

// LeaderID is the leader of Epoch, NoNode when unknown.
func (c *Core) LeaderID() NodeID { return c.leaderID }

// LeaderEndpoints is where the leader listens; empty when it is unknown. It must not be changed.
func (c *Core) LeaderEndpoints() []record.VoterEndpoint { return c.leaderEndpoints }

// HighWatermark returns the end offset of the committed records, or -1 if unknown.
func (c *Core) HighWatermark() int64 { return c.highWatermark }

// EndOffset returns the log end offset, including appends that Ready has not returned yet.
func (c *Core) EndOffset() int64 { return c.log.end }

// Voters returns the latest voter set in the log, committed or not (KIP-853). The caller must not
// modify it.
func (c *Core) Voters() VoterSet { return c.states.lastVoters() }

// KRaftVersion is the newest level of kraft.version in the log, committed or not.
func (c *Core) KRaftVersion() int16 { return c.states.lastVersion() }

// IsVoter reports whether this replica is one of Voters.
func (c *Core) IsVoter() bool { return c.Voters().has(c.own) }

// electable reports whether this replica takes part in elections. A removed voter does so until it
// knows that its removal is committed, because the others may need the end of its log to elect a
// leader. Kafka's replica withdraws immediately, which can leave the quorum leaderless.
func (c *Core) electable() bool { return c.states.mayDecide(c.own, c.highWatermark) }

// StateAt returns kraft.version and, from version 1 on, the voter set as of endOffset, for a snapshot.
func (c *Core) StateAt(endOffset int64) (kraftVersion int16, voters VoterSet) {
	return c.states.at(endOffset - 1)
}

// Saved returns the quorum-state content for the last Ready, and the kraft.version that selects its
// format.
func (c *Core) Saved() (state HardState, kraftVersion int16) {
	return c.saved.HardState, c.saved.kraftVersion
}

func (c *Core) electionTimeoutMs() int64 {
	return c.config.ElectionTimeoutMs + c.config.Random(max(c.config.ElectionTimeoutMs, 1))
}

// ownVoter returns this replica's entry for a voter set.
func (c *Core) ownVoter() record.Voter {
	return record.Voter{ID: int32(c.own.ID), DirectoryID: c.own.DirectoryID, Endpoints: c.config.Endpoints, MaxKRaftVersion: MaxKRaftVersion}
}
