package quorum

import (
	"fmt"
	"testing"

	"sluice/protocol/record"
)

func TestVoterSet_NeedsUpdate(t *testing.T) {
	for name, test := range map[string]struct {
		old, now record.Voter
		want     bool
	}{
		"the same":           {old: voterOf(1), now: voterOf(1), want: false},
		"no entry":           {old: voterOf(1), now: voterOf(0), want: false},
		"another disk":       {old: voterOf(1), now: changed(1, onOtherDisk), want: false},
		"a first directory":  {old: changed(1, withoutDirectory), now: voterOf(1), want: true},
		"the lowest version": {old: voterOf(1), now: changed(1, versions(1, 1)), want: true},
		"the highest":        {old: voterOf(1), now: changed(1, versions(0, 2)), want: true},
		"one more listener":  {old: voterOf(1), now: changed(1, func(v *record.Voter) { v.Endpoints = twoListeners(1) }), want: true},
		"a renamed listener": {old: changed(1, func(v *record.Voter) { v.Endpoints[0] = record.VoterEndpoint{Name: "OLD"} }), now: voterOf(1), want: true},
	} {
		expect(t, name, VoterSet{test.old}.needsUpdate(test.now), test.want)
	}
}

func TestReplicaKey(t *testing.T) {
	expect(t, "node 0 is a voter", setOf(1).has(keyOf(0)), false)
	expect(t, "the id orders first", compareKeys(otherDisk(1), keyOf(2)) < 0, true)
}

// At offset 5, kraft.version becomes 1 and voter 3 replaces voter 2.
func TestHistory(t *testing.T) {
	fresh := func() *history {
		return &history{voters: []VotersAt{{0, setOf(1, 2)}, {5, setOf(1, 3)}}, versions: []VersionAt{{0, 0}, {5, 1}}}
	}
	for offset, want := range map[int64]string{4: "version 0, voters []", 5: "version 1, voters [1 3]"} {
		version, set := fresh().at(offset)
		expect(t, offset, fmt.Sprintf("version %d, voters %v", version, set.IDs()), want)
	}
	h := fresh()
	h.voters = append(h.voters, VotersAt{6, setOf(4)})
	_, set := h.at(5)
	expect(t, "before a later set", set.IDs(), "[1 3]")

	expect(t, "voter 2 decides before that is committed", fresh().mayDecide(keyOf(2), 5), true)
	expect(t, "voter 2 decides afterwards", fresh().mayDecide(keyOf(2), 6), false)
	expect(t, "an empty set counts", fresh().append(Batch{Controls: []record.Control{record.Voters{}}}), false)

	h = fresh()
	h.truncate(5)
	expect(t, "the version after a truncation", h.lastVersion(), 0)
	expect(t, "the voters after a truncation", h.lastVoters().IDs(), "[1 2]")
	for start, want := range map[int64]int{5: 2, 6: 1} {
		h = fresh()
		h.forget(start)
		expect(t, start, len(h.voters), want)
		expect(t, start, len(h.versions), want)
	}
}
