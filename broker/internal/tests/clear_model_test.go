package tests

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	queueclient "sluice/client/queue"
)

var clearSeeds = flag.Uint64("clear.seeds", 2, "runs of TestClear_Model")

var clearTopics = []string{"plain", "compacted"}

// clearModel drives clients that run from the first step to the last, on three nodes.
type clearModel struct {
	*brokertest.Cluster
	rng                 *rand.Rand
	consumer            *kgo.Client // paused between reads, so that a clear finds it behind
	idempotent, acksOne *kgo.Client
	transactional       *kgo.Client

	sent    int
	unread  []string // the committed values since the last clear that the consumer has not got
	inTxn   bool
	pending []string // the open transaction's values since the last clear
	jobs    []string // as unread, for the queue
	jobIDs  map[int]bool
}

// After a clear, no reader gets a record that was acknowledged before it, and each gets every later
// committed record once. No client sees an error, and a deduplication ID counts only since the clear.
func TestClear_Model(t *testing.T) {
	t.Parallel()
	for seed := range *clearSeeds {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			brokertest.Run(t, 3, func(c *brokertest.Cluster) {
				m := newClearModel(c, seed)
				steps := []func(){
					m.send, m.send, m.transact, m.transact, m.sendJob, m.sendJob, m.read, m.work, m.clear, m.clear,
					m.moveLeader, m.clearAfterOutage, m.clearWithSlowFollower, m.replaceConsumer,
				}
				for range 3 {
					m.rng.Shuffle(len(steps), func(i, j int) { steps[i], steps[j] = steps[j], steps[i] })
					for _, step := range steps {
						step()
					}
				}
				m.read()
				m.work()
				c.Logged("removed unfinished records", "records", "")
			})
		})
	}
}

func newClearModel(c *brokertest.Cluster, seed uint64) *clearModel {
	m := &clearModel{Cluster: c, rng: rand.New(rand.NewPCG(seed, 0)), jobIDs: map[int]bool{}}
	c.Must(c.Admin.CreateTopic(c.Context(), 2, 3, nil, "plain"))
	c.Must(c.Admin.CreateTopic(c.Context(), 1, 3, map[string]*string{"cleanup.policy": new("compact")}, "compacted"))
	c.CreateQueue(queueclient.Spec{Name: "jobs", FIFO: true, Partitions: 1, Replicas: 3}, "sluice.share.dedup.window.ms=86400000")
	m.idempotent = c.Client()
	m.acksOne = c.Client(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
	m.transactional = c.Client(kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute))
	m.startConsumer()
	return m
}

// startConsumer starts a member that fails where another would apply auto.offset.reset.
func (m *clearModel) startConsumer() {
	var assigned atomic.Bool
	m.consumer = m.Client(kgo.ConsumerGroup("readers"), kgo.ConsumeTopics(clearTopics...), kgo.DisableAutoCommit(),
		kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()), kgo.ConsumeResetOffset(kgo.NoResetOffset()),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { assigned.Store(true) }))
	m.consumer.PauseFetchTopics(clearTopics...)
	// A coordinator stores a member at SyncGroup. If the next step stopped it before that, its successor
	// would answer UNKNOWN_MEMBER_ID, as Kafka's does.
	m.Eventually("the consumer's assignment", assigned.Load)
}

func (m *clearModel) replaceConsumer() {
	m.consumer.Close()
	m.startConsumer()
}

func (m *clearModel) produce(producer *kgo.Client, topic string, headers ...kgo.RecordHeader) string {
	m.sent++
	value := strconv.Itoa(m.sent)
	m.Must(producer.ProduceSync(m.Context(), &kgo.Record{Topic: topic, Key: []byte(value), Value: []byte(value), Headers: headers}).FirstErr())
	return value
}

func (m *clearModel) send() {
	for _, topic := range clearTopics {
		m.unread = append(m.unread, m.produce(m.idempotent, topic))
	}
}

func (m *clearModel) transact() {
	if !m.inTxn {
		m.Must(m.transactional.BeginTransaction())
		m.inTxn = true
	}
	m.pending = append(m.pending, m.produce(m.transactional, clearTopics[m.rng.IntN(len(clearTopics))]))
}

func (m *clearModel) endTransaction() {
	if !m.inTxn {
		return
	}
	commit := m.rng.IntN(3) > 0
	m.Must(m.transactional.EndTransaction(m.Context(), kgo.TransactionEndTry(commit)))
	if commit {
		m.unread = append(m.unread, m.pending...)
	}
	m.inTxn = false
	m.pending = nil
}

func (m *clearModel) sendJob() {
	id := m.rng.IntN(2)
	value := m.produce(m.idempotent, "jobs", kgo.RecordHeader{Key: queueclient.DedupHeader, Value: []byte(strconv.Itoa(id))})
	if !m.jobIDs[id] {
		m.jobs = append(m.jobs, value)
	}
	m.jobIDs[id] = true
	m.Must(m.Queues.Describe(m.Context(), "jobs")) // the queue has now seen the ID
}

func (m *clearModel) clear() {
	m.Clear()
	m.unread, m.pending, m.jobs = nil, nil, nil
	clear(m.jobIDs)
}

func (m *clearModel) moveLeader() {
	m.Must(m.Controls.MoveLeader(m.Context(), clearTopics[m.rng.IntN(len(clearTopics))], 0, 1+m.rng.Int32N(3)))
}

func (m *clearModel) clearAfterOutage() {
	m.Must(m.Controls.StopNode(m.Context(), 1+m.rng.Int32N(3)))
	m.send()
	m.clear()
	m.Pass(5 * time.Second) // until the node is in sync again
}

// clearWithSlowFollower leaves acknowledged records above the high watermark.
func (m *clearModel) clearWithSlowFollower() {
	m.Must(m.Controls.SlowFollower(m.Context(), 1+m.rng.Int32N(3), 5*time.Second))
	for _, topic := range clearTopics {
		m.produce(m.acksOne, topic)
	}
	m.clear()
}

// collect polls until it has as many values as wanted, and then for two more seconds.
func (m *clearModel) collect(client *kgo.Client, want []string) {
	m.Helper()
	var got []string
	poll := func() bool {
		ctx, cancel := context.WithTimeout(m.Context(), 2*time.Second)
		defer cancel()
		fetches := client.PollFetches(ctx)
		if ctx.Err() == nil {
			m.Must(fetches.Err())
		}
		fetches.EachRecord(func(r *kgo.Record) {
			got = append(got, string(r.Value))
			if client != m.consumer {
				r.Ack(kgo.AckAccept)
			}
		})
		return ctx.Err() != nil && len(got) >= len(want)
	}
	m.Eventually(fmt.Sprint("the records ", want), poll)
	m.Equal(slices.Sorted(slices.Values(got)), fmt.Sprint(slices.Sorted(slices.Values(want))))
}

func (m *clearModel) read() {
	m.endTransaction()
	m.consumer.ResumeFetchTopics(clearTopics...)
	m.collect(m.consumer, m.unread)
	m.unread = nil
	m.Must(m.consumer.CommitUncommittedOffsets(m.Context()))
	m.consumer.PauseFetchTopics(clearTopics...)
	m.collect(m.consumer, nil) // ends the fetch in flight, whose records a clear could not take back
}

func (m *clearModel) work() {
	worker := m.Worker("jobs", "jobs")
	defer worker.Close()
	m.collect(worker, m.jobs)
	m.Must(worker.FlushAcks(m.Context()))
	m.jobs = nil
}
