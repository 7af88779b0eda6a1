package delivery_test

import (
	"fmt"
	"testing"

	"sluice/broker/config"
	"sluice/internal/broker/share/delivery"
	"sluice/internal/broker/share/ordertest"
	"sluice/protocol/record"
)

// worker is a client at its defaults: it polls many jobs, runs them in turn whether or not their locks
// have expired, and accepts them all at the end.
type worker struct {
	name         string
	maxJobs      int64
	jobMs        int64
	fetchesAhead bool // it fetches the next poll while it runs one, as franz-go does
	hangs        bool // in its first job, for ever

	busyUntilMs int64
	ahead, poll []received // fetched, and being run
	started     []int      // the places in the history of those jobs of poll that it has started
}

type received struct {
	offset int64
	last   bool // the job has no delivery left
	count  int16
}

// workersModel records what the workers of a queue with key order run.
type workersModel struct {
	*queueModel
	workers  []*worker
	history  []ordertest.Run
	accepted map[int64]bool // the jobs that any worker has accepted
}

func newWorkersModel(t *testing.T, seed uint64, limit int16) *workersModel {
	rules := delivery.Rules{LockMs: 100, DeliveryLimit: limit, Window: 2000, DeadLetters: true}
	m := &workersModel{queueModel: newQueueModel(t, seed, config.Queue{KeyOrder: true}, rules), accepted: map[int64]bool{}}
	keys := 1 + m.rng.Int64N(70)
	for offset := range 3 * keys {
		m.jobs = append(m.jobs, &job{Record: record.Record{Offset: offset, Key: fmt.Append(nil, offset%keys)}, present: true})
	}
	m.scan(3*keys, delivery.Relaxed)
	for i := range 1 + m.rng.IntN(4) {
		m.workers = append(m.workers, &worker{
			name: fmt.Sprint(i), maxJobs: 10 + m.rng.Int64N(60), jobMs: 1 + m.rng.Int64N(12),
			fetchesAhead: m.rng.IntN(3) == 0, busyUntilMs: m.rng.Int64N(300),
		})
	}
	return m
}

func (m *workersModel) fetch(w *worker) {
	if len(w.ahead) > 0 {
		return
	}
	for _, g := range m.take(w.name, w.maxJobs) {
		for _, j := range m.jobs[g.First : g.Last+1] {
			j.holder, j.untilMs = w.name, m.nowMs+m.rules.LockMs
			w.ahead = append(w.ahead, received{j.Offset, g.Deliveries == m.rules.DeliveryLimit, g.Deliveries})
		}
	}
}

func (m *workersModel) acceptPoll(w *worker) {
	for i, r := range w.poll {
		j := m.jobs[r.offset]
		inTime := j.holder == w.name && m.nowMs < j.untilMs
		// The queue cannot tell a slow worker from one that hangs, so it waits for only so many deliveries.
		repeated := m.accepted[r.offset] && r.count >= 5
		m.accepted[r.offset] = true
		m.history[w.started[i]].Conclusive = inTime || r.last || repeated
		if err := m.answer(w.name, r.offset, delivery.Accept); inTime && err != nil {
			m.t.Fatalf("accepting job %d in time: %v", r.offset, err)
		}
		if inTime {
			j.untilMs = 0
		}
	}
	w.poll, w.started = nil, nil
}

func (m *workersModel) work(w *worker) {
	if len(w.poll) > 0 && w.fetchesAhead {
		m.fetch(w)
	}
	if m.nowMs < w.busyUntilMs || w.hangs && len(w.started) > 0 {
		return
	}
	if len(w.started) == len(w.poll) {
		m.acceptPoll(w)
		m.fetch(w)
		w.poll, w.ahead = w.ahead, nil
	}
	if len(w.poll) > 0 {
		next := w.poll[len(w.started)]
		w.started = append(w.started, len(m.history))
		m.history = append(m.history, ordertest.Run{Key: string(m.jobs[next.offset].Key), Job: next.offset, Conclusive: next.last})
		w.busyUntilMs = m.nowMs + w.jobMs
	}
}

// drain runs the workers until the queue is empty, and they have run all that they have fetched.
func (m *workersModel) drain() {
	for busy := true; busy; m.nowMs++ {
		if m.nowMs == 1000*m.rules.LockMs {
			m.t.Fatalf("stalled at offset %d, after %d runs", m.w.StartOffset(), len(m.history))
		}
		m.w.Expire(m.nowMs, m.rules)
		m.take("nobody", 0)
		m.w.Archive(m.w.DeadLetters(100))
		busy = m.w.StartOffset() < int64(len(m.jobs))
		for _, w := range m.workers {
			m.work(w)
			busy = busy || len(w.poll) > 0 && !w.hangs
		}
	}
}

func TestWorkersModel_PollsWithinTheLockRunOnceInOrder(t *testing.T) {
	for seed := range *seeds {
		m := newWorkersModel(t, seed, 5)
		for _, w := range m.workers {
			w.maxJobs = min(w.maxJobs, (m.rules.LockMs-1)/w.jobMs/2) // a poll that is fetched ahead waits for another
		}
		m.drain()
		if err := ordertest.CheckOnceInOrder(m.history); err != nil || len(m.history) != len(m.jobs) {
			t.Errorf("seed %d: %d runs of %d jobs: %v", seed, len(m.history), len(m.jobs), err)
		}
	}
}

// The queue must also become empty, even without a delivery limit and beside a worker that hangs.
func TestWorkersModel_LateAcceptanceReversesNoKey(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newWorkersModel(t, seed, []int16{5, delivery.Unlimited}[seed%2])
			if seed%8 < 2 {
				m.workers = append(m.workers, &worker{name: "hung", maxJobs: 500, hangs: true})
			}
			m.drain()
			if err := ordertest.CheckLateAcceptances(m.history); err != nil {
				t.Error(err)
			}
		})
	}
}
