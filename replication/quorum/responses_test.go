package quorum

import (
	"fmt"
	"strings"
	"testing"

	"sluice/protocol/record"
)

// Each response has a batch, which the follower of node 2 in epoch 4 must not append.
func TestResponse_EpochAndError(t *testing.T) {
	same := Leadership{Follower, 4, 2}
	for _, test := range []struct {
		Known
		err  string // a part of it
		then Leadership
	}{
		{Known{Epoch: 4, LeaderID: 2, Error: BrokerNotAvailable}, "<nil>", same},
		{Known{Epoch: -1, Error: InconsistentClusterID}, "another cluster", same},
		{Known{Epoch: -1, Error: InvalidRequest}, "rejected: INVALID_REQUEST.", same},
		{Known{Epoch: -1, Error: 31}, "CLUSTER_AUTHORIZATION_FAILED: this node's principal needs ClusterAction", same},
		{Known{Epoch: -1}, "<nil>", same},
		{Known{Epoch: 0, Error: InconsistentClusterID}, "<nil>", same},
		{Known{Epoch: 3, LeaderID: 2}, "<nil>", same},
		{Known{Epoch: 4, LeaderID: 2, Error: UnknownLeaderEpoch}, "<nil>", same},
		{Known{Epoch: 4, LeaderID: 2, Error: FencedLeaderEpoch}, "<nil>", same},
		{Known{Epoch: 4, LeaderID: 2, Error: InvalidVoterKey}, "<nil>", same},
		{Known{Epoch: 4, LeaderID: 2, Error: InvalidRequest}, "epoch 4 rejected", same},
		{Known{Epoch: 4, LeaderID: NoNode, Endpoints: twoListeners(3), Error: NotLeaderOrFollower}, "<nil>", same},
		{Known{Epoch: 4, LeaderID: 3, Error: NotLeaderOrFollower}, "contradicts", same},
		{Known{Epoch: 5, LeaderID: 3}, "<nil>", Leadership{Follower, 5, 3}},
		{Known{Epoch: 5, LeaderID: NoNode}, "<nil>", Leadership{Unattached, 5, NoNode}},
	} {
		p := following(t)
		err := p.respond(2, FetchResponse{Known: test.Known, Batches: []Batch{{BaseOffset: 10, Count: 1, Epoch: 3}}})
		if !strings.Contains(fmt.Sprint(err, "."), test.err) || p.leadership() != test.then || p.EndOffset() != 10 {
			t.Errorf("%+v: %v, then %v with a log to %d", test.Known, err, p.leadership(), p.EndOffset())
		}
	}
}

func TestResponse_BacksOffOnlyIfNothingHasChanged(t *testing.T) {
	p := following(t)
	expect(t, "a later epoch", p.respond(2, FetchResponse{Epoch: 5, LeaderID: NoNode, Error: FencedLeaderEpoch}), nil)
	expect(t, "the next request", p.wait(0), "Fetch>2")

	p = following(t)
	expect(t, "more endpoints", p.respond(2, FetchResponse{Known: Known{4, 2, twoListeners(2), NotLeaderOrFollower}}), nil)
	expect(t, "the endpoints", len(p.LeaderEndpoints()), 2)
	expect(t, "a fetch in flight", p.inFlight(2), true)
}

func TestResponse_ToAnEarlierRequest(t *testing.T) {
	p := following(t)
	expect(t, "a response", p.Response(2, 99, FetchResponse{Epoch: 5, LeaderID: 3}), nil)
	p.Failed(2, 99)
	expect(t, "the epoch", p.Epoch(), 4)
	expect(t, "the fetch in flight", p.inFlight(2), true)
}

func TestResponse_ForAnotherRole(t *testing.T) {
	for _, p := range []probe{started(t), following(t)} {
		k, before := p.known(NoError), p.leadership()
		for _, m := range []Message{
			UpdateVoterResponse{k}, EndQuorumEpochResponse{k}, FetchResponse{Known: k}, SupportedVersionsResponse{},
			FetchSnapshotResponse{Known: k}, FetchSnapshotResponse{Known: p.known(SnapshotNotFound)},
		} {
			expect(t, m, p.response(2, m), nil)
		}
		p.SnapshotFailed()
		p.SnapshotInstalled(SnapshotID{EndOffset: 20, Epoch: 4}, p.states.voters, p.states.versions)
		expect(t, "leadership", p.leadership(), before)
	}
}

