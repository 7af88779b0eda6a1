package quorum

import (
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// A removed replica whose id now belongs to another directory still stands for election until it
// knows that change is committed. It must not count its own vote: the other directory holds that
// id's vote, and may cast it for another candidate in the same epoch.
func TestElection_SuccessorOnAnotherDisk(t *testing.T) {
	voter := func(id int32, disk byte) record.Voter {
		return record.Voter{ID: id, DirectoryID: uuid.UUID{disk}, Endpoints: []record.VoterEndpoint{{Name: "CONTROLLER", Host: "n", Port: uint16(id)}}, MaxKRaftVersion: 1}
	}
	former := voter(1, 1)
	c, err := New(Config{
		ID: 1, DirectoryID: former.DirectoryID, Listener: "CONTROLLER", Endpoints: former.Endpoints, Bootstrap: []Address{{"n", 2}},
		ElectionTimeoutMs: 1000, FetchTimeoutMs: 2000, RequestTimeoutMs: 700, RetryBackoffMs: 20, Random: func(int64) int64 { return 0 },
	}, HardState{Epoch: 5, LeaderID: NoNode, Voted: NoReplica}, LogState{
		EndOffset: 30, Epochs: []EpochStart{{Epoch: 5}}, Versions: []VersionAt{{KRaftVersion: 1}},
		Voters: []VotersAt{
			{Offset: 0, Voters: VoterSet{former, voter(2, 2), voter(3, 3)}},
			{Offset: 10, Voters: VoterSet{voter(2, 2), voter(3, 3)}},
			{Offset: 20, Voters: VoterSet{voter(1, 9), voter(2, 2), voter(3, 3)}},
		},
	}, 0)
	if err != nil {
		t.Fatal(err)
	}
	votes := func(granting ...NodeID) {
		c.Tick(c.nowMs + 1000)
		for r := c.Ready(); !r.Empty(); r = c.Ready() {
			for _, e := range r.Messages {
				if m, vote := e.Message.(VoteRequest); vote && slices.Contains(granting, e.To) {
					if err := c.Response(e.To, e.ID, VoteResponse{Epoch: m.Epoch, LeaderID: NoNode, Granted: true}); err != nil {
						t.Fatal(err)
					}
				}
			}
		}
	}
	votes(2)
	if c.Role() == Leader {
		t.Fatalf("leader of epoch %d by the vote of one of three", c.Epoch())
	}
	votes(2, 3) // the previous attempt has timed out
	votes(2, 3)
	if c.Role() != Leader {
		t.Fatalf("%s of epoch %d with the votes of two of three", c.Role(), c.Epoch())
	}
}
