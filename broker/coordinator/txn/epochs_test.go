package txn

import (
	"math"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// seed logs a state for id, or with nil a tombstone.
func (h *harness) seed(s *state) {
	h.t.Helper()
	h.apply(machine.Effects{Records: []machine.Record{h.m.record(id, s)}})
}

// seeded returns a harness in which id has producer id 5, and had 4 before.
func seeded(t *testing.T, version int16, status Status, epoch record.ProducerEpoch) *harness {
	h := newHarness(t, version)
	s := &state{
		producerID: 5, prevProducerID: 4, nextProducerID: record.NoProducerID, epoch: epoch, lastEpoch: epoch - 1,
		status: status, startMs: h.nowMs, timeoutMs: 60_000,
	}
	if status != Empty {
		s.partitions = Partitions{parts("a", 0)}
	}
	h.seed(s)
	return h
}

func TestV2_OnlyACompletedEndIsRetried(t *testing.T) {
	for _, test := range []struct {
		status Status
		epoch  record.ProducerEpoch
		sender machine.Producer
		want   *kerr.Error
	}{
		{CompleteCommit, 0, machine.Producer{ID: 4, Epoch: lastUsableEpoch}, nil},
		{CompleteCommit, 1, machine.Producer{ID: 4, Epoch: lastUsableEpoch}, kerr.InvalidProducerIDMapping},
		{CompleteCommit, 0, machine.Producer{ID: 3, Epoch: lastUsableEpoch}, kerr.InvalidProducerIDMapping},
		{CompleteCommit, 0, machine.Producer{ID: 4, Epoch: lastUsableEpoch - 1}, kerr.InvalidProducerIDMapping},
		{Ongoing, 1, machine.Producer{ID: 5}, kerr.ProducerFenced},
		{Empty, 1, machine.Producer{ID: 5}, kerr.ProducerFenced},
	} {
		h := seeded(t, 2, test.status, test.epoch)
		_, err := h.end(id, test.sender, withCommit, clientV2)
		h.wantErr(err, test.want)
	}
}

func TestInit_AnotherProducerAbortsNothing(t *testing.T) {
	for _, sender := range []machine.Producer{{ID: 3, Epoch: lastUsableEpoch}, {ID: 4, Epoch: lastUsableEpoch - 1}} {
		h := seeded(t, 2, Ongoing, 0)
		_, err := h.init(id, &sender)
		h.wantErr(err, kerr.ProducerFenced)
		h.wantStatus(id, Ongoing)
	}
}

// A fenced producer may try to recover, and a request may be late. Neither can succeed, so neither
// may cost the current producer its transaction.
func TestInit_AnOlderEpochAbortsNothing(t *testing.T) {
	for _, version := range []int16{0, 2} {
		h := newHarness(t, version)
		fenced := h.mustInit(id)
		current := h.mustInit(id)
		h.wantErr(h.add(id, current, version, parts("a", 0)), nil)
		_, err := h.init(id, &fenced)
		h.wantErr(err, kerr.ProducerFenced)
		h.wantStatus(id, Ongoing)

		_, err = h.init(id, &current)
		h.wantErr(err, kerr.ConcurrentTransactions)
		h.wantStatus(id, CompleteAbort)
	}
}

func TestInit_AtTheLastEpoch(t *testing.T) {
	h := seeded(t, 2, Empty, lastUsableEpoch)
	last := machine.Producer{ID: 5, Epoch: lastUsableEpoch}
	if o, err := h.init(id, &machine.Producer{ID: 5, Epoch: lastUsableEpoch - 1}); err != nil || o.Producer != last {
		t.Errorf("a retry gets %+v, %v", o, err)
	}
	// A new producer takes the next id, so the old one's request is no retry.
	h.mustInit(id)
	_, err := h.init(id, &last)
	h.wantErr(err, kerr.ProducerFenced)
}

func TestFence_DoesNotWrapTheEpoch(t *testing.T) {
	for _, version := range []int16{1, 2} {
		h := seeded(t, version, Ongoing, math.MaxInt16)
		h.manual = true
		_, err := h.init(id, nil)
		h.wantErr(err, nil)
		h.wantIdentity(id, machine.Producer{ID: 5, Epoch: math.MaxInt16})
	}
}

func TestProducerIDZero(t *testing.T) {
	for name, h := range map[string]*harness{"a new transactional id": newHarness(t, 2), "the last epoch": seeded(t, 2, Empty, lastUsableEpoch)} {
		e, err := h.m.InitProducerID(h.nowMs, InitRequest{TransactionalID: id, TimeoutMs: 1, NewProducerID: 0}, 1)
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		h.apply(e)
		h.wantIdentity(id, machine.Producer{})
	}
	h := seeded(t, 2, Ongoing, lastUsableEpoch)
	req := EndRequest{TransactionalID: id, Producer: machine.Producer{ID: 5, Epoch: lastUsableEpoch}, TransactionVersion: 2, NewProducerID: 0}
	e, err := h.m.EndTxn(h.nowMs, req, 1)
	h.wantErr(err, nil)
	h.apply(e)
	h.wantIdentity(id, machine.Producer{})
}

// A client of version 1 is never told of another producer id.
func TestV1_KeepsTheProducerID(t *testing.T) {
	h := newHarness(t, 2)
	h.seed(&state{producerID: 5, nextProducerID: 6, epoch: 9, status: PrepareCommit})
	h.reload()
	h.wantStatus(id, CompleteCommit)
	h.wantIdentity(id, machine.Producer{ID: 5, Epoch: 9})
}

func TestCompleteTransaction_HasNoPartitions(t *testing.T) {
	h, p := seeded(t, 2, CompleteCommit, 0), machine.Producer{ID: 5}
	h.wantErr(h.m.VerifyPartition(id, p, "a", 0), kerr.TransactionAbortable)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.wantStatus(id, Ongoing)
}

func TestConfirmRejection_NotForARetriableError(t *testing.T) {
	h := seeded(t, 2, Empty, 0)
	wantNoEffects(t, "NOT_COORDINATOR", h.m.ConfirmRejection(id, machine.Producer{ID: 5}, kerr.NotCoordinator))
}

func TestList_ByDuration(t *testing.T) {
	h := seeded(t, 2, Ongoing, 0)
	for _, test := range []struct {
		longerMs, elapsedMs int64
		want                int
	}{
		{longerMs: 0, elapsedMs: 0, want: 0},
		{longerMs: 0, elapsedMs: 1, want: 1},
		{longerMs: -1, elapsedMs: -5, want: 1},
	} { // the clock has been set back in the last
		if got := h.m.List(h.nowMs+test.elapsedMs, &Filter{longerMs: test.longerMs}); len(got) != test.want {
			t.Errorf("%+v: %v", test, got)
		}
	}
}

// The rows are those of the table at endV2, and the two prepared states.
func TestV2_EndInEachStatus(t *testing.T) {
	const current, before = 7, 6 // epochs
	invalid, fenced, concurrent := kerr.InvalidTxnState, kerr.ProducerFenced, kerr.ConcurrentTransactions
	for status, want := range map[Status]struct{ commit, abort, commitBefore, abortBefore *kerr.Error }{
		Empty:          {commit: invalid, commitBefore: fenced, abortBefore: fenced},
		Ongoing:        {commitBefore: fenced, abortBefore: fenced},
		CompleteCommit: {commit: invalid, abortBefore: invalid},
		CompleteAbort:  {commit: invalid, commitBefore: fenced},
		PrepareCommit:  {commit: concurrent, abort: concurrent, commitBefore: concurrent, abortBefore: concurrent},
		PrepareAbort:   {commit: concurrent, abort: concurrent, commitBefore: concurrent, abortBefore: concurrent},
	} {
		t.Run(status.String(), func(t *testing.T) {
			check := func(epoch record.ProducerEpoch, commit bool, want *kerr.Error) {
				t.Helper()
				h := seeded(t, 2, status, current)
				_, err := h.end(id, machine.Producer{ID: 5, Epoch: epoch}, commit, clientV2)
				h.wantErr(err, want)
				next := machine.Producer{ID: 5, Epoch: current}
				if err == nil {
					next.Epoch = epoch + 1 // so a retry changes nothing
				}
				h.wantIdentity(id, next)
			}
			check(current, withCommit, want.commit)
			check(current, withAbort, want.abort)
			check(before, withCommit, want.commitBefore)
			check(before, withAbort, want.abortBefore)
		})
	}
}

// Flink commits with version 2, and repeats the commits of a restored checkpoint with version 1.
func TestV1_RepeatsACommitOfVersion2(t *testing.T) {
	for _, epoch := range []record.ProducerEpoch{5, lastUsableEpoch} {
		h := newHarness(t, 2)
		h.mustInit(id)
		p := h.skipTo(id, epoch)
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		h.manual = true
		_, err := h.end(id, p, withCommit, clientV2)
		h.wantErr(err, nil)
		_, err = h.end(id, p, withCommit, clientV1)
		h.wantErr(err, kerr.ConcurrentTransactions)
		h.manual = false
		h.report(nil)
		h.mustEnd(id, p, withCommit, clientV1)
		h.reload()
		h.mustEnd(id, p, withCommit, clientV1)
	}
}

// Success would tell each of these producers that records are committed which are not.
func TestV1_IsNotToldOfAnotherCommit(t *testing.T) {
	begin := func(h *harness, p machine.Producer) machine.Producer {
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		return p
	}
	for name, then := range map[string]func(*harness, machine.Producer){
		"a timeout": func(h *harness, p machine.Producer) { begin(h, p); h.sleep(60_001) },
		"an abort":  func(h *harness, p machine.Producer) { h.mustEnd(id, begin(h, p), withAbort, clientV2) },
		"a successor's commit of version 1": func(h *harness, _ machine.Producer) {
			h.mustEnd(id, begin(h, h.mustInit(id)), withCommit, clientV1)
		},
		"a successor's commit of version 2": func(h *harness, _ machine.Producer) {
			h.mustEnd(id, begin(h, h.mustInit(id)), withCommit, clientV2)
		},
		"the next transaction": func(h *harness, p machine.Producer) { begin(h, h.mustEnd(id, begin(h, p), withCommit, clientV2)) },
	} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, 2)
			p := h.mustInit(id)
			then(h, p)
			_, err := h.end(id, p, withCommit, clientV1)
			h.wantErr(err, kerr.ProducerFenced)
		})
	}
	h := newHarness(t, 2)
	p := begin(h, h.mustInit(id))
	h.mustEnd(id, p, withCommit, clientV2)
	_, err := h.end(id, machine.Producer{ID: p.ID + 1, Epoch: p.Epoch}, withCommit, clientV1)
	h.wantErr(err, kerr.InvalidProducerIDMapping)
}
