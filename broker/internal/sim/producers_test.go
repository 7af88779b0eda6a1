package sim

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

const (
	topicName        = "t"
	produceTimeoutMs = 500
)

// createTopic retries until the test topic exists.
func (w *world) createTopic() {
	q := kmsg.NewPtrCreateTopicsRequest()
	topic := kmsg.NewCreateTopicsRequestTopic()
	topic.Topic, topic.NumPartitions, topic.ReplicationFactor = topicName, int32(w.partitions), int16(w.replicas)
	q.Topics = append(q.Topics, topic)
	serving := func() bool {
		count := 0
		for b := range w.metadata().Brokers() {
			if !b.Fenced && w.nodes[b.ID-1].broker.handlers != nil {
				count++
			}
		}
		return count == w.brokers
	}
	if !w.run(w.nowMs+30_000, serving) {
		w.fail(ruleSettles, "the brokers do not all serve after the start")
	}
	created := false
	w.nodes[0].turn(w.nodes[0].life, func() {
		w.nodes[0].ask(q, 10_000, func(r kmsg.Response, err error) {
			if err != nil {
				w.fail(ruleSettles, "the topic cannot be created: %v", err)
			}
			switch err := kerr.ErrorForCode(r.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode); err {
			case nil, kerr.TopicAlreadyExists: // created by a request that timed out
				created = true
			default:
				w.fail(ruleSettles, "the topic cannot be created: %v", err)
			}
		})
	})
	known := func() bool {
		_, found := w.metadata().Topic(topicName)
		return created && found
	}
	if !w.run(w.nowMs+10_000, known) {
		w.fail(ruleSettles, "the topic is not created in time")
	}
}

// anyone picks a random node for a metadata lookup, or returns nil if that node is down.
func (w *world) anyone() *node {
	n := w.nodes[w.random.IntN(w.brokers)]
	if !n.up || n.broker == nil || n.broker.handlers == nil {
		return nil
	}
	return n
}

// leader returns a partition's leader according to a random broker, or nil.
func (w *world) leader(p int) *node {
	asked := w.anyone()
	if asked == nil {
		return nil
	}
	image := asked.controller.Image()
	if w.wellInformed {
		image = w.metadata()
	}
	t, found := image.Topic(topicName)
	if !found || t.Partitions[p].Leader == metadata.NoBroker {
		return nil
	}
	return w.nodes[t.Partitions[p].Leader-1]
}

// write is one batch, which is retried until it is acknowledged.
type write struct {
	*world
	partition     int
	batch         record.Batch
	values        []string
	transactional string // transactional id; empty: none
	done          func(refused error)
}

func (w *world) newWrite(p, count int, o record.BuilderOptions, name string) *write {
	b := record.NewBuilder(o)
	x := &write{world: w, partition: p}
	for i := range count {
		x.values = append(x.values, fmt.Sprintf("%s/%d/%d", name, p, o.BaseSequence+int32(i)))
		b.Add(w.newRecord(x.values[i], w.nowMs+int64(i)))
	}
	var err error
	x.batch, err = b.Build()
	if err != nil {
		w.fail(rulePanic, "build: %v", err)
	}
	of := series{p, o.ProducerID, o.ProducerEpoch}
	w.writes[of] = append(w.writes[of], x)
	return x
}

func (x *write) send() {
	to := x.leader(x.partition)
	again := func() { x.after(x.between(5, 60), x.send) }
	if to == nil {
		again()
		return
	}
	q := kmsg.NewPtrProduceRequest()
	q.SetVersion(12)
	q.Acks, q.TimeoutMillis = -1, produceTimeoutMs
	if x.transactional != "" {
		q.TransactionID = &x.transactional
	}
	t, p := kmsg.NewProduceRequestTopic(), kmsg.NewProduceRequestTopicPartition()
	t.Topic, p.Partition, p.Records = topicName, int32(x.partition), x.batch
	t.Partitions = append(t.Partitions, p)
	q.Topics = append(q.Topics, t)
	x.request(0, to, viaBroker, q, produceTimeoutMs+200, func(response kmsg.Response, err error) {
		if err != nil {
			again()
			return
		}
		a := &response.(*kmsg.ProduceResponse).Topics[0].Partitions[0]
		switch err := kerr.ErrorForCode(a.ErrorCode); {
		case err == nil:
			x.note("%s is acknowledged at %d by node %d", x.values[0], a.BaseOffset, to.id)
			x.acknowledged(x.partition, x.values, a.BaseOffset)
			x.done(nil)
		case kerr.IsRetriable(err) || errors.Is(err, kerr.ConcurrentTransactions):
			again()
		case x.isDeposed(to):
			again() // a deposed leader does not know the new leader's records
		default:
			x.done(err)
		}
	})
}

// isDeposed reports whether a node still acts as a partition's leader although a later epoch exists.
func (x *write) isDeposed(n *node) bool {
	r := n.broker.local(x.partition)
	if !n.up || r == nil {
		return true
	}
	t, _ := x.metadata().Topic(topicName)
	leader, epoch := r.Leader()
	return leader != partition.BrokerID(n.id) || epoch != t.Partitions[x.partition].LeaderEpoch
}

// startProducer starts an idempotent acks=all producer with one batch in flight.
func (w *world) startProducer(id int) {
	next := make([]int32, w.partitions)
	last := make([]string, w.partitions) // the last acknowledged value
	w.writing++
	var begin func()
	begin = func() {
		if w.calm {
			w.writing--
			return
		}
		p, count := w.random.IntN(w.partitions), int(w.between(1, 4))
		x := w.newWrite(p, count, record.BuilderOptions{ProducerID: record.ProducerID(id), BaseSequence: next[p], LeaderEpoch: record.NoLeaderEpoch}, fmt.Sprint(id))
		x.done = func(refused error) {
			if errors.Is(refused, kerr.OutOfOrderSequenceNumber) && w.isGivenUp(p, last[p]) {
				w.writing-- // this is how Kafka tells a producer that its last batch is lost
				return
			}
			if refused != nil {
				w.fail(ruleSequences, "%s goes on where its producer was told, and is refused: %v", x.values[0], refused)
			}
			next[p] += int32(count)
			last[p] = x.values[count-1]
			w.after(w.between(0, 30), begin)
		}
		x.send()
	}
	w.after(w.between(0, 50), begin)
}
