package group

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func staticOnA(id, instanceID string) *consumer {
	c := onA(id)
	c.instance = &instanceID
	return c
}

func TestRoster_AStaticMemberReturnsToAFullGroup(t *testing.T) {
	h := newConsumerHarness(t)
	h.group.MaxSize = 1
	x := staticOnA("x", "i")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beatAt(*x, staticLeaveEpoch, nil)
	h.beatAt(*staticOnA("y", "other"), joinEpoch, kerr.GroupMaxSizeReached)
	h.beat(staticOnA("y", "i"), "2: a0 a1 a2 a3")
}

func TestRoster_AMemberCannotTakeOverASecondOne(t *testing.T) {
	h := newConsumerHarness(t)
	x := staticOnA("x", "i")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beat(onA("y"), "3:")
	h.beatAt(*x, staticLeaveEpoch, nil)
	h.beatAt(*staticOnA("y", "i"), joinEpoch, kerr.InvalidRequest)
}

// A classic static member does not leave when its process stops.
func TestRoster_AClassicStaticMemberIsReplacedWithoutLeaving(t *testing.T) {
	h := newConsumerHarness(t)
	h.beat(onA("x"), "2: a0 a1 a2 a3")
	h.wantCode(h.joined(h.join(who{instance: "i"})).ErrorCode, nil)
	h.beatAt(*staticOnA("y", "i"), joinEpoch, nil)
	h.wantGroup("consumer Reconciling 2")
}

func TestRoster_SaysHowAFencedEpochDiffers(t *testing.T) {
	h := newConsumerHarness(t)
	x, _ := h.pair()
	for epoch, want := range map[int32]string{1: "a smaller member epoch (1)", 4: "a greater member epoch (4)"} {
		x.epoch = epoch
		if got := *h.send(x.request()).ErrorMessage; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
}

func TestRoster_AnEmptyGroupTakesCommitsWithoutAnEpoch(t *testing.T) {
	h := newConsumerHarness(t)
	x := onA("x")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beatAt(*x, leaveEpoch, nil)
	h.wantGroup("consumer Empty 0")
	h.mustCommit(commit{generation: -1})
	for _, epoch := range []int32{0, x.epoch} {
		_, err := h.commitOffset(commit{w: who{id: "x"}, generation: epoch})
		h.wantErr(err, kerr.UnknownMemberID)
	}
}

func TestRoster_FencesATransactionThatNamesAnyPartOfAMember(t *testing.T) {
	h := newConsumerHarness(t)
	h.pair()
	for _, c := range []commit{{generation: 3}, {generation: -1, w: who{id: "z"}}, {generation: -1, w: who{instance: "i"}}} {
		_, err := h.commitInTxn(c)
		h.wantErr(err, kerr.UnknownMemberID)
	}
}

func TestRoster_AClassicMemberIsFencedWithAClassicError(t *testing.T) {
	h := newConsumerHarness(t)
	old := h.classicOwner()
	h.beat(onA("x"), "2:")
	_, err := h.commitOffset(commit{w: old, generation: 5, version: firstGroupNotFound})
	h.wantErr(err, kerr.IllegalGeneration)
}

func TestRoster_FencesOffsetFetches(t *testing.T) {
	h := newConsumerHarness(t)
	h.pair()
	for _, c := range []struct {
		memberID *string
		epoch    int32
		want     *kerr.Error
	}{
		{nil, -1, nil},
		{nil, 0, kerr.UnknownMemberID},
		{new("z"), 3, kerr.UnknownMemberID},
		{new("x"), 3, nil},
		{new("x"), -1, kerr.StaleMemberEpoch},
	} {
		req := &kmsg.OffsetFetchRequestGroup{Group: "g", MemberID: c.memberID, MemberEpoch: c.epoch}
		h.wantCode(h.m.FetchOffsets(req, allowUnstable).ErrorCode, c.want)
	}
}
