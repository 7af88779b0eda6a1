package group

import "testing"

// revoking returns x, which still holds topic a but has been told to give a2 and a3 to y.
func (h *consumerHarness) revoking() (x, y *consumer) {
	h.t.Helper()
	x, y = onA("x"), onA("y")
	h.beat(x, "2: a0 a1 a2 a3")
	h.beat(y, "3:")
	all := x.owned
	h.beat(x, "2: a0 a1")
	x.owned = all
	h.wantCauses(memberJoined, memberJoined)
	return x, y
}

func TestReconcile_RemovesAMemberThatDoesNotRevoke(t *testing.T) {
	h := newConsumerHarness(t)
	h.revoking()
	h.sleep(20_000)
	h.wantCauses(revocationTimedOut)
}

func TestReconcile_AHeartbeatWithoutPartitionsConfirmsNoRevocation(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := h.revoking()
	unchanged := x.request()
	unchanged.Topics = nil
	h.wantCode(h.send(unchanged).ErrorCode, nil)
	h.beat(y, "3:")

	x.owned = x.owned[:2]
	h.beat(x, "3: a0 a1")
	h.beat(y, "3: a2 a3")
}

func TestReconcile_WritesNothingWhileAMemberWaits(t *testing.T) {
	h := newConsumerHarness(t)
	_, y := h.revoking()
	h.beat(y, "3:") // records the previous epoch
	logged := len(h.log)
	h.beat(y, "3:")
	if len(h.log) > logged {
		t.Errorf("%d records", len(h.log)-logged)
	}
}

func TestReconcile_AsksNothingMoreUntilARevocationIsConfirmed(t *testing.T) {
	h := newConsumerHarness(t)
	x, _ := h.revoking()
	h.setTopic(topicA, idA, 0)
	h.beat(x, "2: a0 a1")
}

func TestReconcile_ReturnsPartitionsOnlyAfterTheirRevocation(t *testing.T) {
	h := newConsumerHarness(t)
	x, y := h.revoking()
	h.beatAt(*y, leaveEpoch, nil)
	x.topics = []string{topicA, topicB}
	h.beat(x, "2: a0 a1")
	h.beat(x, "5: a0 a1 a2 a3 b0 b1")
}

// A change that equal misses would not be logged.
func TestProgress_EqualComparesEveryField(t *testing.T) {
	one := partitionEpochs{{TopicID: idA}: 1}
	for _, p := range []progress{{epoch: 1}, {previousEpoch: 1}, {state: memberUnreleased}, {assigned: one}, {revoking: one}} {
		if p.equal(progress{}) {
			t.Errorf("%+v equals the zero value", p)
		}
	}
}
