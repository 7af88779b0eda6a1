package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// joinAsClassic joins the consumer group g and completes the SyncGroup. It returns the member with its
// ID, and its generation.
func (h *consumerHarness) joinAsClassic(w who) (who, int32) {
	h.t.Helper()
	w.old = w.instance == ""
	r := h.joined(h.join(w))
	h.wantCode(r.ErrorCode, nil)
	w.id = r.MemberID
	h.wantCode(h.synced(h.sync(w, r.Generation, nil)).ErrorCode, nil)
	return w, r.Generation
}

// mixedGroup has the member x, which holds topic a, and a static classic member that waits for its part.
func mixedGroup(t *testing.T) (h *consumerHarness, classic who, generation int32) {
	h = newConsumerHarness(t)
	h.beat(onA("x"), "2: a0 a1 a2 a3")
	classic, generation = h.joinAsClassic(who{instance: "i", timeoutMs: 5000})
	h.drain()
	return h, classic, generation
}

func TestClassicMember_JoinIsChecked(t *testing.T) {
	h, _, _ := mixedGroup(t)
	inconsistent := kerr.InconsistentGroupProtocol
	for _, w := range []who{{old: true, metadata: []byte{0}}, {old: true, kind: "connect"}, {old: true, protocols: []string{"sticky"}}} {
		h.wantCode(h.joined(h.join(w)).ErrorCode, inconsistent)
	}
	h.wantCode(h.joined(h.join(who{id: "other", instance: "i"})).ErrorCode, kerr.FencedInstanceID)
	h.group.Upgrade = false
	h.wantCode(h.joined(h.join(who{id: h.newID(who{version: 4})})).ErrorCode, nil)
	h.group.Downgrade = false
	h.wantCode(h.joined(h.join(who{})).ErrorCode, inconsistent)
}

func TestClassicMember_HeartbeatIsFenced(t *testing.T) {
	h, classic, generation := mixedGroup(t)
	h.wantErr(h.heartbeat(who{id: "x"}, 2), kerr.UnknownMemberID)
	h.wantErr(h.heartbeat(classic, generation-1), kerr.IllegalGeneration)
	h.wantErr(h.heartbeat(classic, generation), nil) // to rejoin is useless until x has revoked
}

func TestClassicMember_SyncIsChecked(t *testing.T) {
	h, classic, generation := mixedGroup(t)
	h.wantSync(classic, generation, "connect", "range", kerr.InconsistentGroupProtocol)
	h.wantSync(classic, generation, "consumer", "sticky", kerr.InconsistentGroupProtocol)
	h.wantSync(classic, generation, "consumer", "range", nil)
	h.beatAt(*onA("y"), joinEpoch, nil)
	h.wantSync(classic, generation, "consumer", "range", kerr.RebalanceInProgress)
}

func TestClassicMember_AnUnchangedRejoinWritesNothing(t *testing.T) {
	h, classic, _ := mixedGroup(t)
	h.joinAsClassic(classic) // records the previous epoch
	logged := len(h.log)
	h.joinAsClassic(classic)
	if len(h.log) > logged {
		t.Errorf("%d records", len(h.log)-logged)
	}
}

func TestClassicMember_LeavesTheTargetToOtherMembers(t *testing.T) {
	h, classic, generation := mixedGroup(t)
	h.setTopic(topicA, idA, 5)
	h.wantErr(h.heartbeat(classic, generation), nil)
	h.wantCauses()
}

func TestClassicMember_HeartbeatsDoNotPostponeTheRejoin(t *testing.T) {
	h, classic, generation := mixedGroup(t)
	h.beatAt(*onA("y"), joinEpoch, nil)
	for range 2 {
		h.wantErr(h.heartbeat(classic, generation), kerr.RebalanceInProgress)
		h.sleep(2500)
	}
	h.wantCauses(memberJoined, joinTimedOut)
}

func TestClassicMember_RejoinsToConfirmARevocation(t *testing.T) {
	h := newConsumerHarness(t)
	h.beat(&consumer{id: "x", topics: []string{topicB}}, "2: b0 b1")
	classic, _ := h.joinAsClassic(who{timeoutMs: 5000})
	h.group.AssignmentIntervalMs = 60_000 // the member's epoch stays that of the target
	owned := []kmsg.ConsumerMemberMetadataOwnedPartition{{Topic: topicA, Partitions: []int32{0}}}
	classic.metadata = (&kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{topicB}, OwnedPartitions: owned}).AppendTo(nil)
	classic, generation := h.joinAsClassic(classic)
	h.sleep(5000) // its time to revoke starts only with the next heartbeat
	h.wantErr(h.heartbeat(classic, generation), kerr.RebalanceInProgress)
}

func TestClassicMember_IsRemovedByItsInstanceID(t *testing.T) {
	h, _, _ := mixedGroup(t)
	h.wantCode(h.leave(who{id: "other", instance: "i"})[0], kerr.FencedInstanceID)
	h.setTopic(topicA, idA, 5)
	h.wantCode(h.leave(who{id: "other"})[0], kerr.UnknownMemberID)
	h.wantCauses() // a failed leave changes nothing
	h.wantCode(h.leave(who{instance: "i"})[0], nil)
	h.wantCauses(memberLeft)
}

func TestClassicMember_DowngradesTheGroupIfItReplacesTheLastOtherMember(t *testing.T) {
	for name, c := range map[string]struct {
		downgrade     bool
		maxBatchBytes int
		topic, want   string
	}{
		"with the same topics": {downgrade: true, maxBatchBytes: 1 << 20, topic: topicA, want: "classic Stable 1"},
		"with other topics":    {downgrade: true, maxBatchBytes: 1 << 20, topic: topicB, want: "classic PreparingRebalance 1"},
		"too large":            {downgrade: true, maxBatchBytes: 100, topic: topicB, want: "consumer Assigning 1"},
		"disabled":             {downgrade: false, maxBatchBytes: 1 << 20, topic: topicB, want: "consumer Stable 1"},
	} {
		t.Run(name, func(t *testing.T) {
			h := newConsumerHarness(t)
			h.beat(staticOnA("x", "i"), "2: a0 a1 a2 a3")
			h.group.Downgrade = c.downgrade
			h.cfg.MaxBatchBytes = c.maxBatchBytes
			h.join(who{instance: "i", topics: []string{c.topic}})
			h.wantGroup(c.want)
		})
	}
}

func TestClassicMember_ThatRestartsDowngradesNothing(t *testing.T) {
	h, _, _ := mixedGroup(t)
	h.group.Downgrade = false
	h.beatAt(*onA("x"), leaveEpoch, nil)
	h.group.Downgrade = true
	h.joinAsClassic(who{instance: "i"})
	h.wantGroup("consumer Stable 1")
}
