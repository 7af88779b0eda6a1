package delivery_test

import (
	"fmt"
	"slices"
	"testing"

	"sluice/broker/config"
	"sluice/broker/share/delivery"
	"sluice/broker/share/ordertest"
)

// worker is a client that polls many jobs, runs them in turn whether or not their locks have expired,
// and accepts them all at the end.
type worker struct {
	name         string
	maxJobs      int64
	pace         *delivery.Pace // nil if it has chosen maxJobs
	jobMs        int64
	fetchesAhead bool // it fetches the next poll while it runs one, as franz-go does
	hangs        bool // in its first job, for ever

	busyUntilMs int64
	ahead, poll []received // fetched, and being run
	started     int        // the jobs of poll that it has started
}

type received struct {
	offset int64
	atMs   int64 // of the fetch
}

// workersModel records what the workers of a queue with key order run.
type workersModel struct {
	*queueModel
	workers []*worker
	history []ordertest.Run
	// quickBelow is the first offset whose job takes its worker's jobMs. The earlier ones take 1 ms.
	quickBelow int64
	// holdMs is, for each job that a worker has accepted or that has had its last delivery, for how long
	// from a fetch the queue must still hold its key for another worker.
	holdMs map[int64]int64
}

func newWorkersModel(t *testing.T, seed uint64, rules delivery.Rules, maxKeys, rounds int64) *workersModel {
	m := &workersModel{queueModel: newQueueModel(t, seed, config.Queue{KeyOrder: true}, rules), holdMs: map[int64]int64{}}
	keys := 1 + m.rng.Int64N(maxKeys)
	for offset := range rounds * keys {
		m.jobs = append(m.jobs, &job{Offset: offset, Key: fmt.Append(nil, offset%keys), present: true})
	}
	m.scan(rounds*keys, delivery.Relaxed)
	for i := range 1 + m.rng.IntN(4) {
		m.workers = append(m.workers, &worker{
			name: fmt.Sprint(i), maxJobs: 10 + m.rng.Int64N(60), jobMs: 1 + m.rng.Int64N(12),
			fetchesAhead: m.rng.IntN(3) == 0, busyUntilMs: m.rng.Int64N(3 * rules.LockMs),
		})
	}
	return m
}

func (m *workersModel) fetch(w *worker) {
	if len(w.ahead) > 0 {
		return
	}
	m.take("idle", 0)
	rules, jobs, lockMs := m.rules, w.maxJobs, int64(0)
	if w.pace != nil {
		jobs, lockMs = w.pace.Allow(m.nowMs, rules)
	}
	for _, g := range m.q.Acquire(m.nowMs, rules, delivery.Prolonged(delivery.Demand{Member: w.name, MaxRecords: min(jobs, w.maxJobs)}, lockMs)) {
		for offset := g.First; offset <= g.Last; offset++ {
			w.ahead = append(w.ahead, received{offset, m.nowMs})
			if g.Deliveries == rules.DeliveryLimit {
				m.holdMs[offset] = 0
			}
		}
	}
	if n := len(w.ahead); n > 0 && w.pace != nil {
		w.pace.Delivered(delivery.Poll{Jobs: int64(n), LastOffset: w.ahead[n-1].offset, AtMs: m.nowMs, LockMs: lockMs})
	}
}

func (m *workersModel) acceptPoll(w *worker) {
	for _, r := range w.poll {
		_, holder := m.w.Delivery(r.offset)
		inTime := holder == w.name
		if _, accepted := m.holdMs[r.offset]; inTime {
			m.holdMs[r.offset] = 0
		} else if !accepted {
			m.holdMs[r.offset] = m.rules.LockMs + m.nowMs - r.atMs
		}
		if w.pace != nil {
			w.pace.Answered(m.nowMs, m.rules, 0, acks(r.offset, delivery.Accept))
		}
		if err := m.answer(w.name, r.offset, delivery.Accept); inTime && err != nil {
			m.t.Fatalf("accepting job %d in time: %v", r.offset, err)
		}
	}
	w.poll, w.started = nil, 0
}

