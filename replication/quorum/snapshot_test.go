package quorum

import "testing"

func (p probe) named(id SnapshotID) error {
	return p.respond(2, FetchResponse{Known: p.known(NoError), Snapshot: &id})
}

func TestSnapshot_ThatTheLeaderNames(t *testing.T) {
	for _, test := range []struct {
		id SnapshotID
		option
		want string
	}{
		{SnapshotID{EndOffset: 0, Epoch: 0}, committed(0), "error"},
		{SnapshotID{EndOffset: 20, Epoch: -1}, committed(0), "error"},
		{SnapshotID{EndOffset: 20, Epoch: 5}, committed(0), "error"},
		{SnapshotID{EndOffset: 20, Epoch: 0}, committed(0), "ok"},
		{SnapshotID{EndOffset: 7, Epoch: 4}, committed(8), "conflict"},
		{SnapshotID{EndOffset: 20, Epoch: 1}, committed(8), "conflict"},
		{SnapshotID{EndOffset: 8, Epoch: 4}, committed(8), "ok"},
		{SnapshotID{EndOffset: 10, Epoch: 3}, committed(0), "error"},
		{SnapshotID{EndOffset: 5, Epoch: 1}, snapshot(SnapshotID{EndOffset: 5, Epoch: 1}), "error"},
	} {
		p := following(t, test.option)
		expect(t, test.id, p.outcome(p.named(test.id)), test.want)
	}
}

// downloading returns a follower whose first request for a snapshot is in flight, and the whole response.
func downloading(t *testing.T) (probe, FetchSnapshotResponse) {
	p, id := following(t), SnapshotID{EndOffset: 20, Epoch: 4}
	expect(t, "the fetch", p.named(id), nil)
	expect(t, "the next request", p.sent(), "FetchSnapshot>2")
	return p, FetchSnapshotResponse{Known: p.known(NoError), Snapshot: id, Size: 2, Bytes: []byte("ab")}
}

func TestSnapshot_InvalidPieces(t *testing.T) {
	for i, change := range []func(*FetchSnapshotResponse){
		func(m *FetchSnapshotResponse) { m.Snapshot.EndOffset++ },
		func(m *FetchSnapshotResponse) { m.Position++ },
		func(m *FetchSnapshotResponse) { m.Size-- },
		func(m *FetchSnapshotResponse) { m.Bytes = nil },
	} {
		p, piece := downloading(t)
		change(&piece)
		expect(t, i, p.outcome(p.respond(2, piece)), "error")
		expect(t, i, p.Ready().Snapshot, nil)
	}
}

func TestSnapshot_GoneOrUnusable(t *testing.T) {
	p, piece := downloading(t)
	piece.Error = SnapshotNotFound
	expect(t, "a deleted snapshot", p.respond(2, piece), nil)
	expect(t, "the download after it", p.role.(*follower).snapshot, nil)

	p, piece = downloading(t)
	expect(t, "the last piece", p.respond(2, piece), nil)
	expect(t, "the next tick during the installation", p.dueInMs(), 2000)
	p.SnapshotFailed()
	expect(t, "the next tick after its failure", p.dueInMs(), 1000)
	expect(t, "before then", p.wait(999), "")
	expect(t, "then", p.wait(1), "Fetch>2")
	expect(t, "the next tick with that in flight", p.dueInMs(), 700)
}

func TestSnapshot_Serving(t *testing.T) {
	held := SnapshotID{EndOffset: 5, Epoch: 1}
	for _, test := range []struct {
		FetchSnapshotRequest
		want ErrorCode
	}{
		{FetchSnapshotRequest{Epoch: 5, Snapshot: held}, NoError},
		{FetchSnapshotRequest{Epoch: 5}, SnapshotNotFound}, // the bootstrap snapshot
		{FetchSnapshotRequest{Epoch: 5, Snapshot: SnapshotID{EndOffset: 6, Epoch: 3}, Position: -1}, SnapshotNotFound},
		{FetchSnapshotRequest{Epoch: 5, Snapshot: held, Position: -1}, PositionOutOfRange},
		{FetchSnapshotRequest{Epoch: 4}, FencedLeaderEpoch},
	} {
		p := elected(t, snapshot(SnapshotID{}), snapshot(held))
		p.wait(1)
		test.Replica = keyOf(2)
		expect(t, test, refusal(p.ask(test.FetchSnapshotRequest)), test.want)
		p.wait(2999)
		expect(t, "the request counts as contact", p.Role() == Leader, test.want == NoError)
	}
}
