package txn

import (
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/record"
)

// V12 (a): the timeout must be positive and within the limit.
func TestV12_TimeoutBounds(t *testing.T) {
	h := newHarness(t, 2)
	for timeoutMs, want := range map[int32]*kerr.Error{3_600_000: kerr.InvalidTransactionTimeout, 0: kerr.InvalidTransactionTimeout, -1: kerr.InvalidTransactionTimeout, 900_001: kerr.InvalidTransactionTimeout, 900_000: nil, 1: nil} {
		_, err := h.initWith(InitRequest{TransactionalID: fmt.Sprint(timeoutMs), TimeoutMs: timeoutMs})
		h.wantErr(err, want)
	}
}

// V12 (b): a transaction that takes too long is aborted, and its producer fenced.
func TestV12_TimeOut(t *testing.T) {
	for _, version := range []int16{0, 1, 2} {
		h := newHarness(t, version)
		p := h.mustInit(id)
		h.wantErr(h.add(id, p, version, parts("a", 0)), nil)
		h.sleep(30_000)
		h.wantErr(h.add(id, p, version, parts("a", 1)), nil) // does not make it longer
		h.sleep(30_000)
		h.wantStatus(id, Ongoing)
		h.manual = true
		h.sleep(1)
		h.wantStatus(id, PrepareAbort)
		m := h.markers[0]
		if m.Commit || m.Producer.Epoch != p.Epoch+1 || (m.TransactionVersion >= 2) != (version >= 2) {
			t.Errorf("%+v", m)
		}
		h.report(nil)
		h.manual = false
		h.wantStatus(id, CompleteAbort)
		for _, v2 := range []bool{false, version >= 2} {
			_, err := h.end(id, p, withCommit, v2)
			h.wantErr(err, kerr.ProducerFenced)
		}
		h.wantErr(h.m.VerifyPartition(id, p, "a", 0), kerr.ProducerFenced)
		next := h.mustInit(id)
		if next.ID != p.ID || next.Epoch != p.Epoch+2 {
			t.Errorf("%+v", next)
		}
	}
}

func TestTimeOut_VeryShortTimeoutsGetASecond(t *testing.T) {
	h := newHarness(t, 2)
	p, err := h.initWith(InitRequest{TransactionalID: id, TimeoutMs: 100})
	h.wantErr(err, nil)
	h.wantErr(h.add(id, p.Producer, 2, parts("a", 0)), nil)
	h.sleep(1000)
	h.wantStatus(id, Ongoing)
	h.sleep(1)
	h.wantStatus(id, CompleteAbort)
}

func TestTimeOut_FrequentChecksLeaveNoGrace(t *testing.T) {
	h := newHarness(t, 2)
	h.cfg.TimeoutCheckMs = 200
	p, err := h.initWith(InitRequest{TransactionalID: id, TimeoutMs: 300})
	h.wantErr(err, nil)
	h.wantErr(h.add(id, p.Producer, 2, parts("a", 0)), nil)
	h.sleep(300)
	h.wantStatus(id, Ongoing)
	h.sleep(1)
	h.wantStatus(id, CompleteAbort)
}

// A transaction that is open at a load still times out: at its time, or one interval after the load.
func TestTimeOut_AfterALoad(t *testing.T) {
	for _, test := range []struct {
		loadedMs, lastsMs int64 // from the transaction's start
		intervalMs        int32
	}{
		{loadedMs: 0, lastsMs: 60_000},
		{loadedMs: 30_000, lastsMs: 60_000},
		{loadedMs: 59_000, lastsMs: 69_000},
		{loadedMs: 100_000, lastsMs: 110_000},
		{loadedMs: 100_000, lastsMs: 100_500, intervalMs: 500},
	} {
		h := newHarness(t, 2)
		h.cfg.TimeoutCheckMs = test.intervalMs
		h.wantErr(h.add(id, h.mustInit(id), 2, parts("a", 0)), nil)
		h.nowMs += test.loadedMs
		h.reload()
		h.sleep(test.lastsMs - test.loadedMs)
		h.wantStatus(id, Ongoing)
		h.sleep(1)
		h.wantStatus(id, CompleteAbort)
	}
}