func (m *workersModel) work(w *worker) {
	if len(w.poll) > 0 && w.fetchesAhead {
		m.fetch(w)
	}
	if m.nowMs < w.busyUntilMs || w.hangs && w.started > 0 {
		return
	}
	if w.started == len(w.poll) {
		m.acceptPoll(w)
		m.fetch(w)
		w.poll, w.ahead = w.ahead, nil
	}
	if len(w.poll) > 0 {
		next := w.poll[w.started]
		w.started++
		run := ordertest.Run{Key: string(m.jobs[next.offset].Key), Job: next.offset}
		overtaken := slices.ContainsFunc(m.history, func(r ordertest.Run) bool { return r.Key == run.Key && r.Job > run.Job })
		if holdMs, ended := m.holdMs[run.Job]; overtaken && (!ended || m.nowMs-next.atMs < holdMs) {
			m.t.Fatalf("job %d starts after the key's next one, although it was fetched only %d ms ago", run.Job, m.nowMs-next.atMs)
		}
		m.history = append(m.history, run)
		w.busyUntilMs = m.nowMs + w.jobMs
		if next.offset < m.quickBelow {
			w.busyUntilMs = m.nowMs + 1
		}
	}
}

// drain runs the workers until the queue is empty, and they have run all that they have fetched.
func (m *workersModel) drain() {
	for busy := true; busy; m.nowMs++ {
		if m.nowMs == 1000*m.rules.LockMs {
			m.t.Fatalf("stalled at offset %d, after %d runs", m.w.StartOffset(), len(m.history))
		}
		m.w.Expire(m.nowMs, m.rules)
		m.take("idle", 0)
		m.w.Archive(m.w.DeadLetters(100))
		busy = m.w.StartOffset() < int64(len(m.jobs))
		for _, w := range m.workers {
			m.work(w)
			busy = busy || len(w.poll) > 0 && !w.hangs
		}
	}
}

func (m *workersModel) checkOnceInOrder() {
	if err := ordertest.CheckOnceInOrder(m.history); err != nil || len(m.history) != len(m.jobs) {
		m.t.Errorf("%d runs of %d jobs: %v", len(m.history), len(m.jobs), err)
	}
}

func workersRules(lockMs int64, limit int16) delivery.Rules {
	return delivery.Rules{LockMs: lockMs, DeliveryLimit: limit, Window: 2000, DeadLetters: true}
}

func TestWorkersModel_PollsWithinTheLockRunOnceInOrder(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newWorkersModel(t, seed, workersRules(100, 5), 70, 3)
			for _, w := range m.workers {
				w.maxJobs = min(w.maxJobs, (m.rules.LockMs-1)/w.jobMs/2) // a poll that is fetched ahead waits for another
			}
			m.drain()
			m.checkOnceInOrder()
		})
	}
}

// The workers differ in speed and join at any time, and the jobs turn slow at any offset. Two first polls
// fit in the lock, since jobs take at most 12 ms.
func TestWorkersModel_WorkersAtTheirDefaultsRunOnceInOrder(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newWorkersModel(t, seed, workersRules(200, 5), 300, 5)
			m.quickBelow = m.rng.Int64N(int64(len(m.jobs)))
			for _, w := range m.workers {
				w.maxJobs = 500
				w.pace = &delivery.Pace{}
			}
			m.drain()
			m.checkOnceInOrder()
		})
	}
}

// After a late acceptance, the key waits for another worker's lock and for as long as the accepting worker
// took; work checks that. The queue must also become empty, even without a delivery limit and beside a
// worker that hangs.
func TestWorkersModel_LateAcceptanceHoldsTheKey(t *testing.T) {
	for seed := range *seeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := newWorkersModel(t, seed, workersRules(100, []int16{5, delivery.Unlimited}[seed%2]), 70, 3)
			if seed%8 < 2 {
				m.workers = append(m.workers, &worker{name: "hung", maxJobs: 500, hangs: true})
			}
			m.drain()
		})
	}
}
