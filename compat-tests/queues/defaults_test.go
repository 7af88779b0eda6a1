package queues

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
	"sluice/internal/addon/queue"
	"sluice/internal/addon/queue/jobtext"
)

// A worker that sets nothing but its group repeats no finished job.
func TestDefaultWorkers(t *testing.T) {
	classpath := sluicetest.InstallJava(t, "../../examples/queue/java/pom.xml", "out/java", "defaults/DefaultWorker.java")
	for name, command := range map[string][]string{
		"java":       sluicetest.Java(classpath, "DefaultWorker"),
		"librdkafka": {sluicetest.InstallPython(t, "out/python", confluentKafka), "defaults/worker.py"},
	} {
		for _, nodes := range []int{1, 3} {
			t.Run(fmt.Sprintf("%s/nodes=%d/backlog", name, nodes), func(t *testing.T) {
				q := newDefaultQueue(t, nodes, 2*time.Second)
				for partition := range int32(3) {
					q.send(partition, 15, "200") // more than one lock's time in each
				}
				q.startWorker(command)
				awaitCounts(t, q.queues, "q", 0, 0)
				if runs := q.runs("200")[0]; runs != 45 {
					t.Errorf("45 jobs ran %d times", runs)
				}
			})
		}
	}
}

// defaultQueue is a cluster with queue q, which has three partitions, and its workers.
type defaultQueue struct {
	t        *testing.T
	address  string
	producer *kgo.Client
	queues   *queue.Client
	workers  []*sluicetest.Program
}

func newDefaultQueue(t *testing.T, nodes int, lock time.Duration) *defaultQueue {
	q := &defaultQueue{t: t}
	if nodes == 1 {
		q.address = sluicetest.Start(t).Address
	} else {
		cluster := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, nodes)})
		cluster.Launch()
		cluster.WaitReady()
		q.address = cluster.Bootstrap()[0]
	}
	q.producer = connect(t, q.address, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	q.queues = queue.NewClient(q.producer)
	must(t)(q.queues.Create(t.Context(), queue.Spec{Name: "q", Partitions: 3, Lock: lock}))
	return q
}

func (q *defaultQueue) startWorker(command []string) {
	program := sluicetest.Program{Name: "worker", Command: append(slices.Clone(command), q.address)}
	q.workers = append(q.workers, sluicetest.StartProgram(q.t, program))
}

func (q *defaultQueue) send(partition int32, jobs int, durationMs string) {
	records := jobtext.Records("q", slices.Repeat([]string{durationMs}, jobs)...)
	for _, r := range records {
		r.Partition = partition
	}
	must(q.t)(q.producer.ProduceSync(q.t.Context(), records...).FirstErr())
}

// runs returns how many jobs of a duration each worker has started.
func (q *defaultQueue) runs(durationMs string) (counts []int) {
	for _, worker := range q.workers {
		counts = append(counts, strings.Count(worker.Output(), "ran "+durationMs+" ms"))
	}
	return counts
}
