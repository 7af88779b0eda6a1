package txn

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

const id = "t"

// A client of version 1 begins with AddPartitionsToTxn, keeps its epoch, and may end its transaction twice.
func TestV1_CommitAndAbort(t *testing.T) {
	for _, commit := range []bool{true, false} {
		for _, version := range []int16{0, 2} {
			h := newHarness(t, version)
			p := h.mustInit(id)
			if p.Epoch != 0 {
				t.Fatalf("%+v", p)
			}
			_, err := h.end(id, p, commit, clientV1)
			h.wantErr(err, kerr.InvalidTxnState)
			h.wantErr(h.add(id, p, 0, parts("b", 2, 0), parts("a", 1)), nil)
			h.wantErr(h.add(id, p, 0, parts("b", 1)), nil)
			records := len(h.log)
			h.wantErr(h.add(id, p, 0, parts("b", 1, 2)), nil)
			if len(h.log) != records {
				t.Error("partitions that are there were logged once more")
			}
			h.manual = true
			token, err := h.end(id, p, commit, clientV1)
			h.wantErr(err, nil)
			want := []Markers{{
				TransactionalID: id, Attempt: h.m.attempt, Producer: p, Commit: commit, TransactionVersion: 0,
				Partitions: Partitions{parts("a", 1), parts("b", 0, 1, 2)},
			}}
			if diff := cmp.Diff(want, h.markers); diff != "" {
				t.Fatal(diff)
			}
			if _, answered := h.answers[token]; answered {
				t.Error("EndTxn is answered before its markers are written")
			}
			_, err = h.end(id, p, commit, clientV1)
			h.wantErr(err, kerr.ConcurrentTransactions)
			h.wantErr(h.add(id, p, 0, parts("a", 1)), kerr.ConcurrentTransactions)
			h.report(nil)
			if o := h.answers[token]; o != (Outcome{Producer: p}) {
				t.Errorf("%+v", o)
			}
			h.manual = false
			h.mustEnd(id, p, commit, clientV1)
			_, err = h.end(id, p, !commit, clientV1)
			h.wantErr(err, kerr.InvalidTxnState)
			_, err = h.end(id, machine.Producer{ID: p.ID, Epoch: p.Epoch + 1}, commit, clientV1)
			h.wantErr(err, kerr.ProducerFenced)
			_, err = h.end(id, machine.Producer{ID: p.ID + 1, Epoch: p.Epoch}, commit, clientV1)
			h.wantErr(err, kerr.InvalidProducerIDMapping)
			_, err = h.end("none", p, commit, clientV1)
			h.wantErr(err, kerr.InvalidProducerIDMapping)

			// The next transaction has the same epoch.
			h.wantErr(h.add(id, p, 0, parts("a", 0)), nil)
			h.mustEnd(id, p, !commit, clientV1)
			h.wantIdentity(id, p)
		}
	}
}

// V14: with version 2 each end takes an epoch, so that what is sent again is known for what it is.
func TestV2_EndBumpsTheEpoch(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	for i, commit := range []bool{true, false, true} {
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		next := h.mustEnd(id, p, commit, clientV2)
		if next != (machine.Producer{ID: p.ID, Epoch: record.ProducerEpoch(i + 1)}) {
			t.Fatalf("%+v after %+v", next, p)
		}
		if again := h.mustEnd(id, p, commit, clientV2); again != next {
			t.Fatalf("sent again: %+v, want %+v", again, next)
		}
		_, err := h.end(id, p, !commit, clientV2)
		if commit {
			h.wantErr(err, kerr.InvalidTxnState)
		} else {
			h.wantErr(err, kerr.ProducerFenced) // it looks like a commit after a timeout
		}
		_, err = h.end(id, p, withAbort, clientV1) // by a version that knows nothing of epochs that an end takes
		h.wantErr(err, kerr.ProducerFenced)
		h.wantErr(h.add(id, p, 2, parts("a", 0)), kerr.ProducerFenced)
		p = next
	}
	_, err := h.end(id, machine.Producer{ID: p.ID, Epoch: p.Epoch - 2}, withCommit, clientV2)
	h.wantErr(err, kerr.ProducerFenced)
	_, err = h.end(id, p, withCommit, clientV2) // nothing to be committed
	h.wantErr(err, kerr.InvalidTxnState)
}

// The markers of version 2 carry the epoch of the next transaction.
func TestV2_Markers(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.manual = true
	_, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	if m := h.markers[0]; m.TransactionVersion != 2 || m.Producer.Epoch != p.Epoch+1 {
		t.Errorf("%+v", m)
	}
	_, err = h.end(id, p, withCommit, clientV2)
	h.wantErr(err, kerr.ConcurrentTransactions)
}

