package queues

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/share/ordertest"
	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/compat-tests/sluicetest"
)

// orderKeys is so many that a job of 50 ms for each takes several times orderLock. Two first polls from
// each of two brokers fit in it.
const (
	orderKeys = 300
	orderLock = 4 * time.Second
)

// orderWorkloads each give every key a slow job and then a quick one, which could overtake it.
var orderWorkloads = map[string]func(q *defaultQueue, command []string){
	"backlog": func(q *defaultQueue, command []string) {
		q.sendRounds(50, 0)
		q.joinWorkers(command, 3)
	},
	"burst": func(q *defaultQueue, command []string) {
		q.joinWorkers(command, 3)
		q.awaitFetches()
		q.sendRounds(50, 0)
	},
	"workers join": func(q *defaultQueue, command []string) {
		q.sendRounds(50, 0, 50, 0)
		q.startWorker(command)
		sluicetest.Until(q.t, 5*patience, "the first job", func() bool { return strings.Contains(q.workers[0].Output(), "ran ") })
		q.joinWorkers(command, 2)
	},
	"one slow worker": func(q *defaultQueue, command []string) {
		q.startSlowWorker(command, 25)
		q.joinWorkers(command, 2)
		q.awaitFetches()
		q.sendRounds(2, 0, 2, 0)
	},
	// The other workers are so quick that they would finish the first one's expired jobs in time.
	"jobs turn slow": func(q *defaultQueue, command []string) {
		q.startSlowWorker(command, 25)
		q.joinWorkers(command, 2)
		q.awaitFetches()
		q.sendRounds(0, 0, 0, 2, 0)
	},
}

// With real workers at their defaults, each job runs once and no key is reversed.
func TestKeyOrder(t *testing.T) {
	for client, command := range defaultWorkers(t) {
		for _, nodes := range []int{1, 3} {
			for name, workload := range orderWorkloads {
				t.Run(fmt.Sprintf("%s/nodes=%d/%s", client, nodes, name), func(t *testing.T) {
					t.Parallel()
					// With fewer partitions than workers, each partition has several.
					q := newDefaultQueue(t, nodes, queue.Spec{FIFO: true, Lock: orderLock, Partitions: min(2, int32(nodes))})
					workload(q, command)
					history := q.drain()
					if err := ordertest.CheckOnceInOrder(history); err != nil || len(history) != q.rounds*orderKeys {
						t.Errorf("%d runs of %d jobs: %v", len(history), q.rounds*orderKeys, err)
					}
				})
			}
		}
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
		return err == nil && d.Consumers == len(q.workers)
	})
}

// awaitFetches sends jobs without a key until each worker has run one, and so has its assignment.
func (q *defaultQueue) awaitFetches() {
	sluicetest.Until(q.t, 5*patience, "a job at each worker", func() bool {
		for partition := range q.partitions {
			q.send(partition, len(q.workers), "20")
		}
		awaitCounts(q.t, q.queues, "q", 0, 0)
		return slices.Min(q.runs("20")) > 0
	})
}

// sendRounds sends each key a job of each duration.
func (q *defaultQueue) sendRounds(durationsMs ...int) {
	var records []*kgo.Record
	for _, durationMs := range durationsMs {
		for key := range int32(orderKeys) {
			r := jobtext.Records("q", fmt.Sprintf("%d:%d,%[1]d,%[3]d", key, durationMs, q.rounds))[0]
			r.Partition = key % q.partitions
			records = append(records, r)
		}
		q.rounds++
	}
	must(q.t)(q.producer.ProduceSync(q.t.Context(), records...).FirstErr())
}

// drain waits until the queue is empty and the workers are idle, and returns what they have run.
func (q *defaultQueue) drain() (history []ordertest.Run) {
	var all []timedRun
	sluicetest.Until(q.t, 5*patience, "an empty queue and idle workers", func() bool {
		d, err := q.queues.Describe(q.t.Context(), "q")
		if err != nil || d.Error != "" || d.Total() > 0 {
			return false
		}
		all = nil
		for _, worker := range q.workers {
			output := worker.Output()
			if strings.LastIndex(output, "ran ") > strings.LastIndex(output, "finished at") {
				return false
			}
			all = append(all, parseRuns(output)...)
		}
		return true
	})
	// A key's jobs can start within one millisecond.
	slices.SortFunc(all, func(a, b timedRun) int {
		return cmp.Or(cmp.Compare(a.startedMs, b.startedMs), cmp.Compare(a.Job, b.Job))
	})
	for _, r := range all {
		history = append(history, r.Run)
	}
	return history
}

type timedRun struct {
	ordertest.Run
	startedMs int64
}

// parseRuns reads one worker's output.
func parseRuns(output string) (runs []timedRun) {
	for line := range strings.Lines(output) {
		var r timedRun
		var durationMs, key int64
		if _, err := fmt.Sscanf(line, "ran %d,%d,%d at %d", &durationMs, &key, &r.Job, &r.startedMs); err == nil {
			r.Key = fmt.Sprint(key)
			runs = append(runs, r)
		}
	}
	return runs
}
