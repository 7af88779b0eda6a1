package partition

import (
	"slices"
	"testing"

	"sluice/protocol/record"
	"sluice/replication/isr"
)

// leading returns broker 1 as it starts to lead an empty log in epoch 5, with broker 2 outside the ISR.
func leading() *State {
	s := NewState(1, 0, 0, 0)
	s.Register(Registration{Replicas: []BrokerID{1, 2}, ISR: []BrokerID{1}, Leader: 1, LeaderEpoch: 5}, 0, 0)
	return s
}

type sessionAt int64

func (s sessionAt) LastFetchMs() int64 { return int64(s) }

func TestFollowers_CaughtUpThroughTheFetchSession(t *testing.T) {
	for round, want := range map[sessionAt]int64{50: 100, 150: 150} {
		s := leading()
		if _, err := s.FollowerFetched(FollowerFetch{Broker: 2, LeaderEpoch: 5, NowMs: 100, Session: round}, 5, serves); err != nil {
			t.Fatal(err)
		}
		if got := s.Followers()[0].CaughtUpMs; got != want {
			t.Errorf("a fetch at 100 and a round at %d: caught up at %d, want %d", round, got, want)
		}
	}
}

// Under a steady load, such a follower's synced offset never reaches the leader's end at its last fetch.
func TestFollowers_CaughtUpAheadOfItsSync(t *testing.T) {
	s := leading()
	q := FollowerFetch{Broker: 2, LeaderEpoch: 5, NowMs: 100, FetchOffset: 20, Unsynced: 8, LeaderEndOffset: 20}
	if _, err := s.FollowerFetched(q, 5, serves); err != nil {
		t.Fatal(err)
	}
	if got := s.Followers()[0]; got.CaughtUpMs != 100 || got.LogEndOffset != 12 {
		t.Errorf("the follower is %+v", got)
	}
}

func TestProposeGrowth_OnlyRegisteredReplicas(t *testing.T) {
	s := leading()
	unregistered := func(BrokerID) (Member, bool) { return Member{Epoch: 9, Serves: true}, false }
	for _, epoch := range []BrokerEpoch{8, 9} {
		if _, err := s.FollowerFetched(FollowerFetch{Broker: 2, BrokerEpoch: epoch, LeaderEpoch: 5}, 5, unregistered); err != nil {
			t.Fatal(err)
		}
		if p := s.ProposeGrowth(2, unregistered, 1); p != nil {
			t.Errorf("a broker without a registration joins: %+v", p)
		}
	}
	if p := s.ProposeGrowth(3, serves, 1); p != nil {
		t.Errorf("a broker without a replica joins: %+v", p)
	}
}

func TestProposeRecovered_KeepsAPendingProposal(t *testing.T) {
	s := leading()
	first, second := s.ProposeRecovered(1), s.ProposeRecovered(1)
	if first == nil || second != nil || !s.Proposed(first) {
		t.Errorf("it proposes %+v and %+v", first, second)
	}
}

func TestOnlyReplica(t *testing.T) {
	for _, test := range []struct {
		replicas []BrokerID
		want     bool
	}{{[]BrokerID{1}, true}, {[]BrokerID{1, 2}, false}, {[]BrokerID{2}, false}} {
		s := NewState(1, 0, 0, 0)
		s.Register(Registration{Replicas: test.replicas, Leader: NoBroker}, 0, 0)
		if got := s.OnlyReplica(); got != test.want {
			t.Errorf("broker 1, with the replicas %v: %t", test.replicas, got)
		}
	}
}

// Another leader may have appended the transaction's marker since the verification.
func TestCheckAppend_VerifiedUnderThisLeader(t *testing.T) {
	for _, test := range []struct {
		verification record.Verification
		refused      bool
	}{
		{verification: record.Verification{Required: true, LeaderEpoch: 4}, refused: true},
		{verification: record.Verification{Required: true, LeaderEpoch: 5}, refused: false},
		{verification: record.Verification{Required: true, LeaderEpoch: 4, AsOf: record.NoOffset}, refused: false}, // the log refuses it
		{verification: record.Verification{LeaderEpoch: 4}, refused: false},
	} {
		err := leading().CheckAppend(AppendQuery{LeaderEpoch: 5, Verification: test.verification}, 1)
		if _, refused := err.(*NotLeader); refused != test.refused {
			t.Errorf("%+v: %v", test.verification, err)
		}
	}
}

// Broker 2 has fetched from offset 0 at time 100, when the log was empty. Now it ends at 10.
func TestJoinsTooEarly(t *testing.T) {
	s := leading()
	if _, err := s.FollowerFetched(FollowerFetch{Broker: 2, LeaderEpoch: 5, NowMs: 100}, 5, serves); err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		id      BrokerID
		minimum int
		nowMs   int64
		want    bool
	}{
		{id: 2, minimum: 2, nowMs: 101 + lagTimeMaxMs, want: true},
		{id: 2, minimum: 2, nowMs: 100 + lagTimeMaxMs, want: false},
		{id: 2, minimum: 1, nowMs: 101 + lagTimeMaxMs, want: false},
		{id: 3, minimum: 2, nowMs: 101 + lagTimeMaxMs, want: false},
	} {
		if got := s.JoinsTooEarly(test.id, 10, test.minimum, test.nowMs, lagTimeMaxMs); got != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
}

func TestCheckAppend_BelowTheMinimum(t *testing.T) {
	for _, test := range []struct {
		replicas []BrokerID
		minimum  int
		refused  []int16 // acks
	}{
		{[]BrokerID{1, 2, 3}, isr.Unset, []int16{AcksAll, 1}},
		{[]BrokerID{1, 2, 3}, 2, []int16{AcksAll}},
		{[]BrokerID{1, 2, 3}, 1, nil},
		{[]BrokerID{1, 2}, isr.Unset, nil},
	} {
		s := NewState(1, 0, 0, 0)
		s.Register(Registration{Replicas: test.replicas, ISR: []BrokerID{1}, Leader: 1}, 0, 0)
		for _, acks := range []int16{AcksAll, 0, 1} {
			if err := s.CheckAppend(AppendQuery{RequiredAcks: acks}, test.minimum); (err != nil) != slices.Contains(test.refused, acks) {
				t.Errorf("%+v, acks=%d: %v", test, acks, err)
			}
		}
	}
}
