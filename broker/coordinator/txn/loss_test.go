package txn

import (
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// check tells the machine that a partition has p, and returns what it says of that producer.
func (h *harness) check(p machine.Producer) losswire.Producer {
	h.t.Helper()
	found, effects := h.m.CheckProducers(map[record.ProducerID]record.ProducerEpoch{p.ID: p.Epoch})
	h.apply(effects)
	if len(found) != 1 {
		h.t.Fatalf("found %+v", found)
	}
	return found[0]
}

func (h *harness) wantChecked(p machine.Producer, want losswire.Producer) {
	h.t.Helper()
	want.ID = p.ID
	if diff := cmp.Diff(want, h.check(p)); diff != "" {
		h.t.Fatalf("(-want +got):\n%s", diff)
	}
}

// endAt ends a transaction of version 1 in t-0, whose marker goes to an offset.
func (h *harness) endAt(p machine.Producer, commit bool, offset int64) losswire.End {
	h.t.Helper()
	h.manual = true
	h.wantErr(h.add("x", p, 0, parts("t", 0)), nil)
	_, err := h.end("x", p, commit, clientV1)
	h.wantErr(err, nil)
	at := []losswire.Position{{Topic: uuid.UUID{1}, LeaderEpoch: 2, Offset: offset}}
	h.m.MarkersLocated("x", h.markers[0].Attempt-1, []losswire.Position{{Offset: -1}}) // the late result of an earlier attempt
	h.m.MarkersLocated("x", h.markers[0].Attempt, at)
	h.report(nil)
	return losswire.End{Commit: commit, Epoch: p.Epoch - 1, Partitions: losswire.Partitions{}, Markers: at}
}

var onlyT0 = losswire.Partitions{"t": {0}}

func TestCheckProducers_AHigherEpochGivesTheNextProducerANewID(t *testing.T) {
	for name, ongoing := range map[string]bool{"idle": false, "ongoing": true} {
		t.Run(name, func(t *testing.T) {
			h := newHarness(t, 2)
			h.mustInit("other")
			before := h.mustInit("x")
			if ongoing {
				h.wantErr(h.add("x", before, 2, parts("t", 0)), nil)
			}
			zombie := machine.Producer{ID: before.ID, Epoch: before.Epoch + 1}
			h.check(zombie)
			h.reload()
			for _, p := range []machine.Producer{before, zombie} {
				h.wantErr(h.add("x", p, 2, parts("t", 0)), kerr.ProducerFenced)
			}
			if ongoing {
				_, err := h.init("x", nil)
				h.wantErr(err, kerr.ConcurrentTransactions)
			}
			if next := h.mustInit("x"); next.ID == before.ID {
				t.Errorf("the next producer is %+v", next)
			}
		})
	}
}

func TestCheckProducers_ChangesNothingElse(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.wantErr(h.add("x", p, 2, parts("t", 0)), nil)
	records := len(h.log)
	h.wantChecked(p, losswire.Producer{Ongoing: onlyT0, Unsure: true})

	h.manual = true
	_, err := h.end("x", p, withCommit, clientV2)
	h.wantErr(err, nil)
	h.wantChecked(machine.Producer{ID: p.ID, Epoch: 9}, losswire.Producer{Epoch: 1, Ending: onlyT0, Unsure: true})
	if len(h.log) != records+1 {
		t.Errorf("%d records besides the decision", len(h.log)-records-1)
	}
}

func TestCheckProducers_RemembersTheLastCommitAndAbort(t *testing.T) {
	t.Run("version 2", func(t *testing.T) {
		h := newHarness(t, 2)
		p := h.mustInit("x")
		for _, commit := range []bool{withCommit, withAbort, withCommit} {
			h.wantErr(h.add("x", p, 2, parts("t", 0)), nil)
			p = h.mustEnd("x", p, commit, clientV2)
		}
		h.reload()
		p = h.mustInit("x")
		ended := []losswire.End{{Commit: true, Epoch: 2, Partitions: onlyT0}, {Epoch: 1, Partitions: onlyT0}}
		if diff := cmp.Diff(ended, h.check(p).Ended); diff != "" {
			t.Errorf("(-want +got):\n%s", diff)
		}
		h.sleep(2 * h.cfg.IDExpirationCheckMs)
		if ended := h.check(p).Ended; ended != nil {
			t.Errorf("an idle id keeps %+v", ended)
		}
	})
	t.Run("version 1", func(t *testing.T) {
		h := newHarness(t, 2)
		p := h.mustInit("x")
		aborted := h.endAt(p, withAbort, 10)
		h.endAt(p, withCommit, 20)
		committed := h.endAt(p, withCommit, 30)
		h.wantErr(h.add("x", p, 0, parts("t", 0)), nil)
		h.reload()
		h.wantChecked(p, losswire.Producer{Ongoing: onlyT0, Unsure: true, Ended: []losswire.End{committed, aborted}})
		committed = h.endAt(p, withCommit, 40)
		h.wantChecked(p, losswire.Producer{Ended: []losswire.End{committed, aborted}})
	})
}

func TestCheckProducers_ACommitSaysWhereItsTransactionBegan(t *testing.T) {
	type at = losswire.Position
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.manual = true
	// starts runs a transaction, and returns what a coordinator says whose log ends with the decision.
	starts := func(commit bool, verify func()) []at {
		h.wantErr(h.add("x", p, 0, parts("t", 0)), nil)
		verify()
		h.wantErr(h.add("x", p, 0, parts("t", 1)), nil)
		_, err := h.end("x", p, commit, clientV1)
		h.wantErr(err, nil)
		next := h.replayed()
		next.Loaded(h.nowMs)
		found, _ := next.CheckProducers(map[record.ProducerID]record.ProducerEpoch{p.ID: p.Epoch})
		if found[0].Restored != commit || h.check(p).Restored {
			t.Errorf("only a commit from the log is restored: %+v", found[0])
		}
		h.report(nil)
		return found[0].Starts
	}
	locate := func(all ...at) func() { return func() { h.m.StartsLocated("x", p, all) } }
	want := func(got []at, want ...at) {
		t.Helper()
		if !slices.Equal(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	}

	first, second, third := at{LeaderEpoch: 1, Offset: 20}, at{LeaderEpoch: 1, Offset: 30}, at{LeaderEpoch: 2, Offset: 10}
	want(starts(withCommit, locate(first, second)), second)
	want(starts(withCommit, locate(second, first)), second)
	want(starts(withCommit, locate(first, third, second)), third)
	others := []at{first, {Partition: 1}, {Topic: uuid.UUID{1}}}
	want(starts(withCommit, locate(others...)), others...)
	want(starts(withAbort, locate(first)))

	locate(first)() // between two transactions
	want(starts(withCommit, func() {
		h.m.StartsLocated("unknown", p, others)
		h.m.StartsLocated("x", machine.Producer{ID: p.ID, Epoch: p.Epoch - 1}, others)
	}))

	wide := make([]at, maxStarts+1)
	for i := range wide {
		wide[i].Partition = int32(i)
	}
	want(starts(withCommit, locate(wide...)), wide[:maxStarts]...)
}

func TestCheckProducers_RemembersTheLastAbortOfEachPartition(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.manual = true
	aborts := []losswire.Position{{Partition: 0, Offset: 10}, {Partition: 1, Offset: 20}, {Partition: 1, Offset: 30}}
	for _, at := range aborts {
		h.wantErr(h.add("x", p, 0, parts("t", at.Partition)), nil)
		_, err := h.end("x", p, withAbort, clientV1)
		h.wantErr(err, nil)
		h.m.MarkersLocated("x", h.markers[0].Attempt, []losswire.Position{at})
		h.report(nil)
	}
	h.reload()
	if diff := cmp.Diff([]losswire.Position{aborts[2], aborts[0]}, h.check(p).Ended[0].Markers); diff != "" {
		t.Errorf("(-want +got):\n%s", diff)
	}
}

func TestCheckProducers_TracksOnlyTheFirstEpochAfterALoad(t *testing.T) {
	h := newHarness(t, 2)
	h.mustInit("x")
	h.wantChecked(h.mustInit("x"), losswire.Producer{Epoch: 1})
	h.reload()
	p := h.mustInit("x")
	h.wantErr(h.add("x", p, 0, parts("t", 0, 1)), nil)
	h.wantChecked(p, losswire.Producer{Epoch: 2, Ongoing: losswire.Partitions{"t": {0, 1}}, Verified: losswire.Partitions{}})
	h.wantErr(h.m.VerifyPartition("x", p, "t", 0), nil)
	h.wantErr(h.add("x", p, 2, parts("u", 0)), nil)
	if got := h.check(p).Verified; !cmp.Equal(got, losswire.Partitions{"t": {0}, "u": {0}}) {
		t.Errorf("verified: %v", got)
	}
	if got := h.check(h.mustEnd("x", p, withCommit, clientV2)).Verified; got != nil {
		t.Errorf("verified in the next epoch: %v", got)
	}
}

func TestCheckProducers_TracksTheTransactionsThatBeginInALoadedEpoch(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	join := func(partition int32, want losswire.Partitions) {
		t.Helper()
		h.wantErr(h.add("x", p, 0, parts("t", partition)), nil)
		h.wantErr(h.m.VerifyPartition("x", p, "t", partition), nil)
		if got := h.check(p).Reopened; !cmp.Equal(got, want) {
			t.Errorf("reopened: %v, want %v", got, want)
		}
	}
	join(0, nil)
	h.reload()
	join(1, nil) // an earlier coordinator has opened partition 0 to this transaction
	h.mustEnd("x", p, withAbort, clientV1)
	join(2, losswire.Partitions{"t": {2}})
	h.mustEnd("x", p, withCommit, clientV1)
	join(3, losswire.Partitions{"t": {2, 3}})
	h.mustEnd("x", p, withCommit, clientV1)
	p = h.mustInit("x")
	join(4, nil)
}

func TestCheckProducers_TracksNoTransactionOfVersion2(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.reload()
	h.wantErr(h.add("x", p, 2, parts("t", 0)), nil)
	if got := h.check(p).Reopened; got != nil {
		t.Errorf("reopened: %v", got)
	}
}

func TestCheckProducers_AFenceLeavesTheProducerInherited(t *testing.T) {
	h := newHarness(t, 1)
	p := h.mustInit("x")
	h.wantErr(h.add("x", p, 0, parts("t", 0)), nil)
	h.reload()
	h.sleep(2 * 60_000) // the timeout raises the epoch, but no producer has been given it
	h.wantChecked(p, losswire.Producer{Epoch: 1, Unsure: true})
}

func TestCheckProducers_OnlyACommitBeforeVersion2IsRestored(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.wantErr(h.add("x", p, 2, parts("t", 0)), nil)
	h.manual = true
	_, err := h.end("x", p, withCommit, clientV2)
	h.wantErr(err, nil)
	h.reload()
	h.wantChecked(p, losswire.Producer{Epoch: 1, Ending: onlyT0, Unsure: true})
}

func TestCheckProducers_UsesUpTheEpochsOnce(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.wantErr(h.add("x", p, 2, parts("t", 0)), nil)
	h.mustEnd("x", p, withCommit, clientV2)
	zombie := machine.Producer{ID: p.ID, Epoch: lastUsableEpoch + 1}
	h.check(zombie)
	records := len(h.log)
	h.wantChecked(zombie, losswire.Producer{Epoch: lastUsableEpoch, Unsure: true, Ended: []losswire.End{{Commit: true, Partitions: onlyT0}}})
	if len(h.log) != records {
		t.Error("the second check has written a record")
	}
}

// A marker's position says nothing about a transaction of another producer ID.
func TestCheckProducers_ANewProducerIDHasNoEarlierOutcomes(t *testing.T) {
	h := newHarness(t, 2)
	old := h.mustInit("x")
	h.endAt(old, withCommit, 10)
	h.endAt(old, withAbort, 20)
	h.check(machine.Producer{ID: old.ID, Epoch: old.Epoch + 1})
	p := h.mustInit("x")
	h.wantChecked(p, losswire.Producer{})

	h.wantErr(h.add("x", p, 0, parts("t", 1)), nil)
	_, err := h.end("x", p, withAbort, clientV1)
	h.wantErr(err, nil)
	at := []losswire.Position{{Topic: uuid.UUID{1}, Partition: 1, Offset: 30}}
	h.m.MarkersLocated("x", h.markers[0].Attempt, at)
	h.report(nil)
	if got := h.check(p).Ended[0].Markers; !slices.Equal(got, at) {
		t.Errorf("the abort has the markers %+v", got)
	}
}

func TestCheckProducers_KnowsNoOutcomeWithoutPositionsBeforeVersion2(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit("x")
	h.wantErr(h.add("x", p, 0, parts("t", 0)), nil)
	h.mustEnd("x", p, withCommit, clientV1)
	late := []losswire.Position{{Offset: 10}}
	h.m.MarkersLocated("x", 0, late)
	h.m.MarkersLocated("unknown", 0, late)
	h.wantChecked(p, losswire.Producer{})
}

func TestCheckProducers_ForgetsOutcomesAfterAWholeInterval(t *testing.T) {
	for ageMs, want := range map[int64]int{3600_000 - 1: 1, 3600_000: 0} {
		h := newHarness(t, 2)
		p := h.mustInit("x")
		h.sleep(2*h.cfg.IDExpirationCheckMs - ageMs)
		h.endAt(p, withCommit, 10)
		h.sleep(ageMs)
		if ended := h.check(p).Ended; len(ended) != want {
			t.Errorf("after %d ms: %+v", ageMs, ended)
		}
	}
}

func TestParse_TakesNoOtherTagForPositions(t *testing.T) {
	v := kmsg.NewTxnMetadataValue()
	v.State = kmsg.TransactionStateCompleteCommit
	v.UnknownTags.Set(losswire.PositionsTag+1, []byte{1})
	if s, err := parseState(&v); err != nil || s.positions != nil {
		t.Errorf("got %+v, %v", s, err)
	}
}
