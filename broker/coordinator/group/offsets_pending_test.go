package group

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// leavePending commits an offset of group g and topic a in a transaction that stays open.
func (h *harness) leavePending(producer machine.Producer, partition int32, offset int64) {
	h.t.Helper()
	code, err := h.commitInTxnOf(producer, commit{generation: -1, partition: partition, offset: offset})
	h.wantErr(err, nil)
	h.wantCode(code, nil)
}

// wantStability checks the error of each partition of topic a for a client that requires stable offsets.
func (h *harness) wantStability(want ...*kerr.Error) {
	h.t.Helper()
	for partition, err := range want {
		h.wantCode(h.fetchOf("g", topicA, int32(partition), idA, requireStable).ErrorCode, err)
	}
}

func TestPendingOffsets_AreUnstableUntilTheirLastTransactionEnds(t *testing.T) {
	h := newHarness(t)
	other, unstable := machine.Producer{ID: 8}, kerr.UnstableOffsetCommit
	h.leavePending(txnProducer, 0, 10)
	h.leavePending(txnProducer, 1, 11)
	h.leavePending(other, 1, 21)
	h.leavePending(other, 2, 22)
	h.wantStability(unstable, unstable, unstable)
	h.endTxnOf(other, abortMarker)
	h.wantStability(unstable, unstable, nil)
	h.endTxn(commitMarker)
	h.wantStability(nil, nil, nil)
	for partition, want := range []int64{10, 11, -1} {
		h.wantOffset("g", topicA, int32(partition), want)
	}
}

// As in Kafka, a group that does not exist has no offsets, whatever else the log holds.
func TestPendingOffsets_OfAMissingGroupAreNotUnstable(t *testing.T) {
	h := newHarness(t)
	h.leavePending(txnProducer, 0, 10)
	h.apply(machine.Effects{Records: h.m.groups["g"].tombstones()})
	h.wantState("g", "Dead")
	h.wantStability(nil)
}

func TestPendingOffsets_AreDeletedOnRequest(t *testing.T) {
	h := newHarness(t)
	h.leavePending(txnProducer, 0, 10)
	h.leavePending(txnProducer, 1, 11)
	code, err := h.deleteOffset("g", topicA, 0)
	h.wantErr(err, nil)
	h.wantCode(code, nil)
	h.endTxn(commitMarker)
	h.wantOffset("g", topicA, 0, -1)
	h.wantOffset("g", topicA, 1, 11)
}

func TestPendingOffsets_AreDeletedWithTheirGroup(t *testing.T) {
	h := newHarness(t)
	h.mustCommit(commit{generation: -1, partition: 0})
	h.leavePending(txnProducer, 0, 10)
	h.leavePending(txnProducer, 1, 11)
	logged := len(h.log)
	h.wantCode(h.deleteGroup("g"), nil)
	if got := len(h.log) - logged; got != 3 {
		t.Errorf("%d tombstones, want one for each partition and one for the group", got)
	}
	h.endTxn(commitMarker)
	if left := offsetsOf(h.m); len(left) > 0 {
		t.Errorf("the transaction brought back %v", left)
	}
}

func TestPendingOffsets_AreDeletedWithTheirTopic(t *testing.T) {
	for deleted, want := range map[DeletedTopic]int64{
		{Name: topicA, ID: idA}: -1,
		{Name: topicA, ID: idB}: 10, // an earlier topic of that name
		{Name: topicB}:          10,
	} {
		h := newHarness(t)
		h.leavePending(txnProducer, 0, 10)
		h.apply(h.m.TopicsDeleted(h.nowMs, []DeletedTopic{deleted}))
		h.endTxn(commitMarker)
		h.wantOffset("g", topicA, 0, want)
	}
}

func TestTransactionalCommit_WithoutOffsetsOpensNoTransaction(t *testing.T) {
	h := newHarness(t)
	req := &kmsg.TxnOffsetCommitRequest{Group: "g", Generation: -1}
	if _, e, err := h.m.CommitTransactionalOffsets(h.nowMs, req, record.Verification{}); err != nil || e.Transaction != nil {
		t.Errorf("%+v, %v", e, err)
	}
}
