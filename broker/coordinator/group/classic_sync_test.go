package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// awaitingAssignment returns the two members of group g in generation 2, before either sends SyncGroup.
func (h *harness) awaitingAssignment(leader, follower who) (who, who) {
	h.t.Helper()
	ms, _ := h.stable(leader, follower)
	h.join(ms[0])
	h.join(ms[1])
	h.wantState("g", "CompletingRebalance")
	return ms[0], ms[1]
}

// wantSync sends a SyncGroup that names its protocol, and checks the error.
func (h *harness) wantSync(w who, generation int32, protocolType, protocol string, want *kerr.Error) {
	h.t.Helper()
	h.token++
	req := &kmsg.SyncGroupRequest{Group: "g", MemberID: w.id, Generation: generation, ProtocolType: &protocolType, Protocol: &protocol}
	e, err := h.m.SyncGroup(h.nowMs, req, h.token)
	h.wantErr(err, nil)
	h.apply(e)
	h.wantCode(h.synced(h.token).ErrorCode, want)
}

func TestSync_ChecksTheProtocolIfTheGroupHasOne(t *testing.T) {
	h := newHarness(t)
	w := who{id: h.newID(who{})}
	h.join(w)
	h.wantSync(w, 0, "consumer", "sticky", kerr.RebalanceInProgress)
	h.sleep(int64(h.cfg.InitialRebalanceDelayMs))
	h.wantSync(w, 1, "consumer", "sticky", kerr.InconsistentGroupProtocol)
	h.wantSync(w, 1, "connect", "range", kerr.InconsistentGroupProtocol)
	h.wantSync(w, 1, "consumer", "range", nil)
}

func TestSync_AWaitingMemberNeedsNoHeartbeat(t *testing.T) {
	h := newHarness(t)
	leader, follower := h.awaitingAssignment(who{sessionMs: longSessionMs}, who{})
	waiting := h.sync(follower, 2, nil)
	h.sleep(20_000)
	h.sync(leader, 2, nil)
	// The leader has left the follower out, and the field is not nullable.
	if r := h.synced(waiting); r.ErrorCode != 0 || r.MemberAssignment == nil {
		t.Errorf("%+v", r)
	}
}

func TestSync_DoesNotRenewTheSessionOfASilentMember(t *testing.T) {
	h := newHarness(t)
	leader, silent := h.awaitingAssignment(who{}, who{})
	h.sleep(9000)
	h.sync(leader, 2, nil)
	h.sleep(1000)
	h.wantErr(h.heartbeat(silent, 2), kerr.UnknownMemberID)
}

func TestSync_ALeaderThatAssignsNothingIsDropped(t *testing.T) {
	h := newHarness(t)
	leader, follower := h.awaitingAssignment(who{sessionMs: longSessionMs}, who{})
	waiting := h.sync(follower, 2, nil)
	h.sleep(60_000)
	h.wantCode(h.synced(waiting).ErrorCode, kerr.RebalanceInProgress)
	h.wantErr(h.heartbeat(leader, 2), kerr.UnknownMemberID)
}

func TestSync_ALateCommitDoesNotCompleteTheNextGeneration(t *testing.T) {
	h := newHarness(t)
	leader, follower := h.awaitingAssignment(who{}, who{})
	h.holdCommits = true
	h.sync(leader, 2, nil)
	h.leave(follower)
	h.join(leader)
	h.commit(nil)
	h.wantState("g", "CompletingRebalance")
}

func TestSync_AFailedCommitDoesNotRebalanceAnUpgradedGroup(t *testing.T) {
	h := newConsumerHarness(t)
	joining := h.join(who{old: true})
	h.sleep(int64(h.cfg.InitialRebalanceDelayMs))
	h.holdCommits = true
	h.sync(who{id: h.joined(joining).MemberID}, 1, nil)
	h.beatAt(*onA("x"), joinEpoch, nil)
	h.drain()
	h.commit(kerr.RequestTimedOut)
	h.wantCauses()
}

func TestDescribe_ShowsTheLastAssignmentWhileMembersRejoin(t *testing.T) {
	h := newHarness(t)
	h.stable(who{client: "A"})
	h.join(who{old: true})
	h.wantState("g", "PreparingRebalance")
	if got := string(h.m.DescribeGroup("g", 5).Members[0].MemberAssignment); got != "for A" {
		t.Errorf("the assignment is %q", got)
	}
}