func TestTimeOut_SparesACommitThatHasWaitedForTheCoordinator(t *testing.T) {
	for _, version := range []int16{0, 2} {
		h := newHarness(t, version)
		p := h.mustInit(id)
		h.wantErr(h.add(id, p, version, parts("a", 0)), nil)
		h.nowMs += 90_000
		h.reload()
		h.sleep(1000)
		h.mustEnd(id, p, withCommit, version == 2)
		h.sleep(60_000)
		h.wantStatus(id, CompleteCommit)
		if len(h.timedOut) > 0 {
			t.Errorf("reported %+v", h.timedOut)
		}
	}
}

func TestAbortOverdue_DoesNotWaitForTheGraceOfALoad(t *testing.T) {
	h := newHarness(t, 2)
	h.wantErr(h.add("old", h.mustInit("old"), 2, parts("a", 0)), nil)
	h.nowMs += 59_000
	h.wantErr(h.add("new", h.mustInit("new"), 2, parts("a", 0)), nil)
	h.nowMs += 2000
	h.reload()
	h.manual = true
	for range 2 { // the second call must leave the timer of the markers alone
		if h.m.AbortOverdue(h.nowMs) {
			t.Error("done before the markers are written")
		}
		h.sleep(0)
	}
	h.report(nil)
	h.wantStatus("old", CompleteAbort)
	h.wantStatus("new", Ongoing)
	if !h.m.AbortOverdue(h.nowMs) {
		t.Error("not done after the abort")
	}
}

// A coordinator that has been replaced cannot commit its abort, and must not report a loss.
func TestTimeOut_IsReportedOnceItsAbortIsCommitted(t *testing.T) {
	for _, epoch := range []record.ProducerEpoch{5, lastUsableEpoch} {
		h := newHarness(t, 2)
		h.mustInit(id)
		h.wantErr(h.add(id, h.skipTo(id, epoch), 2, parts("b", 0), parts("a", 1)), nil)
		h.holdCommits = true
		h.sleep(60_001)
		if epoch == lastUsableEpoch {
			e, err := h.m.AbortTimedOut(h.nowMs, id, 7777)
			h.wantErr(err, nil)
			h.apply(e)
		}
		if len(h.timedOut) > 0 {
			t.Errorf("reported %+v before the commit", h.timedOut)
		}
		h.commit(nil)
		h.wantErr(h.add(id, h.mustInit(id), 2, parts("a", 0)), nil)
		_, err := h.init(id, nil) // an abort for another reason
		h.wantErr(err, kerr.ConcurrentTransactions)
		want := []TimedOut{{TransactionalID: id, AgeMs: 60_001, TimeoutMs: 60_000, Partitions: Partitions{parts("a", 1), parts("b", 0)}}}
		if diff := cmp.Diff(want, h.timedOut); diff != "" {
			t.Error(diff)
		}
	}
}

// A timeout with used up epochs needs a producer id, which may take a while to get.
func TestTimeOut_EpochsAreUsedUp(t *testing.T) {
	h := newHarness(t, 2)
	h.mustInit(id)
	p := h.skipTo(id, lastUsableEpoch)
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.sleep(62_500)
	h.wantStatus(id, Ongoing)
	if len(h.wantIDs) != 3 {
		t.Errorf("asked for an id %d times", len(h.wantIDs))
	}
	e, err := h.m.AbortTimedOut(h.nowMs, id, 7777)
	h.wantErr(err, nil)
	h.apply(e)
	h.wantStatus(id, CompleteAbort)
	h.wantIdentity(id, machine.Producer{ID: 7777, Epoch: 0})
	e, err = h.m.AbortTimedOut(h.nowMs, id, 8888) // a second answer
	h.wantErr(err, nil)
	h.apply(e)
	h.wantIdentity(id, machine.Producer{ID: 7777, Epoch: 0})
}

