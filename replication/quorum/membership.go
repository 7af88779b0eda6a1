package quorum

import (
	"errors"
	"fmt"
	"strings"

	"sluice/protocol/record"
)

// A voterChange adds or removes a voter. There is one at a time, so that the majorities before and
// after overlap.
type voterChange struct {
	voter      record.Voter // the voter to add; unused for a removal
	adds       bool
	ack        bool // the reply waits until the new set is committed
	token      Token
	offset     int64 // of the new set in the log, -1 until it is there
	deadlineMs int64
}

func (c *Core) refuseChange(token Token, e ErrorCode, format string, args ...any) {
	c.reply(token, VoterChangeResponse{Error: e, Message: fmt.Sprintf(format, args...)})
}

// changeable returns the committed voter set if a change may start. Otherwise it sends the error
// response.
func (l *leader) changeable(c *Core, token Token, verb string) (VoterSet, bool) {
	l.expireChange(c)
	offset, inLog := c.states.lastVotersOffset()
	switch {
	case l.change != nil:
		c.refuseChange(token, RequestTimedOut, "Request timed out waiting for leader to handle previous voter change request")
	case !l.committedInEpoch:
		// Another log may hold a former leader's uncommitted change. That set and this leader's
		// could differ by two voters, and have majorities that do not overlap.
		c.refuseChange(token, RequestTimedOut, "Request timed out waiting for leader to establish HWM and fence previous voter changes")
	case c.KRaftVersion() == 0:
		c.refuseChange(token, UnsupportedVersion, "Cluster doesn't support %s voter because the kraft.version feature is %d", verb, c.KRaftVersion())
	case !inLog:
		c.refuseChange(token, RequestTimedOut, "Request timed out waiting for voters to commit the latest voter change at Optional.empty with HWM %d", c.highWatermark)
	case offset >= c.highWatermark:
		c.refuseChange(token, RequestTimedOut, "Request timed out waiting for voters to commit the latest voter change at Optional[%d] with HWM %d", offset, c.highWatermark)
	default:
		return c.Voters(), true
	}
	return nil, false
}

// addVoter starts adding a voter (KIP-853):
//
//  1. Request the replica's supported kraft.version range.
//  2. If it is compatible and caught up, append the new voter set (supportedVersions).
//  3. Finish when that record is committed (votersCommitted).
func (c *Core) addVoter(token Token, m AddVoterRequest) {
	key := KeyOf(m.Voter)
	l, e := c.leaderOnly(c.epoch)
	if e != NoError {
		c.reply(token, VoterChangeResponse{Error: e})
		return
	}
	if key.ID < 0 || key.DirectoryID.IsZero() {
		c.refuseChange(token, InvalidRequest, "Add voter request didn't include a valid voter")
		return
	}
	address, ok := EndpointOf(m.Voter.Endpoints, c.config.Listener)
	if !ok {
		c.refuseChange(token, InvalidRequest, "Add voter request didn't include the endpoint (%s) for the default listener ListenerName(%s)", describeEndpoints(m.Voter.Endpoints), c.config.Listener)
		return
	}
	voters, ok := l.changeable(c, token, "adding")
	if !ok {
		return
	}
	if _, there := voters.find(key.ID); there {
		c.refuseChange(token, DuplicateVoter, "The voter id for %s is already part of the set of voters %s.", key, voters)
		return
	}
	// The other voter would answer in the new one's place, and the quorum would count a vote that
	// no candidate can request.
	if other, taken := l.runningVoterAt(c, address); taken {
		c.refuseChange(token, InvalidRequest, "The address %s:%d belongs to voter %d. Give the address of the controller listener of node %d.", address.Host, address.Port, other, key.ID)
		return
	}
	if !c.request(destination{key.ID, address}, SupportedVersionsRequest{}) {
		c.refuseChange(token, RequestTimedOut, "New voter %s is not ready to receive requests", key)
		return
	}
	l.change = &voterChange{voter: m.Voter, adds: true, ack: m.AckWhenCommitted, token: token, offset: -1, deadlineMs: c.nowMs + c.config.RequestTimeoutMs}
}

// supportedVersions is step 2 of addVoter.
func (c *Core) supportedVersions(from NodeID, m SupportedVersionsResponse) {
	l, ok := c.role.(*leader)
	if !ok || l.change == nil || !l.change.adds || l.change.offset >= 0 || NodeID(l.change.voter.ID) != from {
		return
	}
	change := l.change
	key := KeyOf(change.voter)
	p := l.observers[key]
	switch {
	case m.Error != NoError:
		l.finishChange(c, RequestTimedOut, fmt.Sprintf("Aborted add voter operation for since API_VERSIONS returned an error %s", m.Error))
	case m.Min > c.KRaftVersion() || m.Max < c.KRaftVersion():
		l.finishChange(c, InvalidRequest, fmt.Sprintf("Aborted add voter operation for %s since the kraft.version range (min: %d, max: %d doesn't support the finalized version %d", key, m.Min, m.Max, c.KRaftVersion()))
	case p == nil || p.caughtUpMs <= 0 || p.fetchedMs <= c.nowMs-3_600_000:
		l.finishChange(c, RequestTimedOut, fmt.Sprintf("Aborted add voter operation for %s since it is lagging behind", key))
	default:
		change.voter.MinKRaftVersion, change.voter.MaxKRaftVersion = m.Min, m.Max
		change.offset = l.appendControls(c, record.Voters{Voters: c.Voters().with(change.voter)})
		if !change.ack {
			c.reply(change.token, VoterChangeResponse{})
		}
	}
}

// unreachable aborts an addVoter that is waiting for the given replica.
func (l *leader) unreachable(c *Core, to NodeID) {
	if l.change != nil && l.change.adds {
		c.supportedVersions(to, SupportedVersionsResponse{Error: BrokerNotAvailable})
	}
}

