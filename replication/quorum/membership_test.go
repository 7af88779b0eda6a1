package quorum

import (
	"errors"
	"fmt"
	"testing"

	"sluice/protocol/record"
)

func changed(id NodeID, change func(*record.Voter)) record.Voter {
	v := voterOf(id)
	change(&v)
	return v
}

func withoutDirectory(v *record.Voter) { v.DirectoryID = [16]byte{} }
func withoutListener(v *record.Voter)  { v.Endpoints = nil }
func onOtherDisk(v *record.Voter)      { v.DirectoryID[1]++ }

func versions(lowest, highest int16) func(*record.Voter) {
	return func(v *record.Voter) { v.MinKRaftVersion, v.MaxKRaftVersion = lowest, highest }
}

func add(v record.Voter) Message    { return AddVoterRequest{Voter: v} }
func update(v record.Voter) Message { return UpdateVoterRequest{Epoch: 5, Voter: v} }

// The leader has committed nothing, so a well-formed request times out.
func TestVoterChange_Malformed(t *testing.T) {
	for _, m := range []Message{
		add(voterOf(-1)), add(changed(4, withoutDirectory)), add(changed(4, withoutListener)),
		RemoveVoterRequest{keyOf(-1)}, RemoveVoterRequest{ReplicaKey{ID: 2}},
		update(voterOf(-1)), update(changed(2, withoutDirectory)), update(changed(2, withoutListener)),
		update(changed(2, versions(-1, 1))), update(changed(2, versions(1, 0))),
	} {
		expect(t, m, refusal(elected(t).ask(m)), InvalidRequest)
	}
	for _, m := range []Message{add(voterOf(0)), RemoveVoterRequest{keyOf(0)}, update(changed(0, versions(1, 1)))} {
		expect(t, m, refusal(elected(t).ask(m)), RequestTimedOut)
	}
	expect(t, "endpoints", describeEndpoints(twoListeners(2)),
		"Endpoints(endpoints={ListenerName(CONTROLLER)=n/<unresolved>:2, ListenerName(OTHER)=o/<unresolved>:1})")
}

// Two uncommitted changes could have majorities that do not overlap.
func TestVoterChange_OneAtATime(t *testing.T) {
	for name, leader := range map[string]func() probe{
		"an earlier leader's change may be pending": func() probe {
			return elected(t, snapshot(SnapshotID{EndOffset: 5, Epoch: 1}), func(s *setup) { s.log.Voters[0].Offset = 4 })
		},
		"the voters are not in the log": func() probe {
			return established(t, static, func(s *setup) { s.log.Versions = []VersionAt{{-1, 1}} }, func(s *setup) { s.Voters = setOf(1, 2, 3) })
		},
		"an update is not committed": func() probe {
			p := established(t)
			p.ask(update(voterOf(3)))
			return p
		},
		"an addition has begun": func() probe { return adding(t, true) },
	} {
		for _, m := range []Message{add(voterOf(5)), RemoveVoterRequest{keyOf(3)}, update(voterOf(3))} {
			p := leader()
			end := p.EndOffset()
			what := fmt.Sprintf("%s, %T", name, m)
			expect(t, what, refusal(p.ask(m)), RequestTimedOut)
			expect(t, what+": the log's end", p.EndOffset(), end)
			expect(t, what+": a request to node 5", p.inFlight(5), false)
		}
	}
}

func TestVoterChange_Refused(t *testing.T) {
	for _, test := range []struct {
		probe
		request Message
		want    ErrorCode
	}{
		{following(t), RemoveVoterRequest{keyOf(3)}, NotLeaderOrFollower},
		{established(t), RemoveVoterRequest{otherDisk(3)}, VoterNotFound},
		{established(t), UpdateVoterRequest{Foreign: true, Epoch: 5, Voter: voterOf(3)}, InconsistentClusterID},
		{established(t), UpdateVoterRequest{Epoch: 4, Voter: voterOf(3)}, FencedLeaderEpoch},
		{established(t), update(changed(3, versions(2, 2))), InvalidRequest},
		{established(t), update(changed(3, versions(0, 0))), InvalidRequest},
		{established(t), update(changed(3, onOtherDisk)), VoterNotFound},
		{established(t, static), update(voterOf(4)), VoterNotFound},
	} {
		expect(t, test.request, refusal(test.ask(test.request)), test.want)
	}
}

const ackWhenAppended = false

