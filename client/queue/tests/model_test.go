package tests

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/broker/share"
	"sluice/client/queue"
	"sluice/protocol/ext/queuewire"
	"sluice/storage/vfs"
)

var (
	queueSeeds = flag.Uint64("queue.seeds", 2, "runs of TestQueueRule; each 4 cover all kinds of queue")
	queueSteps = flag.Int("queue.steps", 36, "random steps in each run of TestQueueRule")
)

const (
	modelQueue     = "jobs"
	modelRetention = 20 * time.Second
	modelJobBytes  = 10_000 // the topic's max.message.bytes
	modelDiskBytes = 1 << 30
)

// modelJob is what clients know about a job.
type modelJob struct {
	partition int32
	offset    int64 // of the original
	accepted  bool  // the broker has confirmed it, and its transaction if it has one
	aborted   bool
	finished  bool // a worker has done it
	removed   bool // by a retention.ms that the test set
}

// queueModel drives one queue on three nodes with in-memory disks.
type queueModel struct {
	*brokertest.Separate
	rng        *rand.Rand
	jobs       []*modelJob // a job's value starts with its index
	partitions int32

	queues           *queue.Client
	admin            *kadm.Client
	producer, worker *kgo.Client // worker is nil while none runs
	txn              *kgo.Client // nil unless a transaction is open
	inTxn            []*modelJob
	redrivenInTxn    bool // jobs of any age may have a copy behind the open transaction
}

// Every accepted job is waiting, in flight, finished, dead-lettered or removed by a rule that the
// user set, and describe, peek and the metrics say which. In the end every job can be finished.
func TestQueueRule(t *testing.T) {
	t.Parallel()
	for seed := range *queueSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := newQueueModel(t, seed)
				common := []func(){m.send, m.send, m.send, m.work, m.work, m.pass}
				rare := []func(){m.transact, m.transact, m.addPartition, m.stopWorker, m.restart, m.crash, m.fillDisks, m.redrive, m.shortenRetention}
				// Each rare step comes up in turn, so that a short run has them all.
				for step := range *queueSteps {
					if step%4 != 3 {
						common[m.rng.IntN(len(common))]()
						continue
					}
					turn := step / 4 % len(rare)
					if turn == 0 {
						m.rng.Shuffle(len(rare), func(i, j int) { rare[i], rare[j] = rare[j], rare[i] })
					}
					rare[turn]()
					m.audit()
				}
				m.drain()
			})
		})
	}
}

func newQueueModel(t *testing.T, seed uint64) *queueModel {
	m := &queueModel{Separate: brokertest.NewReplicated(t, brokertest.NewDisks(3)), rng: rand.New(rand.NewPCG(seed, 0)), partitions: 1}
	m.Configure(map[string]string{
		"log.retention.ms": fmt.Sprint(modelRetention.Milliseconds()), "log.retention.check.interval.ms": "2000", "log.initial.task.delay.ms": "0",
		"share.coordinator.state.topic.num.partitions": "1", "share.coordinator.state.topic.replication.factor": "3",
		"share.coordinator.state.topic.min.isr": "2",
		// A new leader counts lost records from 0, so leaders move only in the steps that intend it.
		"auto.leader.rebalance.enable": "false",
	})
	m.StartNodes()
	m.connect()
	_, err := m.queues.Create(t.Context(), queue.Spec{
		Name: modelQueue, Partitions: 1, FIFO: seed&1 == 1, DeleteOnAck: seed&2 == 2,
		Lock: 5 * time.Second, MaxDeliveries: 2, Backoff: time.Second, Configs: map[string]string{queuewire.TTLHeader: "ttl"},
	})
	m.Must(err)
	m.Set(kmsg.ConfigResourceTypeTopic, modelQueue, "max.message.bytes", fmt.Sprint(modelJobBytes))
	m.Set(kmsg.ConfigResourceTypeTopic, "dlq."+modelQueue, "max.message.bytes", fmt.Sprint(modelJobBytes))
	return m
}

func (m *queueModel) connect() {
	m.producer = m.newProducer()
	m.admin = kadm.NewClient(m.producer)
	m.queues = queue.NewClient(m.Client())
}

func (m *queueModel) newProducer(options ...kgo.Opt) *kgo.Client {
	return m.Client(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))...)
}

// eventually repeats a step until the cluster has recovered from the last fault.
func (m *queueModel) eventually(step func() error) {
	m.Helper()
	err := step()
	for attempt := 0; err != nil && attempt < 60; attempt++ {
		time.Sleep(time.Second)
		err = step()
	}
	if err != nil {
		m.Fatalf("%v\n%s", err, m.Warnings())
	}
}

func (m *queueModel) pass() { time.Sleep(time.Duration(m.rng.IntN(12_000)) * time.Millisecond) }

