package queues

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/addon/queue"
	"sluice/internal/addon/queue/jobtext"
	"sluice/internal/broker/share/ordertest"
)

// Real workers at their defaults pass the checks of the delivery model.
func TestKeyOrder(t *testing.T) {
	const keys = 60
	for name, command := range defaultWorkers(t) {
		t.Run(name+"/polls within the lock", func(t *testing.T) {
			t.Parallel()
			const lock = 10 * time.Minute
			q := newDefaultQueue(t, 1, queue.Spec{FIFO: true, Lock: lock})
			q.joinWorkers(command, 3)
			q.sendRounds(keys, 100, 1, 50, 1)
			history := q.drain(lock)
			if err := ordertest.CheckOnceInOrder(history); err != nil || len(history) != 4*keys {
				t.Errorf("%d runs of %d jobs: %v", len(history), 4*keys, err)
			}
		})
		t.Run(name+"/polls past the lock", func(t *testing.T) {
			t.Parallel()
			const lock = 2 * time.Second
			q := newDefaultQueue(t, 1, queue.Spec{FIFO: true, Lock: lock, MaxDeliveries: queue.Unlimited})
			q.joinWorkers(command, 2)
			q.workers[1].Pause()
			q.sendRounds(keys, 400, 1)
			// The second worker gets expired jobs, and is still running them when the first accepts them.
			sluicetest.Until(t, patience, "expired locks", func() bool { return strings.Count(q.workers[0].Output(), "ran ") > keys/4 })
			q.workers[1].Resume()
			history := q.drain(lock)
			t.Logf("%d runs of %d jobs", len(history), 2*keys)
			if err := ordertest.CheckLateAcceptances(history); err != nil {
				t.Error(err)
			}
			if len(history) <= 2*keys {
				t.Error("no job ran twice, so the second worker came too late")
			}
		})
	}
}

// joinWorkers starts workers and waits until they are members, so that the time that a process needs
// to start does not decide which jobs it gets.
func (q *defaultQueue) joinWorkers(command []string, count int) {
	for range count {
		q.startWorker(command)
	}
	sluicetest.Until(q.t, 5*patience, "the workers' joins", func() bool {
		d, err := q.queues.Describe(q.t.Context(), "q")
		return err == nil && d.Consumers == count
	})
}

// sendRounds sends each key a job of each duration.
func (q *defaultQueue) sendRounds(keys int, durationsMs ...int) {
	var jobs []string
	for round, durationMs := range durationsMs {
		for key := range keys {
			jobs = append(jobs, fmt.Sprintf("%d:%d,%[1]d,%[3]d", key, durationMs, round))
		}
	}
	must(q.t)(q.producer.ProduceSync(q.t.Context(), jobtext.Records("q", jobs...)...).FirstErr())
}

// drain waits until the queue is empty and the workers are idle, and returns what they have run.
func (q *defaultQueue) drain(lock time.Duration) (history []ordertest.Run) {
	var all []timedRun
	sluicetest.Until(q.t, 5*patience, "an empty queue and idle workers", func() bool {
		d, err := q.queues.Describe(q.t.Context(), "q")
		idle := err == nil && d.Error == "" && d.Total() == 0
		all = nil
		for _, worker := range q.workers {
			runs := parseRuns(worker.Output(), lock)
			idle = idle && !slices.ContainsFunc(runs, func(r timedRun) bool { return r.acceptedMs == 0 })
			all = append(all, runs...)
		}
		return idle
	})
	slices.SortStableFunc(all, func(a, b timedRun) int { return cmp.Compare(a.startedMs, b.startedMs) })
	for _, r := range all {
		history = append(history, r.Run)
	}
	return history
}

type timedRun struct {
	ordertest.Run
	startedMs  int64
	lockEndMs  int64 // or later, if the client does not tell
	acceptedMs int64 // the end of its poll; 0 until then
}

// parseRuns reads one worker's output. In doubt, a run counts as conclusive.
func parseRuns(output string, lock time.Duration) (runs []timedRun) {
	pollStart := 0
	for line := range strings.Lines(output) {
		var r timedRun
		var durationMs, key, atMs int64
		if n, _ := fmt.Sscanf(line, "ran %d,%d,%d at %d until %d", &durationMs, &key, &r.Job, &r.startedMs, &r.lockEndMs); n >= 4 {
			r.Key = fmt.Sprint(key)
			runs = append(runs, r)
		}
		if n, _ := fmt.Sscanf(line, "finished at %d", &atMs); n == 1 {
			for i := pollStart; i < len(runs); i++ {
				runs[i].acceptedMs = atMs
				runs[i].lockEndMs = cmp.Or(runs[i].lockEndMs, runs[pollStart].startedMs+lock.Milliseconds())
			}
			pollStart = len(runs)
		}
	}
	for i, r := range runs {
		// The lock may also be that of a later poll, which the client had fetched ahead.
		runs[i].Conclusive = slices.ContainsFunc(runs[i:], func(held timedRun) bool {
			leftMs := held.lockEndMs - r.acceptedMs
			return held.Key == r.Key && held.Job == r.Job && leftMs > 0 && leftMs < 2*lock.Milliseconds()
		})
	}
	return runs
}
