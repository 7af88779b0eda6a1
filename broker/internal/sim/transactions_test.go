package sim

import (
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	runtime "sluice/broker/coordinator"
	"sluice/broker/coordinator/machine"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/record"
)

// coordinator is the real transaction state machine on a broker that never fails, with a log that
// commits immediately. The simulation tests the partitions' side of transactions.
type coordinator struct {
	*world
	machine *txn.Machine
	parked  map[machine.Token]func(any, error)
	token   machine.Token
	ids     record.ProducerID // allocated so far
	current map[string]string // transactional id → its current transaction's name, as used in record values
	commits map[string]bool   // transaction → whether it committed; absent until decided
	ended   map[machine.Producer]string
	writing int // producers that have not finished
	armedMs int64
}

const firstTransactionalProducer = 1000

func newCoordinator(w *world) *coordinator {
	c := &coordinator{world: w, parked: map[machine.Token]func(any, error){}, ids: firstTransactionalProducer, current: map[string]string{}, commits: map[string]bool{}, ended: map[machine.Producer]string{}}
	config := &txn.Config{MaxTimeoutMs: 1 << 30, IDExpirationMs: 1 << 40, IDExpirationCheckMs: 1 << 30, TransactionVersion: record.TransactionsV2}
	c.machine = txn.New(func() *txn.Config { return config })
	c.stage(c.machine.Loaded(w.nowMs))
	return c
}

// Submit implements backend.Transactions.
func (c *coordinator) Submit(_ int32, op func(*txn.Machine, int64) (machine.Effects, error), done func(error)) {
	effects, err := op(c.machine, c.nowMs)
	if err == nil {
		c.stage(effects)
	}
	done(err)
}

// Park implements backend.Transactions.
func (c *coordinator) Park(_ int32, op func(*txn.Machine, int64, machine.Token) (machine.Effects, error), done func(any, error)) {
	c.token++
	token := c.token
	c.parked[token] = done
	effects, err := op(c.machine, c.nowMs, token)
	if err != nil {
		delete(c.parked, token)
		done(nil, err)
		return
	}
	c.stage(effects)
}

// EndTransaction implements backend.Transactions. No marker is written to the coordinator's own topic.
func (c *coordinator) EndTransaction(partition int32, _ runtime.EndTransaction, _ func(error)) {
	c.fail(rulePanic, "a marker for partition %d of %s", partition, txn.Topic)
}

// Partitions implements backend.Transactions.
func (c *coordinator) Partitions() []int32 { return nil }

// stage applies an operation's effects and commits them immediately.
func (c *coordinator) stage(e machine.Effects) {
	for _, r := range e.Records {
		c.machine.Replay(0, machine.NoProducer, r)
	}
	for _, a := range e.Answers {
		if done := c.parked[a.Token]; done != nil {
			delete(c.parked, a.Token)
			done(a.Response, nil)
		}
	}
	for _, request := range e.Outside {
		markers, ok := request.(txn.Markers)
		if !ok {
			c.fail(rulePanic, "the coordinator asks for a %T", request)
		}
		c.carryOut(markers)
	}
	if e.Settled != nil {
		c.stage(e.Settled(c.nowMs, nil))
	}
	c.arm()
}

func (c *coordinator) arm() {
	atMs, ok := c.machine.Deadline()
	if !ok || c.armedMs > c.nowMs && c.armedMs <= atMs {
		return
	}
	c.armedMs = atMs
	c.after(atMs-c.nowMs, func() {
		for {
			effects, due := c.machine.Expire(c.nowMs)
			if !due {
				break
			}
			c.stage(effects)
		}
		c.arm()
	})
}

// carryOut sends a decided transaction's markers to its partitions' leaders.
func (c *coordinator) carryOut(m txn.Markers) {
	name, again := c.ended[m.Producer]
	if !again { // each transaction ends with its own epoch
		name = c.current[m.TransactionalID]
		c.ended[m.Producer] = name
	}
	if before, decided := c.commits[name]; decided && before != m.Commit {
		c.fail(rulePanic, "transaction %s is decided twice", name)
	}
	c.commits[name] = m.Commit
	open := 0
	var left txn.Partitions
	for _, t := range m.Partitions {
		for _, p := range t.Partitions {
			open++
			c.sendMarker(m, int(p), func(err error) {
				// A later epoch has already ended a fenced transaction, as txnflow.MarkerWriter assumes.
				if err != nil && !errors.Is(err, kerr.InvalidProducerEpoch) {
					left = left.With(txn.TopicPartitions{Topic: t.Topic, Partitions: []int32{p}})
				}
				open--
				if open == 0 {
					c.stage(c.machine.MarkersWritten(c.nowMs, m.TransactionalID, m.Attempt, left))
				}
			})
		}
	}
}