// adding returns a leader that has asked observer 4, which is caught up, for its versions.
func adding(t *testing.T, ackWhenCommitted bool, options ...option) probe {
	p := established(t, options...)
	p.fetchBy(keyOf(4), 13)
	expect(t, "the response to AddVoter", p.ask(AddVoterRequest{Voter: voterOf(4), AckWhenCommitted: ackWhenCommitted}), nil)
	return p
}

var supported = SupportedVersionsResponse{Min: 1, Max: 1}

func TestAddVoter_ChecksTheReplica(t *testing.T) {
	observer := func(p probe) *progress { return p.role.(*leader).observers[keyOf(4)] }
	for name, test := range map[string]struct {
		event func(probe)
		want  ErrorCode
	}{
		"compatible":      {func(p probe) { p.supportedVersions(4, supported) }, NoError},
		"too new":         {func(p probe) { p.supportedVersions(4, SupportedVersionsResponse{Min: 2, Max: 2}) }, InvalidRequest},
		"too old":         {func(p probe) { p.supportedVersions(4, SupportedVersionsResponse{}) }, InvalidRequest},
		"no response":     {func(p probe) { p.fail(4) }, RequestTimedOut},
		"a late response": {func(p probe) { p.Tick(p.nowMs + 700); p.supportedVersions(4, supported) }, RequestTimedOut},
		"never caught up": {func(p probe) { observer(p).caughtUpMs = 0; p.supportedVersions(4, supported) }, RequestTimedOut},
		"silent for an hour": {
			func(p probe) { observer(p).fetchedMs = p.nowMs - 3_600_000; p.supportedVersions(4, supported) }, RequestTimedOut,
		},
	} {
		p := adding(t, ackWhenAppended)
		test.event(p)
		expect(t, name, p.replies(), []ErrorCode{test.want})
		expect(t, name+": added", p.Voters().has(keyOf(4)), test.want == NoError)
	}
	p := adding(t, ackWhenAppended)
	expect(t, "the next tick", p.dueInMs(), 700)
	p.fail(4)
	expect(t, "again, during the backoff", refusal(p.ask(add(voterOf(4)))), RequestTimedOut)
}

func TestAddVoter_RespondsOnce(t *testing.T) {
	type replies struct{ beforeVersions, atAppend, beforeCommit, atCommit []ErrorCode }
	success := []ErrorCode{NoError}
	for ackWhenCommitted, want := range map[bool]replies{false: {atAppend: success}, true: {atCommit: success}} {
		p := adding(t, ackWhenCommitted)
		commit := func(end int64) []ErrorCode {
			p.Persisted(p.EndOffset())
			p.fetchBy(keyOf(4), end)
			p.fetchBy(keyOf(2), end)
			return p.replies()
		}
		p.supportedVersions(3, supported) // from another node
		p.propose(1)
		beforeVersions := commit(14)
		p.propose(1)
		p.supportedVersions(4, supported) // appends the voters at offset 15
		p.supportedVersions(4, supported)
		expect(t, "the log's end", p.EndOffset(), 16)
		expect(t, ackWhenCommitted, replies{beforeVersions: beforeVersions, atAppend: p.replies(), beforeCommit: commit(15), atCommit: commit(16)}, want)
	}
}

const validateOnly, applyUpgrade = true, false

func TestUpgradeKRaftVersion(t *testing.T) {
	described := func(change func(*record.Voter)) probe {
		return established(t, static, func(s *setup) { s.Voters = setOf(1, 2).with(changed(3, change)) })
	}
	for name, test := range map[string]struct {
		probe
		version int16
		want    error
	}{
		"a follower":       {following(t), 1, ErrNotLeader},
		"the same version": {established(t), 1, nil},
		"a downgrade":      {established(t), 0, ErrKRaftDowngrade},
		"an unknown one":   {established(t, static, node(3)), 2, ErrKRaftNotSupported},
		"a voter too new":  {described(versions(2, 2)), 1, ErrKRaftNotSupported},
		"a voter too old":  {described(versions(0, 0)), 1, ErrKRaftNotSupported},
	} {
		end := test.EndOffset()
		if err := test.UpgradeKRaftVersion(test.version, applyUpgrade); !errors.Is(err, test.want) || test.EndOffset() != end {
			t.Errorf("%s: %v, with %d new records", name, err, test.EndOffset()-end)
		}
	}
	p := described(versions(1, 1))
	expect(t, "only validated", p.UpgradeKRaftVersion(1, validateOnly), nil)
	expect(t, "the version after that", p.KRaftVersion(), 0)
}