// produce sends a job, and returns it if the broker has confirmed it.
func (m *queueModel) produce(producer *kgo.Client) *modelJob {
	j := &modelJob{partition: m.rng.Int32N(m.partitions)}
	r := &kgo.Record{Topic: modelQueue, Partition: j.partition, Key: fmt.Append(nil, m.rng.IntN(10)), Value: fmt.Appendf(nil, "%d ", len(m.jobs))}
	m.jobs = append(m.jobs, j)
	switch m.rng.IntN(6) {
	case 0: // outlives the retention time
		r.Headers = []kgo.RecordHeader{{Key: queue.DelayHeader, Value: fmt.Append(nil, 2*modelRetention.Milliseconds())}}
	case 1:
		r.Headers = []kgo.RecordHeader{{Key: "ttl", Value: []byte("4000")}}
	case 2: // the largest that the topic accepts, and incompressible
		const framing = 73
		for len(r.Value) < modelJobBytes-framing {
			r.Value = append(r.Value, byte(m.rng.Uint32()))
		}
	}
	ctx, cancel := context.WithTimeout(m.Context(), 10*time.Second)
	defer cancel()
	confirmed := make(chan error, 1) // an idempotent producer outlasts its context
	producer.Produce(ctx, r, func(_ *kgo.Record, err error) { confirmed <- err })
	select {
	case err := <-confirmed:
		if errors.Is(err, kerr.MessageTooLarge) {
			m.Fatal(err)
		}
		if err == nil {
			j.offset = r.Offset
			return j
		}
	case <-ctx.Done():
	}
	return nil
}

func (m *queueModel) send() { m.sendWith(m.producer) }

func (m *queueModel) sendWith(producer *kgo.Client) {
	for range 1 + m.rng.IntN(3) {
		j := m.produce(producer)
		if j == nil {
			return
		}
		j.accepted = true
	}
}

func (m *queueModel) jobOf(r *kgo.Record) *modelJob {
	var index int
	if _, err := fmt.Sscanf(string(r.Value[:min(len(r.Value), 10)]), "%d ", &index); err != nil {
		m.Fatalf("record %q: %v", r.Value, err)
	}
	return m.jobs[index]
}

// work polls once. It answers most records, and leaves the others to time out with their worker.
func (m *queueModel) work() {
	m.poll(kgo.AckAccept, kgo.AckAccept, kgo.AckRelease, kgo.AckReject, kgo.AckRenew)
}

func (m *queueModel) poll(answers ...kgo.AckStatus) {
	if m.worker == nil {
		m.worker = m.Client(kgo.ShareGroup(modelQueue), kgo.ConsumeTopics(modelQueue), kgo.FetchMaxWait(500*time.Millisecond))
	}
	ctx, cancel := context.WithTimeout(m.Context(), 3*time.Second)
	defer cancel()
	for _, r := range m.worker.PollFetches(ctx).Records() {
		j, answer := m.jobOf(r), answers[m.rng.IntN(len(answers))]
		if j.aborted || slices.Contains(m.inTxn, j) {
			m.Fatalf("an uncommitted job was delivered: %+v", j)
		}
		if answer == kgo.AckRenew { // the job outlasts its lock, and the late answer must not count
			defer r.Ack(kgo.AckRelease)
			defer time.Sleep(6 * time.Second)
			continue
		}
		j.finished = j.finished || answer == kgo.AckAccept
		r.Ack(answer)
	}
	_ = m.worker.FlushAcks(ctx) // a lost answer leads to another delivery
}

func (m *queueModel) stopWorker() {
	if m.worker != nil {
		m.worker.Close()
		m.worker = nil
	}
}

// transact opens a transaction, or ends the open one.
func (m *queueModel) transact() {
	if m.txn != nil {
		m.endTransaction()
		return
	}
	m.txn = m.newProducer(kgo.TransactionalID("model"), kgo.TransactionTimeout(15*time.Minute))
	m.Must(m.txn.BeginTransaction())
	for range 2 {
		j := m.produce(m.txn)
		if j == nil {
			m.Fatalf("a transactional job was refused\n%s", m.Warnings())
		}
		m.inTxn = append(m.inTxn, j)
	}
}

func (m *queueModel) endTransaction() {
	if m.txn == nil {
		return
	}
	commit := m.rng.IntN(2) == 0
	err := m.txn.EndTransaction(m.Context(), kgo.TransactionEndTry(commit))
	m.txn.Close()
	if err != nil { // the outcome is unknown, but a new producer ends it
		fencer := m.newProducer(kgo.TransactionalID("model"))
		m.eventually(func() error {
			_, _, err := fencer.ProducerID(m.Context())
			return err
		})
	}
	for _, j := range m.inTxn {
		j.accepted = commit && err == nil
		j.aborted = !commit
	}
	m.txn = nil
	m.inTxn = nil
	m.redrivenInTxn = false
}

