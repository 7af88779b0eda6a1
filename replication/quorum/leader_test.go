package quorum

import (
	"testing"

	"sluice/protocol/record"
)

func (p probe) description() Description {
	d, _ := p.Describe()
	return d
}

func TestFetch_Invalid(t *testing.T) {
	for _, m := range []FetchRequest{
		{Replica: keyOf(1)}, {MaxWaitMs: -1}, {Offset: -1}, {LastFetchedEpoch: -1}, {LastFetchedEpoch: 6},
	} {
		m.Epoch = 5
		expect(t, m, refusal(elected(t).ask(m)), InvalidRequest)
	}
	expect(t, "a later epoch", refusal(elected(t).ask(FetchRequest{Epoch: 6})), UnknownLeaderEpoch)
}

func TestFetch_Waits(t *testing.T) {
	p := established(t)
	idle := FetchRequest{Replica: keyOf(8), Epoch: 5, Offset: 13, LastFetchedEpoch: 5, HighWatermark: 13}
	expect(t, "no wait gets a response", p.ask(idle) != nil, true)
	behind := idle
	behind.Offset, behind.MaxWaitMs = 12, 100
	expect(t, "records end the wait", p.ask(behind) != nil, true)
	expect(t, "the next tick", p.dueInMs(), 1000)

	idle.MaxWaitMs = 100
	for range maxWaitingFetches {
		if r := p.ask(idle); r != nil {
			t.Fatalf("a fetch does not wait: %+v", r)
		}
	}
	expect(t, "one fetch too many gets a response", p.ask(idle) != nil, true)
	expect(t, "the next tick with waiting fetches", p.dueInMs(), 100)
}

func TestFetch_CaughtUp(t *testing.T) {
	p := elected(t)
	for _, step := range []struct{ offset, caughtUpMs int64 }{
		{offset: 12, caughtUpMs: -1},
		{offset: 12, caughtUpMs: -1}, // behind, and not where the log ended at the last fetch
		{offset: 14, caughtUpMs: 1001},
		{offset: 16, caughtUpMs: 1003}, // at the end
	} {
		p.fetchBy(keyOf(8), step.offset)
		expect(t, step, p.description().Observers[0].LastCaughtUpMs, step.caughtUpMs)
		p.wait(1)
		p.propose(1)
	}
}

func TestLeader_Observers(t *testing.T) {
	p := elected(t)
	p.fetchBy(NoReplica, 13)
	p.fetchBy(otherDisk(2), 13)
	expect(t, "committed by a voter's other disk", p.CommittedInEpoch(), false)
	expect(t, "observers", len(p.description().Observers), 1)

	p = elected(t, voters(1))
	p.fetchBy(keyOf(0), 13)
	expect(t, "followed by node 0", p.Followed(), true)
	p.wait(observerSessionMs)
	expect(t, "followed after its session", p.Followed(), false)
	for id := range NodeID(maxObservers + 1) {
		p.fetchBy(keyOf(10+id), 13)
	}
	expect(t, "the most observers", len(p.description().Observers), maxObservers)
}

func TestLeader_ResignsWithoutAMajority(t *testing.T) {
	removed := func() probe {
		p := established(t)
		p.ask(RemoveVoterRequest{keyOf(1)})
		return p
	}
	for name, test := range map[string]struct {
		probe
		fetchers []ReplicaKey
		want     Role
	}{
		"one of two others":           {elected(t), []ReplicaKey{keyOf(2)}, Leader},
		"a voter's other disk":        {elected(t), []ReplicaKey{otherDisk(2)}, Resigned},
		"one of four others":          {elected(t, voters(1, 2, 3, 4, 5)), []ReplicaKey{keyOf(2)}, Resigned},
		"one of two, without its own": {removed(), []ReplicaKey{keyOf(2)}, Resigned},
	} {
		test.wait(1)
		for _, key := range test.fetchers {
			test.fetchBy(key, 13)
		}
		test.propose(1)
		test.wait(2999)
		expect(t, name, test.Role(), test.want)
	}
}

func TestLeader_AnnouncesItselfToSilentVoters(t *testing.T) {
	p := established(t, voters(1, 2, 3, 4), unreachable(4))
	expect(t, "after the requests have timed out", p.wait(999), "")
	expect(t, "half a fetch timeout after the last fetch", p.wait(1), "BeginQuorumEpoch>2 BeginQuorumEpoch>3")
}

func TestLeader_CommitsEarlierEpochsOnlyWithARecordOfItsOwn(t *testing.T) {
	p := elected(t)
	p.fetchBy(keyOf(2), 10)
	expect(t, "a majority has the earlier epochs", p.HighWatermark(), -1)
	p.fetchBy(keyOf(2), 11)
	expect(t, "a majority has the leader change", p.HighWatermark(), 11)
}

func TestLeader_ProgressAcrossVoterChanges(t *testing.T) {
	p := established(t)
	p.fetchBy(keyOf(3), 12)
	p.fetchBy(keyOf(4), 11)
	next := setOf(1, 2, 3, 4)
	next[0].DirectoryID, next[2].DirectoryID = otherDisk(1).DirectoryID, otherDisk(3).DirectoryID
	p.role.(*leader).appendControls(p.Core, record.Voters{Voters: next})
	var ends []int64
	for _, v := range p.description().Voters {
		ends = append(ends, v.LogEndOffset)
	}
	expect(t, "new disks on 1 and 3, and observer 4 as a voter", ends, "[-1 13 -1 11]")
}

func TestDescribe_RemovedLeaderIsAnObserver(t *testing.T) {
	p := established(t, node(0), voters(0, 2, 3))
	p.ask(RemoveVoterRequest{keyOf(0)})
	d := p.description()
	expect(t, "voters", len(d.Voters), 2)
	expect(t, "observers", len(d.Observers), 1)
}

func TestLeader_OnlyItselfAndItsEpoch(t *testing.T) {
	p := following(t)
	_, describes := p.Describe()
	expect(t, "a follower describes the quorum", describes, false)
	expect(t, "a follower is followed", p.Followed(), false)
	expect(t, "a follower has committed in its epoch", p.CommittedInEpoch(), false)
	if _, err := elected(t).Propose(4, 1, nil); err == nil {
		t.Error("a proposal for an earlier epoch is appended")
	}
}