// A client of version 2 that gives up a transaction of which nothing has come here still gets an epoch.
func TestV2_AbortOfNothing(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	next := h.mustEnd(id, p, withAbort, clientV2)
	if next.Epoch != p.Epoch+1 || next.ID != p.ID {
		t.Fatalf("%+v", next)
	}
	h.wantStatus(id, CompleteAbort)
	next = h.mustEnd(id, next, withAbort, clientV2)
	h.wantErr(h.add(id, next, 2, parts("a", 0)), nil)
	next = h.mustEnd(id, next, withCommit, clientV2)
	h.wantStatus(id, CompleteCommit)
	next = h.mustEnd(id, next, withAbort, clientV2)
	if next.Epoch != 4 {
		t.Fatalf("%+v", next)
	}
}

// When epochs are used up, the end of a transaction comes with a new producer id; also when the answer was lost, and over a restart.
func TestV2_EpochsAreUsedUp(t *testing.T) {
	for _, restart := range []bool{false, true} {
		h := newHarness(t, 2)
		p := h.mustInit(id)
		for p.Epoch < lastUsableEpoch {
			p = h.skipTo(id, lastUsableEpoch)
		}
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		h.manual = true
		token, err := h.end(id, p, withCommit, clientV2)
		h.wantErr(err, nil)
		if m := h.markers[0]; m.Producer.ID != p.ID || m.Producer.Epoch != lastUsableEpoch+1 {
			t.Errorf("markers of the old producer: %+v", m)
		}
		if restart {
			h.reload()
		}
		h.report(nil)
		h.manual = false
		want := machine.Producer{ID: h.nextID, Epoch: 0}
		if o := h.answers[token]; !restart && o.Producer != want {
			t.Errorf("%+v, want %+v", o, want)
		}
		h.wantIdentity(id, want)
		if again := h.mustEnd(id, p, withCommit, clientV2); again != want {
			t.Errorf("sent again: %+v, want %+v", again, want)
		}
		h.wantErr(h.add(id, p, 2, parts("a", 0)), kerr.InvalidProducerIDMapping)
		h.wantErr(h.add(id, want, 2, parts("a", 0)), nil)
	}
}

// skipTo puts a transactional id's epoch forward.
func (h *harness) skipTo(id string, epoch record.ProducerEpoch) machine.Producer {
	s := *h.m.transactions[id].state
	s.epoch = epoch
	h.apply(machine.Effects{Records: []machine.Record{h.m.record(id, &s)}})
	return s.identity()
}

// V12 (c): a second producer aborts what the first has open, and fences it.
func TestV12_SecondProducer(t *testing.T) {
	for _, version := range []int16{0, 2} {
		h := newHarness(t, version)
		first := h.mustInit(id)
		h.wantErr(h.add(id, first, version, parts("a", 0)), nil)
		_, err := h.init(id, nil)
		h.wantErr(err, kerr.ConcurrentTransactions)
		h.wantStatus(id, CompleteAbort)
		second := h.mustInit(id)
		if second.ID != first.ID || second.Epoch != first.Epoch+2 {
			t.Errorf("%+v after %+v", second, first)
		}
		_, err = h.end(id, first, withCommit, version >= 2)
		h.wantErr(err, kerr.ProducerFenced)
		h.wantErr(h.add(id, first, version, parts("a", 0)), kerr.ProducerFenced)
		_, err = h.init(id, &first)
		h.wantErr(err, kerr.ProducerFenced)
		h.wantErr(h.add(id, second, version, parts("a", 0)), nil)
	}
}

// InitProducerId while markers are being written waits for nothing: the client tries again.
func TestInit_WhileDeciding(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.manual = true
	_, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	_, err = h.init(id, nil)
	h.wantErr(err, kerr.ConcurrentTransactions)
	h.wantErr(h.m.VerifyPartition(id, machine.Producer{ID: p.ID, Epoch: p.Epoch + 1}, "a", 0), kerr.ConcurrentTransactions)
	h.report(nil)
	h.mustInit(id)
}

func TestInit_AFullNodeRefusesOnlyANewID(t *testing.T) {
	h := newHarness(t, 2)
	var refusal error
	h.cfg.Admit = func() error { return refusal }
	h.mustInit(id)
	refusal = kerr.PolicyViolation
	_, err := h.init("new", nil)
	h.wantErr(err, kerr.PolicyViolation)
	h.mustInit(id)
	refusal = nil
	h.mustInit("new")
}

