package txn

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
)

// KAFKA-20785: clients recover from PRODUCER_FENCED, but not from INVALID_TXN_STATE.
func TestEnd_CommitAfterATimeoutIsFenced(t *testing.T) {
	for _, exhausted := range []bool{false, true} {
		h := newHarness(t, 2)
		p := h.mustInit(id)
		if exhausted {
			p = h.skipToLastEpoch(p)
		}
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		h.sleep(60_001)
		if exhausted {
			e, err := h.m.AbortTimedOut(h.nowMs, id, p.ID+1)
			h.wantErr(err, nil)
			h.apply(e)
		}
		h.wantStatus(id, CompleteAbort)
		_, err := h.end(id, p, withCommit, clientV2)
		h.wantErr(err, kerr.ProducerFenced)
	}
}

func (h *harness) skipToLastEpoch(p machine.Producer) machine.Producer {
	next := h.m.transactions[id].change()
	next.epoch = lastUsableEpoch
	h.apply(machine.Effects{Records: []machine.Record{h.m.record(id, next)}})
	return machine.Producer{ID: p.ID, Epoch: lastUsableEpoch}
}

// KAFKA-20357: the response to InitProducerId is lost together with the coordinator.
func TestInit_RetrySurvivesAFailover(t *testing.T) {
	for _, exhausted := range []bool{false, true} {
		h := newHarness(t, 2)
		p := h.mustInit(id)
		if exhausted {
			p = h.skipToLastEpoch(p)
		}
		lost, err := h.init(id, &p)
		h.wantErr(err, nil)
		for range 2 {
			h.reload()
			if again, err := h.init(id, &p); err != nil || again != lost {
				t.Fatalf("the retry got %+v, %v; want %+v", again, err, lost)
			}
		}

		h.mustInit(id) // another producer
		h.reload()
		_, err = h.init(id, &lost.Producer)
		h.wantErr(err, kerr.ProducerFenced)
	}
}

// After a timeout, a producer recovers by InitProducerId with its old epoch, from any coordinator.
func TestInit_RecoveryFromATimeoutSurvivesAFailover(t *testing.T) {
	for _, exhausted := range []bool{false, true} {
		h := newHarness(t, 2)
		p := h.mustInit(id)
		if exhausted {
			p = h.skipToLastEpoch(p)
		}
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		h.sleep(60_001)
		if exhausted {
			e, err := h.m.AbortTimedOut(h.nowMs, id, p.ID+1)
			h.wantErr(err, nil)
			h.apply(e)
		}
		h.wantStatus(id, CompleteAbort)
		want := h.m.transactions[id].identity()
		h.reload()
		if got, err := h.init(id, &p); err != nil || got.Producer != want {
			t.Fatalf("the producer got %+v, %v; want %+v", got, err, want)
		}
	}
}

// KAFKA-21349: the next leader may lack a decision above the high watermark, and abort instead.
func TestLoaded_MarkersWaitUntilTheDecisionIsCommitted(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0, 1)), nil)
	h.manual, h.holdCommits = true, true
	_, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	h.held = nil
	h.reload()
	h.wantStatus(id, PrepareCommit)
	loaded := h.held[0]
	h.held = nil
	h.committed(loaded, kerr.RequestTimedOut)
	h.sleep(120_000)
	if len(h.markers) != 0 {
		t.Fatalf("markers for an uncommitted decision: %+v", h.markers)
	}
	h.commit(nil)
	h.sleep(0)
	if len(h.markers) != 1 || !h.markers[0].Commit {
		t.Fatalf("markers %+v", h.markers)
	}
}

// KAFKA-17754: an EndTxn that was delayed on another connection arrives in the next transaction.
func TestEnd_DelayedRequestDoesNotEndTheNextTransaction(t *testing.T) {
	for _, commit := range []bool{false, true} {
		h := newHarness(t, 2)
		first := h.mustInit(id)
		h.wantErr(h.add(id, first, 2, parts("a", 0)), nil)
		second := h.mustEnd(id, first, commit, clientV2)
		h.wantErr(h.add(id, second, 2, parts("a", 0)), nil)
		_, err := h.end(id, first, commit, clientV2)
		h.wantErr(err, kerr.ProducerFenced)
		h.wantStatus(id, Ongoing)
	}
}
