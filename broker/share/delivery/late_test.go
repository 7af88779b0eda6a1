package delivery_test

import (
	"errors"
	"fmt"
	"testing"

	"sluice/broker/config"
	"sluice/broker/share/delivery"
)

// newOverdue returns a queue whose jobs have all timed out with member a.
func newOverdue(t *testing.T, jobs int64) *queueModel {
	return newOverdueWithKeys(t, make([][]byte, jobs)...)
}

// newOverdueWithKeys is newOverdue for a job with each key. Only the first job of a key is delivered.
func newOverdueWithKeys(t *testing.T, keys ...[]byte) *queueModel {
	jobs := int64(len(keys))
	m := newQueueModel(t, 0, config.Queue{KeyOrder: true}, delivery.Rules{LockMs: 100, DeliveryLimit: 5, Window: jobs, DeadLetters: true})
	for offset := range jobs {
		m.jobs = append(m.jobs, &job{Offset: offset, Key: keys[offset], present: true})
	}
	m.scan(jobs, delivery.Relaxed)
	m.take("a", jobs)
	m.pass(m.rules.LockMs)
	return m
}

func (m *queueModel) pass(ms int64) {
	m.nowMs += ms
	m.w.Expire(m.nowMs, m.rules)
	m.take("idle", 0)
}

// wantTake checks the offsets and delivery counts that a member acquires.
func (m *queueModel) wantTake(member, want string) {
	m.t.Helper()
	if got := fmt.Sprint(m.take(member, 10)); got != want {
		m.t.Fatalf("at %d, %s acquires %s, want %s", m.nowMs, member, got, want)
	}
}

func (m *queueModel) acceptInVain(member string, offset int64) {
	m.t.Helper()
	if err := m.answer(member, offset, delivery.Accept); !errors.Is(err, delivery.ErrLate) {
		m.t.Fatalf("%s accepts job %d: %v", member, offset, err)
	}
}

var key = []byte("k")

func TestLate_TheLastAnswerReleasesTheKey(t *testing.T) {
	for _, second := range []string{"b", "a"} { // a worker that fetches ahead gets its own job again
		m := newOverdueWithKeys(t, key, key)
		m.wantTake(second, "[{{0 0} 2}]")
		m.pass(150)
		m.acceptInVain("a", 0)
		m.wantTake("c", "[]")
		m.pass(199) // a has taken 250 ms, and the second lock expired 50 ms before its answer
		m.wantTake("c", "[]")
		m.ack(second, 0, delivery.Accept)
		m.wantTake("c", "[{{1 1} 1}]")
	}
}

func TestLate_AHungWorkerDelaysAKeyForABoundedTime(t *testing.T) {
	const hour = 3_600_000
	for name, c := range map[string]struct{ fetchAfterMs, acceptAfterMs, waitMs int64 }{
		"its lock has expired": {0, 150, 200},  // the acceptance took 250 ms, and the lock expired 50 ms before
		"it has the lock":      {50, 20, 250},  // the acceptance took 170 ms, and the lock has 80 ms left
		"both saw an outage":   {0, 1000, 200}, // the outage is not waited for again
		"at most five minutes": {hour, 100, 300_000},
	} {
		t.Run(name, func(t *testing.T) {
			m := newOverdueWithKeys(t, key, key)
			m.pass(c.fetchAfterMs)
			m.take("hung", 1)
			m.pass(c.acceptAfterMs)
			m.acceptInVain("a", 0)
			m.pass(c.waitMs - 1)
			m.wantTake("a", "[]")
			m.pass(1)
			m.wantTake("a", "[{{1 1} 1}]")
		})
	}
}

func TestLate_OnlyTheFirstAcceptanceProlongsTheWait(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	for _, member := range []string{"b", "hung"} {
		m.take(member, 1)
		m.pass(100)
	}
	m.acceptInVain("a", 0) // after 300 ms
	m.pass(299)
	m.acceptInVain("b", 0)
	m.pass(1)
	m.wantTake("a", "[{{1 1} 1}]")
}

// The share coordinator stores no locks, and the job's TTL must not make it a dead letter meanwhile.
func TestLate_ALockIsRestoredBeforeItsTimeoutIsSaved(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	m.take("b", 1)
	m.nowMs += 100
	m.w.Expire(m.nowMs, m.rules)
	m.acceptInVain("a", 0)
	if saved := fmt.Sprint(m.w.Changes().Batches); saved != "[{0 0 0 2}]" {
		t.Errorf("saves %s, want an available job", saved)
	}
	m.wantTake("c", "[]")
	if m.q.Ready() != 0 {
		t.Error("the job counts as ready")
	}
}

func TestLate_AnExpiredLockIsNotHeld(t *testing.T) {
	m := newOverdue(t, 2)
	m.take("b", 1)
	if m.w.Holds("a") || !m.w.Holds("b") {
		t.Errorf("a holds a lock: %t, b: %t", m.w.Holds("a"), m.w.Holds("b"))
	}
}

func TestLate_ALeaseIsNotProlonged(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	m.q.Acquire(m.nowMs, m.rules, delivery.Demand{Member: "sqs", Lease: true, MaxRecords: 1})
	m.acceptInVain("a", 0)
	m.pass(100)
	m.wantTake("a", "[{{1 1} 1}]")
}

// One job that hangs its worker must not use up the deliveries of the others in its poll.
func TestLate_ExpiredJobsComeInSmallerPolls(t *testing.T) {
	m := newOverdue(t, 8)
	for _, want := range []string{"[{{0 7} 2}]", "[{{0 7} 3}]", "[{{0 3} 4}]", "[{{0 0} 5}]"} {
		m.wantTake("b", want)
		m.pass(100)
	}
}