// KIP-360: a producer keeps its id, gets the same epoch when it asks twice, and is fenced when another has taken over.
func TestInit_KeepsTheProducer(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	o, err := h.init(id, &p)
	h.wantErr(err, nil)
	second := machine.Producer{ID: p.ID, Epoch: p.Epoch + 1}
	if o.Producer != second {
		t.Fatalf("%+v", o)
	}
	if o, err = h.init(id, &p); err != nil || o.Producer != second {
		t.Fatalf("sent again: %+v, %v", o, err)
	}
	if o, err = h.init(id, &second); err != nil || o.Producer.Epoch != 2 {
		t.Fatalf("%+v, %v", o, err)
	}
	_, err = h.init(id, &p)
	h.wantErr(err, kerr.ProducerFenced)
	_, err = h.init(id, &machine.Producer{ID: p.ID + 5, Epoch: 2})
	h.wantErr(err, kerr.ProducerFenced)
	third := h.mustInit(id) // another instance
	_, err = h.init(id, &machine.Producer{ID: p.ID, Epoch: 2})
	h.wantErr(err, kerr.ProducerFenced)
	if third.Epoch != 3 {
		t.Fatalf("%+v", third)
	}
	// One that the coordinator has forgotten, or never knew, begins anew.
	if o, err = h.init("new", &machine.Producer{ID: 5, Epoch: 5}); err != nil || o.Producer != (machine.Producer{ID: h.nextID, Epoch: 0}) {
		t.Fatalf("%+v, %v", o, err)
	}
}

// Used up epochs lead to a new producer id, also for one that did not hear of it.
func TestInit_EpochsAreUsedUp(t *testing.T) {
	h := newHarness(t, 2)
	h.mustInit(id)
	old := h.skipTo(id, lastUsableEpoch)
	o, err := h.init(id, &old)
	h.wantErr(err, nil)
	want := machine.Producer{ID: h.nextID, Epoch: 0}
	if o.Producer != want {
		t.Fatalf("%+v", o)
	}
	if o, err = h.init(id, &old); err != nil || o.Producer != want {
		t.Fatalf("sent again: %+v, %v", o, err)
	}
	old = h.skipTo(id, lastUsableEpoch)
	if got := h.mustInit(id); got.ID == old.ID || got.Epoch != 0 {
		t.Fatalf("%+v", got)
	}
}

// A decision that the log knows is carried out after a restart, at whatever step that happened.
func TestRestart_AtEachStep(t *testing.T) {
	for _, commit := range []bool{true, false} {
		for _, v2 := range []bool{true, false} {
			steps := 0
			for stop := 0; stop <= steps; stop++ {
				h := newHarness(t, 2)
				p := h.mustInit(id)
				h.wantErr(h.add(id, p, 2, parts("a", 0, 1), parts("b", 0)), nil)
				h.mustEnd(id, p, commit, v2)
				steps = len(h.log)
				h.log = h.log[:stop]
				h.manual = true
				h.reload()
				s := h.m.transactions[id]
				switch {
				case s == nil:
					if stop != 0 {
						t.Fatalf("nothing is left of %d records", stop)
					}
				case s.status.prepared():
					if len(h.markers) != 1 || h.markers[0].Commit != commit || len(h.markers[0].Partitions) != 2 {
						t.Fatalf("markers %+v", h.markers)
					}
					h.report(nil)
					if done := h.m.transactions[id].status; commit && done != CompleteCommit || !commit && done != CompleteAbort {
						t.Fatalf("%v", done)
					}
				case len(h.markers) != 0:
					t.Fatalf("%v: markers %+v", s.status, h.markers)
				}
			}
		}
	}
}

// Markers are not written, and nobody is told, before the decision is committed. When that takes too long, the client hears of it and the
// decision stands.
func TestDecision_WaitsForCommit(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.manual, h.holdCommits = true, true
	token, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	if len(h.markers) != 0 {
		t.Fatal("markers of a decision that may be lost")
	}
	held := h.held
	h.held = nil
	for _, e := range held {
		h.committed(e, kerr.RequestTimedOut)
	}
	if len(h.markers) != 0 {
		t.Fatal("markers of a decision that may be lost")
	}
	if o := h.answers[token]; o.Err != kerr.CoordinatorNotAvailable {
		t.Fatalf("%+v", o)
	}
	h.commit(nil)
	h.report(nil)
	h.wantStatus(id, CompleteCommit)
}

// The producer hears of the end with the last marker. That the transaction has ended may be committed later: what comes next in the log is so only after it.
func TestEnd_IsToldWithTheLastMarker(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.manual = true
	token, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	h.holdCommits = true
	h.report(nil)
	o, answered := h.answers[token]
	if !answered || o.Err != nil {
		t.Fatalf("answered %t, %+v", answered, o)
	}
	h.wantErr(h.add(id, o.Producer, 2, parts("a", 0)), nil)
	h.wantStatus(id, Ongoing)
}