// Transactional ids are forgotten a week after their last transaction, never within one.
func TestIDExpiry(t *testing.T) {
	h := newHarness(t, 2)
	h.mustInit("idle")
	p := h.mustInit("used")
	open := h.mustInit("open")
	week := h.cfg.IDExpirationMs
	h.sleep(week / 2)
	h.wantErr(h.add("used", p, 2, parts("a", 0)), nil)
	h.mustEnd("used", p, withCommit, clientV2)
	h.sleep(week/2 - 1)
	h.manual = true
	h.wantErr(h.add("open", open, 2, parts("a", 0)), nil)
	h.sleep(h.cfg.IDExpirationCheckMs)
	if h.m.transactions["idle"] != nil || h.m.transactions["used"] == nil || h.m.transactions["open"] == nil {
		t.Fatalf("%+v", states(h.m, 2))
	}
	h.wantErr(h.add("idle", p, 2, parts("a", 0)), kerr.InvalidProducerIDMapping)
	h.sleep(3 * week)
	if len(h.m.transactions) != 1 {
		t.Fatalf("%+v", states(h.m, 2))
	}
	h.reload()
	if len(h.m.transactions) != 1 {
		t.Fatalf("%+v", states(h.m, 2))
	}
}

// When the clock is set, transactions have as long as they had, also those that get another partition after that, or need a producer id to be aborted.
func TestClockMoved(t *testing.T) {
	for _, byMs := range []int64{3600_000, -3600_000} {
		for _, epoch := range []record.ProducerEpoch{5, lastUsableEpoch} {
			t.Run(fmt.Sprintf("by %d ms in epoch %d", byMs, epoch), func(t *testing.T) {
				h := newHarness(t, 2)
				h.nowMs += 7200_000
				h.mustInit(id)
				p := h.skipTo(id, epoch)
				h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
				h.nowMs += byMs
				h.m.ClockMoved(byMs)
				h.wantErr(h.add(id, p, 2, parts("a", 1)), nil)
				h.sleep(60_000)
				h.wantStatus(id, Ongoing)
				h.sleep(1)
				if len(h.wantIDs) > 0 {
					e, err := h.m.AbortTimedOut(h.nowMs, id, 7777)
					h.wantErr(err, nil)
					h.apply(e)
				}
				h.wantStatus(id, CompleteAbort)
			})
		}
	}
}

// Neither markers that are to be tried again nor who waits for them have to wait for the clock to catch up.
func TestClockMoved_WhileMarkersAreTriedAgain(t *testing.T) {
	for _, byMs := range []int64{3600_000, -3600_000} {
		h := newHarness(t, 2)
		h.nowMs += 7200_000
		p := h.mustInit(id)
		h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
		h.manual = true
		token, err := h.end(id, p, withCommit, clientV2)
		h.wantErr(err, nil)
		h.report(Partitions{parts("a", 0)})
		h.nowMs += byMs
		h.m.ClockMoved(byMs)
		h.sleep(20)
		if len(h.markers) != 1 {
			t.Errorf("by %d ms: %d markers after the time to wait", byMs, len(h.markers))
		}
		h.sleep(979)
		if _, answered := h.answers[token]; answered {
			t.Errorf("by %d ms: answered too early", byMs)
		}
		h.sleep(1)
		if _, answered := h.answers[token]; !answered {
			t.Errorf("by %d ms: not answered", byMs)
		}
	}
}

func TestTimeOut_CountsFromTheFirstPartitionAfterAReload(t *testing.T) {
	h := newHarness(t, 2)
	p := h.mustInit(id) // with a timeout of a minute
	h.wantErr(h.add(id, p, 2, parts("a", 0)), nil)
	h.sleep(40_000)
	h.wantErr(h.add(id, p, 2, parts("a", 1)), nil)
	h.log = h.log[len(h.log)-1:] // compaction keeps only the last record
	h.reload()
	h.sleep(20_001)
	h.wantStatus(id, CompleteAbort)
}