func (m *queueModel) addPartition() {
	if m.partitions == 4 {
		return
	}
	m.stopWorker() // whose heartbeat would initialize the partition
	m.partitions++
	updated, err := m.admin.UpdatePartitions(m.Context(), int(m.partitions), modelQueue)
	m.Must(errors.Join(err, updated.Error()))
	time.Sleep(time.Second)
	m.connect() // for the new metadata
	m.send()
}

func (m *queueModel) restart() { m.replaceNode(false) }
func (m *queueModel) crash()   { m.replaceNode(true) }

// replaceNode takes a node down while jobs move. After a crash it has only what it had written.
func (m *queueModel) replaceNode(crash bool) {
	i := m.rng.IntN(len(m.Nodes))
	if crash {
		m.Disks[i] = m.Disks[i].CrashClone(vfs.CrashConfig{ProcessOnly: true})
	}
	id := m.IDs()[i]
	m.StopNode(id)
	m.send()
	m.work()
	m.Must(m.TryStartNodes(id))
	time.Sleep(5 * time.Second) // to rejoin the ISRs
}

// fillDisks lets jobs arrive, fail and expire while no node can write.
func (m *queueModel) fillDisks() {
	m.send()
	for _, disk := range m.Disks {
		disk.SetFreeBytes(0)
	}
	doomed := m.newProducer()
	for range 2 {
		m.work()
		m.sendWith(doomed)
	}
	doomed.Close()
	for _, disk := range m.Disks {
		disk.SetFreeBytes(modelDiskBytes)
	}
	// A node whose metadata log could not be written has failed. As a process it would be restarted.
	m.Settle(0)
	m.StartNodes()
	time.Sleep(30 * time.Second)
}

func (m *queueModel) redrive() {
	m.redrivenInTxn = m.txn != nil
	m.eventually(func() error {
		_, err := m.queues.Redrive(m.Context(), modelQueue, queue.RedriveOptions{})
		if errors.Is(err, kerr.MessageTooLarge) {
			m.Fatal(err)
		}
		return err
	})
}

// shortenRetention is the one step after which jobs may be gone. They must be counted and logged.
func (m *queueModel) shortenRetention() {
	m.endTransaction()
	m.stopWorker()
	time.Sleep(10 * time.Second) // until nothing is in flight or about to expire
	before := m.audit()
	logged := m.loggedLosses()
	m.Set(kmsg.ConfigResourceTypeTopic, modelQueue, "retention.ms", "1")
	time.Sleep(10 * time.Second)
	m.Must(m.admin.AlterTopicConfigs(m.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: "retention.ms"}}, modelQueue))
	time.Sleep(time.Second)
	for _, message := range before.pending {
		m.jobOf(message.Record).removed = true
	}
	after := m.audit()
	gone := int64(len(before.pending) - len(after.pending))
	logged = m.loggedLosses() - logged
	if lost := after.Lost - before.Lost; lost != gone || logged != gone || len(after.pending) > 0 {
		m.Fatalf("retention removed %d of %d jobs, but %d are counted and %d logged\n%s", gone, len(before.pending), lost, logged, m.Warnings())
	}
}

func (m *queueModel) loggedLosses() (records int64) {
	for _, entry := range m.Logs.FilterMessageSnippet("removed unfinished records").All() {
		records += entry.ContextMap()["records"].(int64)
	}
	return records
}

// drain ends every wait, and checks that each accepted job is done.
func (m *queueModel) drain() {
	m.endTransaction()
	for round := 0; ; round++ {
		v := m.audit()
		if v.Total()+v.Dead == 0 {
			break
		}
		if round == 200 {
			m.Fatalf("the queue does not drain: %+v\n%s", v.Description, m.Warnings())
		}
		if v.Dead > 0 && v.Ready == 0 {
			m.redrive()
		}
		for range 5 {
			m.poll(kgo.AckAccept)
		}
	}
	for i, j := range m.jobs {
		if j.accepted && !j.finished && !j.removed {
			m.Errorf("job %d was never done: %+v", i, j)
		}
	}
	time.Sleep(share.IdleInterval + 10*time.Second) // for the sweep that tells retention
	starts, err := m.admin.ListStartOffsets(m.Context(), modelQueue)
	m.Must(err)
	ends, err := m.admin.ListEndOffsets(m.Context(), modelQueue)
	m.Must(err)
	ends.Each(func(end kadm.ListedOffset) {
		// A FIFO queue that deletes on ack keeps its deduplication window.
		if start := starts[modelQueue][end.Partition].Offset; start != end.Offset && m.audit().Configs[queuewire.KeyOrder] == "" {
			m.Errorf("partition %d keeps finished jobs from offset %d to %d", end.Partition, start, end.Offset)
		}
	})
}