func TestLate_ARejectionOverridesAnAwaitedAcceptance(t *testing.T) {
	m := newOverdueWithKeys(t, key)
	m.take("b", 1)
	m.acceptInVain("a", 0)
	m.ack("b", 0, delivery.Reject)
	if !m.q.Dying() {
		t.Error("the job gets no dead letter")
	}
}

func TestLate_NothingWaitsForAWorkerThatHasGone(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	m.take("b", 1)
	m.acceptInVain("a", 0)
	m.w.ReleaseAll(m.rules, "a")
	m.wantTake("c", "[]")
	m.w.ReleaseAll(m.rules, "b")
	m.wantTake("c", "[{{1 1} 1}]")
}

func TestLate_AKeyGoesOnOnceTheAwaitedWorkersHaveGone(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	for _, member := range []string{"b", "c"} {
		m.take(member, 1)
		m.pass(100)
	}
	m.acceptInVain("a", 0)
	m.pass(0)
	m.w.ReleaseAll(m.rules, "b")
	m.wantTake("a", "[]")
	m.w.ReleaseAll(m.rules, "c")
	m.wantTake("a", "[{{1 1} 1}]")
}

func TestLate_OnlyAVerdictEndsTheWait(t *testing.T) {
	for ackType, want := range map[int8]string{delivery.Release: "[{{1 1} 1}]", delivery.Renew: "[]"} {
		m := newOverdueWithKeys(t, key, key)
		m.rules.Renew = true
		m.take("b", 1)
		m.pass(100)
		m.acceptInVain("a", 0)
		m.ack("b", 0, ackType)
		m.wantTake("a", want)
	}
}

// a hangs. If it were as quick as b, it would have answered by now.
func TestLate_AJobThatIsLongerThanTheLockOutlastsAHungWorker(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	m.take("b", 1)
	m.pass(150)
	m.ack("b", 0, delivery.Accept)
	m.wantTake("b", "[{{1 1} 1}]")
}

func TestLate_AJobWithoutAKeyAwaitsNoAnswer(t *testing.T) {
	m := newOverdueWithKeys(t, nil)
	m.take("b", 1)
	m.pass(100)
	m.ack("a", 0, delivery.Accept)
}

func TestLate_AnAcceptedJobGetsNoDeadLetter(t *testing.T) {
	m := newOverdueWithKeys(t, key, key)
	m.rules.DeliveryLimit = 2
	m.take("b", 1)
	m.acceptInVain("a", 0)
	m.pass(200)
	m.wantTake("a", "[{{1 1} 1}]") // a dying job would hold its key
}

// take acquires once all changes are saved.
func (m *queueModel) take(member string, jobs int64) []delivery.Grant {
	revision, _ := m.w.Unsaved()
	m.w.Saved(revision)
	m.q.Advance(m.nowMs, m.rules)
	return m.q.Acquire(m.nowMs, m.rules, delivery.Demand{Member: member, MaxRecords: jobs})
}

func TestLate_OnePollWithMixedAnswers(t *testing.T) {
	m := newOverdue(t, 6)
	unsent := m.take("b", 1)
	m.take("a", 2)
	err := m.answer("a", 0, delivery.Accept, delivery.Release, delivery.Accept, delivery.Accept, delivery.Reject, delivery.Accept)
	m.q.Revoke(m.nowMs, "b", unsent, false)
	if left := fmt.Sprint(m.take("c", 6)); !errors.Is(err, delivery.ErrLate) || left != "[{{1 1} 3} {{4 4} 2}]" {
		t.Errorf("%s is left after %v", left, err)
	}
}

func TestLate_AfterAnotherWorkersVerdict(t *testing.T) {
	m := newOverdue(t, 3)
	m.take("b", 3)
	m.ack("b", 1, delivery.Accept)
	m.ack("b", 2, delivery.Reject)
	m.take("b", 0)
	m.w.Archive(m.w.DeadLetters(1))
	m.ack("a", 1, delivery.Accept)
	if err := m.answer("a", 2, delivery.Accept); !errors.Is(err, delivery.ErrLate) {
		t.Errorf("accepting a job that has a dead letter: %v", err)
	}
}

func TestLate_RemembersOnlyTheLargestFetch(t *testing.T) {
	m := newOverdue(t, 10_001)
	m.ack("a", 1, delivery.Accept)
	if err := m.answer("a", 0, delivery.Accept); err == nil {
		t.Error("the oldest lock is still remembered")
	}
}

// A config change rebuilds the queue, which then has no entry to block the accepted job's key.
func TestQueue_AcceptanceBeforeTheScanIsSavedBeforeTheKeysNextJob(t *testing.T) {
	m := newQueueModel(t, 0, config.Queue{KeyOrder: true}, delivery.Rules{LockMs: 100, DeliveryLimit: 5, Window: 20})
	for offset := range int64(2) {
		m.jobs = append(m.jobs, &job{Offset: offset, Key: []byte("k"), present: true})
	}
	m.scan(2, delivery.Relaxed)
	m.take("a", 1)
	m.rebuild()
	m.ack("a", 0, delivery.Accept)
	m.scan(2, delivery.Relaxed)
	if m.q.Deliverable() {
		t.Error("the next job is deliverable before the save")
	}
	if len(m.take("a", 1)) == 0 {
		t.Error("the next job is not delivered after the save")
	}
}
