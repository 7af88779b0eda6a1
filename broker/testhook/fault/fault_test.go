package fault

import (
	"math"
	"slices"
	"testing"

	"sluice/broker/testhook/target"
)

func TestAdd_RejectsInvalidFaults(t *testing.T) {
	for _, f := range []Fault{
		{}, {Error: "NONE"}, {Error: "OOPS"}, {API: "Prodce", DelayMs: 1}, {Drop: "during"}, {DelayMs: -1},
		{ThrottleMs: MaxDelayMs + 1}, {Drop: DropAfter, ThrottleMs: 1}, {DelayMs: 1, Count: -1}, {DelayMs: 1, ID: 1},
		{DelayMs: 1, Partition: new(int32(-1))}, {DelayMs: 1, Probability: new(1.5)}, {DelayMs: 1, Probability: new(math.NaN())},
	} {
		if _, err := new(Set).Add(f); err == nil {
			t.Errorf("accepted %+v", f)
		}
	}
}

func TestAdd_RejectsConditionsThatCannotMatch(t *testing.T) {
	zero := new(int32(0))
	for f, valid := range map[Fault]bool{
		{API: "Fetch", Group: "g"}:                                   false,
		{API: "Heartbeat", Topic: "t"}:                               false,
		{API: "CreateTopics", Partition: zero}:                       false,
		{API: "Metadata", Topic: "t", Partition: zero}:               true,
		{API: "ShareFetch", Group: "g", Topic: "t", Partition: zero}: true,
		{API: "FindCoordinator", Group: "g"}:                         true,
		{API: "DescribeConfigs", Topic: "t"}:                         true,
		{API: "DescribeConfigs", Group: "g"}:                         true,
	} {
		f.DelayMs = 1
		if _, err := new(Set).Add(f); (err == nil) != valid {
			t.Errorf("%+v: %v", f, err)
		}
	}
}

// hits returns which of 100 equal requests f hits.
func hits(t *testing.T, f Fault, internal bool) (positions []int) {
	var s Set
	f.Error = "not_leader_or_follower"
	if _, err := s.Add(f); err != nil {
		t.Fatal(err)
	}
	for i := range 100 {
		if s.Hit(s.Candidates(Header{Key: 8, Node: 1, ClientID: "c", Internal: internal}), []target.Target{{Group: "g", Topic: "t"}}) != nil {
			positions = append(positions, i)
		}
	}
	if got := s.List()[0].Hits; got != int64(len(positions)) || s.Armed() != (f.Count == 0) {
		t.Errorf("%+v: counted %d of %d hits, armed %t", f, got, len(positions), s.Armed())
	}
	return positions
}

func TestHit(t *testing.T) {
	for f, want := range map[Fault]int{
		{API: "offsetcommit", Topic: "t", Partition: new(int32(0)), Group: "g", ClientID: "c", Node: new(int32(1))}: 100,

		{Count: 3}: 3, {API: "Produce"}: 0, {Topic: "u"}: 0, {Group: "h"}: 0, {ClientID: "d"}: 0,
		{Partition: new(int32(1))}: 0, {Node: new(int32(0))}: 0, {Probability: new(0.0)}: 0,
	} {
		if got := len(hits(t, f, false)); got != want {
			t.Errorf("%+v: %d hits, want %d", f, got, want)
		}
	}
	if hits(t, Fault{}, true) != nil || hits(t, Fault{ClientID: "c"}, true) == nil {
		t.Error("a broker's request must be hit only by its client ID")
	}
	seeded := func(seed int64) []int { return hits(t, Fault{Probability: new(0.3), Seed: seed}, false) }
	if a := seeded(1); len(a) < 15 || len(a) > 45 || !slices.Equal(a, seeded(1)) || slices.Equal(a, seeded(2)) {
		t.Errorf("seed 1 hits %v", a)
	}
}
