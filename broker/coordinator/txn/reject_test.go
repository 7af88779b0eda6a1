package txn

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
)

// A rejection writes a record only if a newer coordinator's state could have allowed the request.
func TestRejection_ConfirmedUnlessFinal(t *testing.T) {
	h := newHarness(t, 2)
	old := h.mustInit(id)
	h.mustInit(id)
	current := h.mustInit(id)
	newer := machine.Producer{ID: current.ID, Epoch: current.Epoch + 1}
	rotated := machine.Producer{ID: current.ID + 1}
	commit := func(id string, p machine.Producer) error { _, err := h.end(id, p, withCommit, clientV2); return err }
	add := func(id string, p machine.Producer) error { return h.add(id, p, 2, parts("a", 0)) }
	recoverEpoch := func(id string, p machine.Producer) error { _, err := h.init(id, &p); return err }

	for _, c := range []struct {
		name     string
		request  func(string, machine.Producer) error
		id       string
		producer machine.Producer
		want     *kerr.Error
		records  int
	}{
		{"commit without a transaction", commit, id, current, kerr.InvalidTxnState, 1},
		{"commit with a newer epoch", commit, id, newer, kerr.ProducerFenced, 1},
		{"commit with another producer id", commit, id, rotated, kerr.InvalidProducerIDMapping, 1},
		{"commit with an older epoch", commit, id, old, kerr.ProducerFenced, 0},
		{"add with a newer epoch", add, id, newer, kerr.ProducerFenced, 1},
		{"add with an older epoch", add, id, old, kerr.ProducerFenced, 0},
		{"add to an unknown transactional id", add, "unknown", current, kerr.InvalidProducerIDMapping, 0},
		{"init with a newer epoch", recoverEpoch, id, newer, kerr.ProducerFenced, 1},
		{"init with another producer id", recoverEpoch, id, rotated, kerr.ProducerFenced, 1},
		{"init with an older epoch", recoverEpoch, id, old, kerr.ProducerFenced, 0},
	} {
		records, before := len(h.log), states(h.m, 2)
		h.sleep(1)
		h.wantErr(c.request(c.id, c.producer), c.want)
		if got := len(h.log) - records; got != c.records {
			t.Errorf("%s: wrote %d records, want %d", c.name, got, c.records)
		}
		if diff := cmp.Diff(before, states(h.m, 2)); diff != "" {
			t.Errorf("%s changed the state:\n%s", c.name, diff)
		}
	}
}

// Rewriting a prepared transaction's record does not disturb its completion.
func TestRejection_WhileMarkersAreWritten(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 0, parts("a", 0)), nil)
	h.manual = true
	token, err := h.end(id, p, withCommit, clientV1)
	h.wantErr(err, nil)

	newer, records := machine.Producer{ID: p.ID, Epoch: p.Epoch + 1}, len(h.log)
	h.wantErr(h.add(id, newer, 0, parts("a", 0)), kerr.ConcurrentTransactions)
	_, err = h.end(id, newer, withCommit, clientV1)
	h.wantErr(err, kerr.ProducerFenced)
	if got := len(h.log) - records; got != 1 {
		t.Errorf("wrote %d records, want 1 for PRODUCER_FENCED", got)
	}

	h.report(nil)
	h.wantStatus(id, CompleteCommit)
	if o := h.answers[token]; o != (Outcome{Producer: p}) {
		t.Errorf("EndTxn returned %+v", o)
	}
}
