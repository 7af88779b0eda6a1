package group

import (
	"slices"
	"strconv"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// longSessionMs outlasts the timeouts that a test waits for.
const longSessionMs = 3600_000

func TestJoin_NeedsAnIDFromVersion4(t *testing.T) {
	h := newHarness(t)
	h.wantCode(h.joined(h.join(who{version: 4})).ErrorCode, kerr.MemberIDRequired)
}

func TestJoin_NeedsAProtocolType(t *testing.T) {
	h := newHarness(t)
	req := who{}.request(h)
	req.ProtocolType = ""
	e, err := h.m.JoinGroup(h.nowMs, req, 1)
	h.wantErr(err, nil)
	h.apply(e)
	h.wantCode(h.joined(1).ErrorCode, kerr.InconsistentGroupProtocol)
}

// The runtime must not expect to undo what the join has changed in memory.
func TestJoin_CreatesAGroupWithoutARollback(t *testing.T) {
	h := newHarness(t)
	if e, err := h.m.JoinGroup(h.nowMs, who{}.request(h), 1); err != nil || !e.Live || e.Rollback != nil {
		t.Errorf("%+v, %v", e, err)
	}
}

func TestJoin_TakesOverAnEmptyConsumerGroup(t *testing.T) {
	h := newConsumerHarness(t)
	x := onA("x")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beatAt(*x, leaveEpoch, nil)
	h.logRefuses = true
	h.join(who{old: true})
	h.wantGroup("consumer Empty 0")
	h.logRefuses = false
	h.stable(who{})
	h.wantGroup("classic Stable 1")
}

func TestJoin_LeavesAnEmptyShareGroupAlone(t *testing.T) {
	h := newConsumerHarness(t)
	for _, epoch := range []int32{joinEpoch, leaveEpoch} {
		resp, _, e := h.m.ShareHeartbeat(h.nowMs, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "g", MemberID: "x", MemberEpoch: epoch, SubscribedTopicNames: []string{topicA},
		}})
		h.wantCode(resp.ErrorCode, nil)
		h.apply(e)
	}
	h.wantCode(h.joined(h.join(who{})).ErrorCode, kerr.InconsistentGroupProtocol)
	h.wantGroup("share Empty 0")
}

func TestJoin_AFullGroupAcceptsItsOwnMembers(t *testing.T) {
	h := newHarness(t)
	h.cfg.MaxSize = 1
	w := who{id: h.newID(who{})}
	h.join(w)
	retry := h.join(w)
	h.sleep(int64(h.cfg.InitialRebalanceDelayMs))
	h.wantCode(h.joined(retry).ErrorCode, nil)
	h.sync(w, 1, nil)
	h.reload()
	h.wantState("g", "Stable")
	h.wantCode(h.joined(h.join(w)).ErrorCode, nil)
}

func TestJoin_AnotherProtocolWithTheSameMetadataRebalances(t *testing.T) {
	h := newHarness(t)
	both := []string{"range", "sticky"}
	ms, _ := h.stable(who{client: "A", protocols: both}, who{client: "B", protocols: both})
	ms[1].protocols = []string{"sticky", "range"}
	h.waits(h.join(ms[1]))
	h.wantState("g", "PreparingRebalance")
}

func TestJoin_AnExpiredIDDoesNotEndTheWaitForMembers(t *testing.T) {
	h := newHarness(t)
	ms, _ := h.stable(who{client: "A", sessionMs: longSessionMs}, who{client: "B", sessionMs: longSessionMs})
	h.newID(who{})
	leader := h.join(ms[0])
	h.sleep(10_000)
	h.waits(leader)
}

func TestJoin_AnEarlierRebalanceDoesNotExtendTheInitialDelay(t *testing.T) {
	h := newHarness(t)
	ms, _ := h.stable(who{client: "A"})
	h.join(who{instance: "b"})
	h.join(who{instance: "c"})
	h.leave(ms[0], who{instance: "b"}, who{instance: "c"})
	h.wantState("g", "Empty")
	first := h.join(who{old: true})
	h.sleep(int64(h.cfg.InitialRebalanceDelayMs))
	h.wantCode(h.joined(first).ErrorCode, nil)
}

func TestJoin_AMemberThatReplacedAnAbsentLeaderKeepsLeading(t *testing.T) {
	h := newHarness(t)
	ms, _ := h.stable(who{instance: "a", sessionMs: longSessionMs}, who{client: "B"}, who{client: "C"})
	a, b, c := ms[0], ms[1], ms[2]
	b.topics = []string{topicB}
	withoutA := h.join(b)
	h.join(c)
	h.sleep(60_000)
	h.leave(c)
	h.join(a)
	withA := h.join(b)
	if first, second := h.joined(withoutA).LeaderID, h.joined(withA).LeaderID; first != b.id || second != b.id {
		t.Errorf("the leaders were %s and %s, want %s", first, second, b.id)
	}
}

func TestJoin_UnusedIDsLeaveNothingBehind(t *testing.T) {
	h := newHarness(t)
	for range 100 {
		h.leave(who{id: h.newID(who{})})
	}
	if kept := len(h.m.classic("g").pendingOrder); kept > 20 {
		t.Errorf("the group remembers %d IDs", kept)
	}
}

// Java's HashMap puts p before a in 16 buckets, and after it in 32, which it has from 13 keys on.
func TestJoin_ATieIsDecidedAsInKafka(t *testing.T) {
	others := []string{"b", "c", "d", "e", "f", "g", "h", "i", "j", "k", "l"}
	for _, c := range []struct {
		name  string
		votes []string
		want  string
	}{
		{"14 votes for 2 protocols", slices.Repeat([]string{"a", "p"}, 7), "p"},
		{"12 protocols", append([]string{"a", "p"}, others[:10]...), "p"},
		{"13 protocols", append([]string{"p", "a"}, others...), "a"},
		{"one bucket, where Kafka's choice is random", []string{"q", "a"}, "q"},
	} {
		g := newClassicGroup("g", 0)
		for i, vote := range c.votes {
			offered := who{protocols: append([]string{vote}, c.votes...)}.request(new(harness)).Protocols
			g.add(&member{id: strconv.Itoa(i), protocols: keepProtocols(offered)}, consumerProtocolType)
		}
		if got := g.selectProtocol(); got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

// A sweep for each new ID would make a flood of joins quadratic.
func TestJoin_SweepsUnusedIDsInBatches(t *testing.T) {
	h := newHarness(t)
	h.leave(who{id: h.newID(who{})})
	h.newID(who{})
	if kept := len(h.m.classic("g").pendingOrder); kept != 2 {
		t.Errorf("the group remembers %d IDs", kept)
	}
}
