package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestShare_AMemberIsAliveUntilItsHeartbeatIsOverdue(t *testing.T) {
	h := newConsumerHarness(t)
	heartbeat := func(epoch int32) {
		_, _, effects := h.m.ShareHeartbeat(h.nowMs, &ShareHeartbeatRequest{ShareGroupHeartbeatRequest: &kmsg.ShareGroupHeartbeatRequest{
			GroupID: "g", MemberID: "m", MemberEpoch: epoch, SubscribedTopicNames: []string{"missing"},
		}})
		h.apply(effects)
	}
	want := func(afterMs, aliveMs int64) {
		t.Helper()
		if got := h.m.ShareMemberAliveForMs(h.nowMs+afterMs, "g", "m"); got != aliveMs {
			t.Errorf("after %d ms, it is alive for %d ms, want %d", afterMs, got, aliveMs)
		}
	}
	want(0, 0)
	heartbeat(joinEpoch)
	want(0, 10_000)
	want(9_000, 1_000)
	want(11_000, 0)
	heartbeat(leaveEpoch)
	want(0, 0)
}