func (c *Core) removeVoter(token Token, m RemoveVoterRequest) {
	l, e := c.leaderOnly(c.epoch)
	if e != NoError {
		c.reply(token, VoterChangeResponse{Error: e})
		return
	}
	if m.Voter.ID < 0 || m.Voter.DirectoryID.IsZero() {
		c.refuseChange(token, InvalidRequest, "Remove voter request didn't include a valid voter")
		return
	}
	voters, ok := l.changeable(c, token, "removing")
	if !ok {
		return
	}
	old, found := voters.find(m.Voter.ID)
	// A quorum without voters could never commit again.
	if !found || KeyOf(old) != m.Voter || len(voters) == 1 {
		c.refuseChange(token, VoterNotFound, "Cannot remove voter %s from the set of voters %s", m.Voter, voters)
		return
	}
	l.change = &voterChange{ack: true, token: token, offset: -1, deadlineMs: c.nowMs + c.config.RequestTimeoutMs}
	l.change.offset = l.appendControls(c, record.Voters{Voters: voters.without(m.Voter.ID)})
	l.advance(c) // the smaller majority may commit existing records
}

// votersCommitted finishes a change whose voter set is committed. A removed leader resigns even
// without a pending change: the request may have timed out or gone to a previous leader.
func (l *leader) votersCommitted(c *Core) {
	if l.change != nil && l.change.offset >= 0 && c.highWatermark > l.change.offset {
		l.finishChange(c, NoError, "")
	}
	if !c.electable() {
		l.resign(c, NoNode)
	}
}

func (l *leader) expireChange(c *Core) {
	if l.change != nil && c.nowMs >= l.change.deadlineMs {
		l.finishChange(c, RequestTimedOut, "")
	}
}

// finishChange ends the pending change and responds to it, unless it was acknowledged early.
func (l *leader) finishChange(c *Core, e ErrorCode, message string) {
	change := l.change
	l.change = nil
	if change != nil && (change.ack || change.offset < 0) {
		c.reply(change.token, VoterChangeResponse{Error: e, Message: message})
	}
}

// updateVoter records a voter's current endpoints and supported versions. reached means that the voter
// has responded at the address in the request.
func (c *Core) updateVoter(m UpdateVoterRequest, reached bool) ErrorCode {
	if m.Foreign {
		return InconsistentClusterID
	}
	l, e := c.leaderOnly(m.Epoch)
	if e != NoError {
		return e
	}
	v, key := m.Voter, KeyOf(m.Voter)
	address, listens := EndpointOf(v.Endpoints, c.config.Listener)
	if key.ID < 0 || key.DirectoryID.IsZero() || !listens || v.MinKRaftVersion < 0 || v.MaxKRaftVersion < v.MinKRaftVersion {
		return InvalidRequest
	}
	l.expireChange(c)
	offset, inLog := c.states.lastVotersOffset()
	version := c.KRaftVersion()
	votersUncommitted := version > 0 && (!inLog || offset >= c.highWatermark)
	switch {
	case l.change != nil || !l.committedInEpoch || votersUncommitted:
		return RequestTimedOut
	case v.MinKRaftVersion > version || v.MaxKRaftVersion < version:
		return InvalidRequest
	}
	known, _ := c.voterDestination(c.Voters(), key.ID)
	untested := address != known.address && !reached
	if version == 0 {
		if _, found := l.described.find(key.ID); !found {
			return VoterNotFound
		}
		if untested { // the voter asks again after the upgrade to kraft.version 1
			v.Endpoints = c.Voters().endpoints(key.ID)
		}
		l.described = l.described.with(v)
	} else {
		if !c.Voters().has(key) {
			return VoterNotFound
		}
		if untested {
			l.testAddress(c, m, address)
			return RequestTimedOut // at once, because the voter does not fetch while it waits
		}
		l.appendControls(c, record.Voters{Voters: c.Voters().with(v)})
	}
	l.heardFrom(c, key)
	return NoError
}

// Errors of UpgradeKRaftVersion, with Kafka's texts.
var (
	ErrKRaftDowngrade     = errors.New("the new version is a downgrade")
	ErrKRaftNotSupported  = errors.New("not all of the voters support it")
	ErrKRaftUpgradingSoon = errors.New("the voters have not described themselves to this leader yet")
)

// UpgradeKRaftVersion puts the voters into the log (KIP-1022, feature kraft.version). With
// validateOnly nothing changes.
func (c *Core) UpgradeKRaftVersion(version int16, validateOnly bool) error {
	l, ok := c.role.(*leader)
	switch {
	case !ok:
		return ErrNotLeader
	case version == c.KRaftVersion():
		return nil
	case version < c.KRaftVersion():
		return ErrKRaftDowngrade
	case version > MaxKRaftVersion:
		return ErrKRaftNotSupported
	}
	for _, v := range l.described {
		if v.DirectoryID.IsZero() {
			return ErrKRaftUpgradingSoon
		}
		if v.MinKRaftVersion > version || v.MaxKRaftVersion < version {
			return ErrKRaftNotSupported
		}
	}
	if validateOnly {
		return nil
	}
	l.appendControls(c, record.KRaftVersion{KRaftVersion: version}, record.Voters{Voters: l.described})
	return nil
}

func describeEndpoints(endpoints []record.VoterEndpoint) string {
	var each []string
	for _, e := range endpoints {
		each = append(each, fmt.Sprintf("ListenerName(%s)=%s/<unresolved>:%d", e.Name, e.Host, e.Port))
	}
	return "Endpoints(endpoints={" + strings.Join(each, ", ") + "})"
}