func TestResponse_ToAVoterChange(t *testing.T) {
	for code, want := range map[ErrorCode]string{NoError: "ok", RequestTimedOut: "ok", DuplicateVoter: "ok", VoterNotFound: "ok", InvalidRequest: "error"} {
		p := following(t)
		expect(t, code, p.outcome(p.respond(2, VoterChangeResponse{Error: code})), want)
	}
}

func TestFetchResponse_InvalidBatches(t *testing.T) {
	controls := func(c record.Control) Batch {
		return Batch{BaseOffset: 10, Count: 1, Epoch: 4, Controls: []record.Control{c}}
	}
	for _, b := range []Batch{
		{BaseOffset: 10, Count: 0, Epoch: 4}, {BaseOffset: 11, Count: 1, Epoch: 4}, {BaseOffset: 10, Count: 1, Epoch: 2}, {BaseOffset: 10, Count: 1, Epoch: 5},
		controls(record.KRaftVersion{KRaftVersion: -1}), controls(record.KRaftVersion{KRaftVersion: MaxKRaftVersion + 1}),
		controls(record.Voters{}), controls(record.Voters{Voters: []record.Voter{{ID: 1}, {ID: 1}}}),
	} {
		p := following(t)
		expect(t, b, p.outcome(p.fetched(b)), "error")
		expect(t, b, len(p.Ready().Append), 0)
	}
	expect(t, "kraft.version 0", following(t).fetched(controls(record.KRaftVersion{})), nil)
}

func TestFetchResponse_Diverging(t *testing.T) {
	// The follower lacks epoch 2, so it drops epoch 3 and asks again.
	diverging := FetchResponse{Epoch: 4, LeaderID: 2, Diverging: &EpochEnd{Epoch: 2, EndOffset: 3}}
	p := following(t, committed(3))
	expect(t, "above the committed records", p.respond(2, diverging), nil)
	expect(t, "the truncation", p.Ready().TruncateTo, 5)
	expect(t, "the durable end", p.persistedEnd, 5)

	comparing := func(s *setup) { s.CompareCommitted = true }
	for _, p := range []probe{following(t, committed(4)), following(t, committed(8), comparing)} {
		err := p.respond(2, diverging)
		if p.outcome(err) != "conflict" || !strings.Contains(err.Error(), "at offset 3,") || p.EndOffset() != 10 {
			t.Errorf("below the committed records: %v, with a log to %d", err, p.EndOffset())
		}
	}
}

func TestComparison(t *testing.T) {
	comparing := func(s *setup) { s.CompareCommitted = true }
	fromFive := func(s *setup) {
		s.log.StartOffset, s.log.Epochs, s.log.Snapshots = 5, s.log.Epochs[1:], []SnapshotID{{EndOffset: 5, Epoch: 1}}
	}
	for end, want := range map[int64]int{5: 10, 6: 5} {
		expect(t, end, following(t, comparing, fromFive, committed(end)).fetchRequest().Offset, want)
	}
	for _, batches := range [][]Batch{nil, {{BaseOffset: 5, Count: 5, Epoch: 3}}} {
		p := following(t, comparing, committed(8))
		expect(t, "the response", p.fetched(batches...), nil)
		r := p.Ready()
		expect(t, batches, r.Compare != nil, batches != nil)
		expect(t, batches, len(r.Append), 0)
		expect(t, batches, p.fetchRequest().Offset, 10)
	}
}

// Only two leaders of one epoch prove another history, and only a replica with committed records stops.
func TestResponse_ThatContradicts(t *testing.T) {
	asking := started(t, committed(5))
	asking.wait(0)
	for name, test := range map[string]struct {
		probe
		Known
		want string
	}{
		"a second leader":           {following(t, committed(5)), Known{Epoch: 4, LeaderID: 3}, "conflict"},
		"nothing committed":         {following(t), Known{Epoch: 4, LeaderID: 3}, "error"},
		"this replica leads":        {elected(t, committed(5)), Known{Epoch: 5, LeaderID: 3}, "error"},
		"itself, in a later epoch":  {following(t, committed(5)), Known{Epoch: 5, LeaderID: 1}, "error"},
		"itself, with no other one": {asking, Known{Epoch: 4, LeaderID: 1}, "error"},
	} {
		test.Error = NotLeaderOrFollower
		expect(t, name, test.outcome(test.respond(2, FetchResponse{Known: test.Known})), test.want)
	}
}