func (c *coordinator) sendMarker(m txn.Markers, p int, done func(error)) {
	to := c.leader(p)
	if to == nil {
		c.after(1, func() { done(kerr.NotLeaderForPartition) })
		return
	}
	q := kmsg.NewPtrWriteTxnMarkersRequest()
	one, t := kmsg.NewWriteTxnMarkersRequestMarker(), kmsg.NewWriteTxnMarkersRequestMarkerTopic()
	one.ProducerID, one.ProducerEpoch, one.Committed, one.TransactionVersion = int64(m.Producer.ID), int16(m.Producer.Epoch), m.Commit, int8(m.TransactionVersion)
	t.Topic, t.Partitions = topicName, []int32{int32(p)}
	one.Topics = append(one.Topics, t)
	q.Markers = append(q.Markers, one)
	c.request(0, to, viaBroker, q, produceTimeoutMs, func(response kmsg.Response, err error) {
		if err == nil {
			err = kerr.ErrorForCode(response.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode)
		}
		done(err)
	})
}

// transactional is a producer that writes transactions sequentially.
type transactional struct {
	*world
	id       string
	producer machine.Producer
	count    int
	next     []int32
}

func (w *world) startTransactional(id int) {
	t := &transactional{world: w, id: fmt.Sprintf("x%d", id), producer: machine.NoProducer}
	w.coordinator.writing++
	w.after(w.between(0, 50), t.initialize)
}

// initialize fences the transactional id's previous producer and aborts its open transaction.
func (t *transactional) initialize() {
	t.coordinator.Park(0, func(m *txn.Machine, nowMs int64, token machine.Token) (machine.Effects, error) {
		t.coordinator.ids++
		return m.InitProducerID(nowMs, txn.InitRequest{TransactionalID: t.id, TimeoutMs: 1 << 29, NewProducerID: t.coordinator.ids}, token)
	}, func(response any, err error) {
		outcome, _ := response.(txn.Outcome)
		if err = errors.Join(err, outcome.Err); err != nil { // the previous transaction is still completing
			t.after(t.between(5, 50), t.initialize)
			return
		}
		t.producer = outcome.Producer
		t.begin()
	})
}

func (t *transactional) begin() {
	if t.calm {
		t.coordinator.writing--
		return
	}
	t.count++
	t.coordinator.current[t.id] = fmt.Sprintf("%s.%d", t.id, t.count)
	t.next = make([]int32, t.partitions)
	t.write(int(t.between(1, 4)))
}

// write writes some batches, then commits or aborts the transaction.
func (t *transactional) write(batches int) {
	if batches == 0 {
		if t.chance(0.1) { // the producer crashes, and a successor starts
			t.initialize()
			return
		}
		t.end(t.chance(0.7))
		return
	}
	p, count := t.random.IntN(t.partitions), int(t.between(1, 3))
	x := t.newWrite(p, count, record.BuilderOptions{
		ProducerID: t.producer.ID, ProducerEpoch: t.producer.Epoch, BaseSequence: t.next[p],
		Transactional: true, LeaderEpoch: record.NoLeaderEpoch,
	}, t.coordinator.current[t.id])
	x.transactional = t.id
	x.done = func(refused error) {
		if refused != nil {
			t.fail(ruleSequences, "%s is refused: %v", x.values[0], refused)
		}
		t.next[p] += int32(count)
		t.after(t.between(0, 40), func() { t.write(batches - 1) })
	}
	x.send()
}

func (t *transactional) end(commit bool) {
	t.coordinator.Park(0, func(m *txn.Machine, nowMs int64, token machine.Token) (machine.Effects, error) {
		return m.EndTxn(nowMs, txn.EndRequest{TransactionalID: t.id, Producer: t.producer, Commit: commit, TransactionVersion: record.TransactionsV2, NewProducerID: record.NoProducerID}, token)
	}, func(response any, err error) {
		outcome, _ := response.(txn.Outcome)
		if err = errors.Join(err, outcome.Err); err != nil {
			t.fail(rulePanic, "the end of a transaction of %s: %v", t.id, err)
		}
		t.producer = outcome.Producer
		t.after(t.between(0, 30), t.begin)
	})
}

// isCommitted reports whether a value is non-transactional or in a committed transaction.
func (c *coordinator) isCommitted(value string) bool {
	name, _, _ := strings.Cut(value, "/")
	return name[0] != 'x' || c.commits[name]
}
