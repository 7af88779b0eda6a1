package group

import "testing"

const graceMs = 1000

// kill closes the connection of a member, which has the member's ID.
func (h *harness) kill(w who) {
	h.m.MemberConnected("g", w.id, w.id)
	h.m.ClientDisconnected("g", w.id, h.nowMs+graceMs)
}

func TestDisconnect_DropsOnlyAMemberThatHoldsUpAnother(t *testing.T) {
	for name, c := range map[string]struct {
		instance string
		then     func(h *harness, killed, other who)
		dropped  bool
	}{
		"no rebalance":     {then: func(*harness, who, who) {}, dropped: false},
		"a waiting member": {then: func(h *harness, _, other who) { h.join(other) }, dropped: true},
		"a later rebalance": {then: func(h *harness, _, other who) {
			h.sleep(2 * graceMs)
			h.join(other)
		}, dropped: true},
		"a static member": {instance: "static", then: func(h *harness, _, other who) { h.join(other) }, dropped: false},
		"it has returned": {then: func(h *harness, killed, other who) {
			h.m.MemberConnected("g", killed.id, "another")
			h.join(other)
		}, dropped: false},
		"the other was killed too": {then: func(h *harness, _, other who) {
			h.kill(other)
			h.join(other) // a request that was queued behind the close
			h.m.MemberConnected("g", other.id, other.id)
		}, dropped: false},
		"killed at the join barrier": {then: func(h *harness, killed, other who) {
			h.join(other)
			h.join(killed)
			h.sync(other, 2, nil)
		}, dropped: true},
		"killed while the assignment is written": {then: func(h *harness, killed, other who) {
			h.join(other)
			h.join(killed)
			h.holdCommits = true
			h.sync(killed, 2, nil)
			h.sync(other, 2, nil)
		}, dropped: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t)
			members, _ := h.stable(who{}, who{instance: c.instance})
			leader, killed := members[0], members[1]
			h.kill(killed)
			c.then(h, killed, leader)
			h.sleep(2 * graceMs)
			if g := h.m.classic("g"); (g.byID[killed.id] == nil) != c.dropped || g.byID[leader.id] == nil {
				t.Errorf("%d members are left", len(g.members))
			}
		})
	}
}

func TestDisconnect_IgnoresWhatIsGone(t *testing.T) {
	h := newHarness(t)
	h.kill(who{id: "of no group"})
	members, _ := h.stable(who{}, who{}, who{})
	h.kill(who{id: "no member"})
	h.kill(members[2])
	h.leave(members[2])
	h.join(members[0])
	h.join(members[1])
	waiting := h.sync(members[1], 2, nil)
	h.sleep(2 * graceMs)
	h.waits(waiting)
}

func TestDisconnect_LapsesWhenTheGroupIsUpgraded(t *testing.T) {
	h := newConsumerHarness(t)
	members, _ := h.stable(who{}, who{})
	h.join(members[0])
	h.join(members[1])
	h.sync(members[0], 2, nil)
	h.kill(members[1])
	replaced := h.m.classic("g")
	h.beatAt(*onA("x"), joinEpoch, nil)
	h.drain()
	h.sleep(2 * graceMs)
	if h.m.consumer("g") == nil || len(replaced.members) != 2 {
		t.Errorf("the replaced group has %d members", len(replaced.members))
	}
}

func TestDisconnect_GroupIsAbandonedWhileAllMembersAreGone(t *testing.T) {
	h := newHarness(t)
	const abandoned, notAbandoned = true, false
	expect := func(want bool) {
		t.Helper()
		if _, got := h.m.DescribeGroupForWait("g", 5); got != want {
			t.Errorf("abandoned: %v", got)
		}
	}
	expect(notAbandoned)
	members, _ := h.stable(who{}, who{})
	for _, member := range members {
		h.kill(member)
		expect(notAbandoned)
		h.sleep(2 * graceMs)
	}
	expect(abandoned)
	h.m.MemberConnected("g", members[0].id, "another")
	expect(notAbandoned)
}

func TestDescribeGroupForWait_HasSubscriptionsDuringARebalance(t *testing.T) {
	h := newHarness(t)
	expect := func(want string) {
		t.Helper()
		if d, _ := h.m.DescribeGroupForWait("g", 5); string(d.Members[0].ProtocolMetadata) != want {
			t.Errorf("in the state %s: got %q, want %q", d.State, d.Members[0].ProtocolMetadata, want)
		}
	}
	h.stable(who{protocols: []string{"sticky", "range"}}, who{})
	h.skipReplayLaw = true // The test edits the member.
	first := h.m.classic("g").members[0]
	first.protocols[0].metadata = []byte("preferred")
	first.protocols[1].metadata = []byte("selected")
	expect("selected")
	h.join(who{old: true})
	expect("preferred")
	first.protocols = nil // as from a stored record that lists none
	expect("")
}