// Markers that cannot be written now are tried again, ever less often; the producer does not wait for long.
func TestMarkers_AreTriedAgain(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0, 1), parts("b", 0)), nil)
	h.manual = true
	token, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	stale := h.markers[0].Attempt
	left := Partitions{parts("a", 1)}
	attempts := 0
	for range 10 {
		if len(h.markers) != 1 {
			t.Fatalf("%d attempts at a time", len(h.markers))
		}
		if attempts > 0 {
			if diff := cmp.Diff(left, h.markers[0].Partitions); diff != "" {
				t.Fatal(diff)
			}
		}
		h.report(left)
		attempts++
		if _, answered := h.answers[token]; answered != (attempts > 6) { // 20, 40, … 640, 1000
			t.Fatalf("answered %v after %d attempts", answered, attempts)
		}
		h.sleep(min(int64(20)<<(attempts-1), 1000))
	}
	if d := h.m.Describe(id); len(d.Topics) != 1 || d.Topics[0].Topic != "a" || len(d.Topics[0].Partitions) != 1 {
		t.Errorf("%+v", d)
	}
	h.apply(h.m.MarkersWritten(h.nowMs, id, stale, nil))
	h.wantStatus(id, PrepareCommit)
	h.wantErr(h.add(id, machine.Producer{ID: p.ID, Epoch: 1}, 2, parts("a", 0)), kerr.ConcurrentTransactions)
	h.report(nil)
	h.wantStatus(id, CompleteCommit)
	if o := h.answers[token]; o.Err != nil || o.Producer.Epoch != p.Epoch+1 {
		t.Errorf("%+v", o)
	}
}

// While the log takes no records, neither the end of a transaction nor the abort of one that took too long is given up, or done in a loop, and no
// marker is written a second time.
func TestLogRefuses(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	late := h.mustInit("late")
	h.wantErr(h.add("late", late, 2, parts("b", 0)), nil)
	h.manual = true
	_, err := h.end(id, p, withCommit, clientV2)
	h.wantErr(err, nil)
	h.refuse = kerr.NotEnoughReplicas
	h.report(nil)
	for range 100 {
		h.sleep(1_000)
	}
	h.wantStatus(id, PrepareCommit)
	h.wantStatus("late", Ongoing)
	if len(h.markers) != 0 {
		t.Errorf("markers are written again: %+v", h.markers)
	}
	if h.expired > 300 {
		t.Errorf("%d timers in 100 s", h.expired)
	}
	h.refuse = nil
	h.sleep(1_000)
	h.wantStatus(id, CompleteCommit)
	h.wantStatus("late", PrepareAbort)
}

// Markers that take long are waited for up to a second.
func TestMarkers_SlowOnes(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.manual = true
	token, err := h.end(id, p, withAbort, clientV2)
	h.wantErr(err, nil)
	h.sleep(999)
	if _, answered := h.answers[token]; answered {
		t.Fatal("answered")
	}
	h.sleep(1)
	if o, answered := h.answers[token]; !answered || o.Err != nil {
		t.Fatalf("%v %+v", answered, o)
	}
	h.sleep(10_000)
	h.report(nil)
	h.wantStatus(id, CompleteAbort)
}

// V14: partitions that are not part of the transaction are told so.
func TestVerify(t *testing.T) {
	h := newHarness(t, 2)
	h.wantErr(h.m.VerifyPartition(id, machine.Producer{ID: 1}, "a", 0), kerr.InvalidProducerIDMapping)
	p := h.mustInit(id)
	h.wantErr(h.m.VerifyPartition(id, p, "a", 0), kerr.TransactionAbortable)
	h.wantErr(h.add(id, p, 0, parts("a", 0)), nil)
	h.wantErr(h.m.VerifyPartition(id, p, "a", 0), nil)
	h.wantErr(h.m.VerifyPartition(id, p, "a", 1), kerr.TransactionAbortable)
	h.wantErr(h.m.VerifyPartition(id, p, "b", 0), kerr.TransactionAbortable)
	h.wantErr(h.m.VerifyPartition(id, machine.Producer{ID: p.ID, Epoch: 1}, "a", 0), kerr.ProducerFenced)
	h.wantErr(h.m.VerifyPartition(id, machine.Producer{ID: p.ID + 1}, "a", 0), kerr.InvalidProducerIDMapping)
	h.mustEnd(id, p, withCommit, clientV1)
	h.wantErr(h.m.VerifyPartition(id, p, "a", 0), kerr.TransactionAbortable)
}
