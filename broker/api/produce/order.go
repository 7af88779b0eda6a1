package produce

import (
	"errors"
	"hash/maphash"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/protocol/record"
	"sluice/storage/producer"
)

// A log accepts any first sequence from a producer that it does not know. If the broker refuses a
// producer's first batch and appends the second, which was already in flight, the retry of the first
// is out of order for ever. So after the broker has refused a batch, later ones get a retriable error
// until the producer retries.
//
// If the first batch has gone to the last leader, the broker cannot tell the second from that of an expired
// producer. It accepts it, because KafkaJS loses and repeats records when some partitions refuse a request.
//
// A log that knows the producer refuses the later batches itself, as out of order. librdkafka takes that
// for a reason to start a new epoch, in which it sends its unanswered batches of all partitions again. So
// they get the retriable error too, if the earlier batch did.
//
// Kafka 4.5 instead accepts only sequence 0 in an empty log. That error is fatal to librdkafka, KafkaJS
// and aiokafka when a producer rightly continues from a log that has been deleted.

// start returns how w's producer may begin, in case the log does not know it.
func (p *produceCall) start(w *produceWrite) record.Start {
	b := w.batch
	if b.BaseSequence() <= 0 { // or a malformed batch with a negative sequence would hold back the first
		return record.StartAnywhere
	}
	if refused, found := p.refusedOf(w); found && refused.precedes(b.BaseSequence()) {
		return record.StartLater
	}
	return record.StartAnywhere
}

// refusedOf returns the batch of w's series that its producer is expected to retry.
func (p *produceCall) refusedOf(w *produceWrite) (refusedBatch, bool) {
	if r := &p.handler.refused; r.any(p.context.NowMs) {
		return r.get(sequenceOf(w.asked, w.answer.Partition, w.batch))
	}
	return refusedBatch{}, false
}

// explainGap replaces the error of a batch that is out of order only until an earlier one is retried.
func (p *produceCall) explainGap(w *produceWrite, err error) error {
	if _, outOfOrder := errors.AsType[*producer.OutOfOrderSequence](err); !outOfOrder {
		return err
	}
	if refused, found := p.refusedOf(w); found && refused.retriable && refused.precedes(w.batch.BaseSequence()) {
		return producer.ErrOvertakes
	}
	return err
}

// noteRefusal records that one partition's records, which may be malformed, were not appended. err
// is nil for an injected fault.
func (p *produceCall) noteRefusal(topic *kmsg.ProduceRequestTopic, partition int32, records []byte, err error) {
	if b := record.Batch(records); isOneBatch(b) && b.HasProducerID() {
		p.handler.refused.add(sequenceOf(topic, partition, b), b.BaseSequence(), err, p.context.NowMs)
	}
}

// Withheld records that an injected fault has kept a partition's records from Serve.
func (h *Handler) Withheld(c *pipeline.Context, topic *kmsg.ProduceRequestTopic, part kmsg.ProduceRequestTopicPartition) {
	(&produceCall{handler: h, context: c}).noteRefusal(topic, part.Partition, part.Records, nil)
}

// noteAppend records that the log now knows w's producer.
func (p *produceCall) noteAppend(w *produceWrite) {
	if r := &p.handler.refused; w.batch.HasProducerID() && r.any(p.context.NowMs) {
		r.remove(sequenceOf(w.asked, w.answer.Partition, w.batch))
	}
}

// A sequenceKey identifies one series of sequence numbers.
type sequenceKey struct {
	writerKey
	epoch record.ProducerEpoch
}

// A writerKey identifies a producer and a partition.
type writerKey struct {
	topicHash uint64 // of a name, which may be long; a collision costs a retry
	topicID   [16]byte
	producer  record.ProducerID
	partition int32
}

var topicSeed = maphash.MakeSeed()

func sequenceOf(topic *kmsg.ProduceRequestTopic, partition int32, b record.Batch) sequenceKey {
	return sequenceKey{writerKey{maphash.String(topicSeed, topic.Topic), topic.TopicID, b.ProducerID(), partition}, b.ProducerEpoch()}
}

// A refusedBatch is the oldest batch of a series that its producer is expected to retry.
type refusedBatch struct {
	epoch    record.ProducerEpoch
	sequence int32
	// heldBack is the sequence of the first batch that got producer.ErrOvertakes, or record.NoSequence.
	// Producers retry in order. If that batch comes again, the refused one has therefore been given
	// up, or appended by another leader.
	heldBack  int32
	retriable bool // the producer was told to retry the batch
}

func (r refusedBatch) precedes(sequence int32) bool { return sequence > max(r.sequence, r.heldBack) }

const (
	refusalMemoryMs = 60_000 // twice the time after which clients give up a request in flight
	maxRefusals     = 32_768 // in each generation of refusedBatches
)

// refusedBatches holds the recent refusals of all connections. The zero value is empty.
type refusedBatches struct {
	untilMs atomic.Int64 // when the last refusal stops mattering; from then on appends skip the lock

	mu sync.RWMutex
	// newer replaces older when it is full. A key is in at most one of them.
	newer, older map[writerKey]refusedBatch
}

func (r *refusedBatches) any(nowMs int64) bool { return nowMs < r.untilMs.Load() }

func (r *refusedBatches) get(key sequenceKey) (refusedBatch, bool) {
	r.mu.RLock()
	defer r.mu.RUnlock()
	return r.getLocked(key)
}

func (r *refusedBatches) getLocked(key sequenceKey) (refusedBatch, bool) {
	refused, ok := r.newer[key.writerKey]
	if !ok {
		refused, ok = r.older[key.writerKey]
	}
	// A producer that gives up a batch raises its epoch, and numbers the batches after it from 0. The
	// first of those may still be waiting for its retry when the next one arrives.
	if ok && refused.epoch < key.epoch {
		refused = refusedBatch{epoch: key.epoch, sequence: 0, heldBack: record.NoSequence}
	}
	return refused, ok && refused.epoch == key.epoch
}

func (r *refusedBatches) add(key sequenceKey, sequence int32, err error, nowMs int64) {
	retriable := err == nil || kerr.IsRetriable(kerr.ErrorForCode(backend.ErrorCode(err)))
	r.mu.Lock()
	defer r.mu.Unlock()
	if !r.any(nowMs) {
		r.newer, r.older = nil, nil
	}
	r.untilMs.Store(nowMs + refusalMemoryMs)
	refused, ok := r.getLocked(key)
	switch {
	case !ok || !refused.precedes(sequence):
		refused = refusedBatch{epoch: key.epoch, sequence: sequence, heldBack: record.NoSequence, retriable: retriable}
	case errors.Is(err, producer.ErrOvertakes) && refused.heldBack == record.NoSequence:
		refused.heldBack = sequence
	}
	if r.newer == nil || len(r.newer) >= maxRefusals {
		r.older, r.newer = r.newer, map[writerKey]refusedBatch{}
	}
	delete(r.older, key.writerKey)
	r.newer[key.writerKey] = refused
}

func (r *refusedBatches) remove(key sequenceKey) {
	if _, ok := r.get(key); !ok {
		return // the common case needs no exclusive lock
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.newer, key.writerKey)
	delete(r.older, key.writerKey)
}
