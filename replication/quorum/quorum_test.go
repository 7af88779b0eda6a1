package quorum

import (
	"fmt"
	"math"
	"testing"

	"sluice/protocol/record"
)

func TestNew(t *testing.T) {
	votedFor := func(key ReplicaKey) option { return func(s *setup) { s.state.Voted = key } }
	noVoters := func(s *setup) { s.log.Voters = nil }
	for name, test := range map[string]struct {
		options []option
		want    any
	}{
		"nobody to ask":                 {[]option{noVoters}, "error"},
		"only a bootstrap server":       {[]option{noVoters, func(s *setup) { s.Bootstrap = []Address{{"n", 2}} }}, Leadership{Unattached, 4, NoNode}},
		"a snapshot beyond the log":     {[]option{snapshot(SnapshotID{EndOffset: 11, Epoch: 3})}, "error"},
		"a gap after the snapshot":      {[]option{snapshot(SnapshotID{EndOffset: 4, Epoch: 1}), func(s *setup) { s.log.StartOffset = 5 }}, "error"},
		"its own vote":                  {[]option{votedFor(keyOf(1))}, Leadership{Candidate, 4, NoNode}},
		"its own vote, as an observer":  {[]option{votedFor(keyOf(1)), voters(2, 3)}, Leadership{Unattached, 4, NoNode}},
		"its own vote, but another won": {[]option{votedFor(keyOf(1)), ledBy(2)}, Leadership{Follower, 4, 2}},
		"a vote for its lost disk":      {[]option{votedFor(otherDisk(1))}, Leadership{Unattached, 4, NoNode}},
		"the only voter's vote":         {[]option{votedFor(keyOf(1)), voters(1)}, Leadership{Leader, 4, 1}},
	} {
		var got any = "error"
		if c, err := newCore(test.options...); err == nil {
			got = c.leadership()
		}
		expect(t, name, got, test.want)
	}
}

func TestReady_Empty(t *testing.T) {
	for _, r := range []Ready{{TruncateTo: 0}, {TruncateTo: -1, State: &HardState{}}, {TruncateTo: -1, Conflict: &Conflict{}}, {TruncateTo: -1, Compare: &Comparison{}}} {
		expect(t, r, r.Empty(), false)
	}
}

func TestEpochLog(t *testing.T) {
	fresh := func(snapshots ...SnapshotID) *epochLog {
		l := newEpochLog(LogState{EndOffset: 10, Epochs: []EpochStart{{Epoch: 1, StartOffset: 0}, {Epoch: 3, StartOffset: 5}}, Snapshots: snapshots})
		return &l
	}
	l := fresh()
	l.truncate(5)
	expect(t, "the last epoch after a truncation to the start of epoch 3", l.lastEpoch(), 1)

	l = fresh(SnapshotID{EndOffset: 5, Epoch: 1}, SnapshotID{EndOffset: 8, Epoch: 3})
	expect(t, "the epoch before offset 0", l.before, 0)
	l.deleteBefore(SnapshotID{EndOffset: 5, Epoch: 1})
	l.deleteBefore(SnapshotID{EndOffset: 2, Epoch: 1})
	expect(t, "the start after deletions", l.start, 5)
	expect(t, "the epochs after deletions", l.starts, []EpochStart{{Epoch: 3, StartOffset: 5}})

	var empty epochLog
	empty.append(0, 1)
	expect(t, "a first record in epoch 0", empty.starts, []EpochStart{{Epoch: 0, StartOffset: 0}})

	for _, test := range []struct {
		log       *epochLog
		offset    int64
		epoch     record.LeaderEpoch
		snapshot  *SnapshotID
		diverging *EpochEnd
	}{
		{log: fresh(), offset: 0, epoch: 2},
		{log: fresh(), offset: 4, epoch: 2, diverging: &EpochEnd{Epoch: 1, EndOffset: 5}},
		{log: fresh(SnapshotID{}, SnapshotID{EndOffset: 5, Epoch: 1}), offset: 0, epoch: 0, snapshot: &SnapshotID{EndOffset: 5, Epoch: 1}},
		{log: l, offset: 5, epoch: 1},
		{log: l, offset: 5, epoch: 3, snapshot: &SnapshotID{EndOffset: 8, Epoch: 3}},
		{log: l, offset: 6, epoch: 0, snapshot: &SnapshotID{EndOffset: 8, Epoch: 3}},
	} {
		at := test.log.locate(test.offset, test.epoch)
		what := fmt.Sprintf("offset %d in epoch %d", test.offset, test.epoch)
		expect(t, what+": snapshot", at.snapshot, test.snapshot)
		expect(t, what+": diverging", at.diverging, test.diverging)
	}
}

func TestEpochAt(t *testing.T) {
	for end, want := range map[int64]int{5: 1, 6: 3} {
		expect(t, end, started(t).EpochAt(end).Epoch, want)
	}
}

func TestUnattached_NextTick(t *testing.T) {
	slow := func(s *setup) { s.RequestTimeoutMs = 5000 }
	for id, want := range map[NodeID]int{1: 1000, 8: 5000} {
		p := started(t, node(id), slow)
		expect(t, "before the first fetch", p.dueInMs(), 0)
		p.wait(0)
		expect(t, id, p.dueInMs(), want)
	}
}

func TestResigned(t *testing.T) {
	p := started(t, ledBy(1), unreachable(3))
	expect(t, "requests", p.wait(0), "EndQuorumEpoch>2")
	expect(t, "the next tick", p.dueInMs(), 700)
}

func TestSuccessionBackoff(t *testing.T) {
	for _, test := range []struct {
		successors []NodeID
		want       int
	}{{nil, 1000}, {[]NodeID{1, 2}, 0}, {[]NodeID{2, 1, 3}, 250}, {[]NodeID{2, 3, 1}, 500}, {[]NodeID{2, 3, 4, 5, 6}, 1000}} {
		var keys []ReplicaKey
		for _, id := range test.successors {
			keys = append(keys, keyOf(id))
		}
		expect(t, test.successors, started(t).successionBackoffMs(keys), test.want)
	}
}

func TestBootstrap(t *testing.T) {
	servers := func(s *setup) { s.Bootstrap = []Address{{"n", 1}, {"n", 2}, {"n", 3}, {"n", 4}} }
	avoiding := func(p probe, port uint16) probe {
		p.avoided = avoidance{Address{"n", port}, math.MaxInt64}
		return p
	}
	withoutEndpoints := started(t)
	withoutEndpoints.leaderID = 2
	for name, test := range map[string]struct {
		probe
		ports string
	}{
		"servers but itself and the leader": {following(t, servers), "[3 4]"},
		"servers but the avoided one":       {avoiding(started(t, servers), 4), "[2 3]"},
		"voters but itself and the leader":  {following(t), "[3]"},
		"voters but the avoided one":        {avoiding(started(t), 3), "[2]"},
		"voters with the listener":          {started(t, unreachable(3)), "[2]"},
		"a leader without endpoints":        {withoutEndpoints, "[2 3]"},
	} {
		var ports []uint16
		for _, to := range test.bootstrap() {
			ports = append(ports, to.address.Port)
		}
		expect(t, name, ports, test.ports)
	}
}

func TestUnattached_AsksOneNodeAtATime(t *testing.T) {
	p := started(t, node(8))
	expect(t, "at first", p.wait(0), "Fetch>1")
	expect(t, "before the timeout", p.wait(699), "")
	expect(t, "at the timeout", p.wait(1), "Fetch>1")
	p.fail(1)
	expect(t, "the next tick, with other nodes to ask", p.dueInMs(), 0)
}
