package produce

import (
	"cmp"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/metrics"
	"sluice/broker/txnflow"
	"sluice/internal/auth/acl"
	"sluice/internal/memory"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/storage/backlog"
)

// Handler serves Produce. All its exported fields are required.
type Handler struct {
	Image       func() *metadata.Image
	TopicConfig func(topic string) *config.Topic
	// These are the methods of pipeline.Node.
	TopicLabel func(name string, id [16]byte) string
	Traffic    func(topic string) *metrics.Topic

	Replicas      backend.Replicas
	Waiting       *delayed.Purgatory
	WaitingMemory *memory.Pool // of the requests in Waiting

	// These hold writes back while a new leader looks for a loss.
	ProducerChecks backend.ProducerChecks
	OffsetChecks   backend.OffsetChecks

	Transactions *txnflow.Router
	Queues       *txnflow.ProducerQueues // keep a producer's writes in order with its EndTxn

	QueueTopics     QueueTopics
	SchemaValidator *backend.SchemaValidator

	refused refusedBatches
}

// Serve appends a request's batches, and responds once they are safe.
func (h *Handler) Serve(c *pipeline.Context, request *kmsg.ProduceRequest) pipeline.Reply {
	dropRepeatedPartitions(request)
	p := &produceCall{handler: h, context: c, request: request, response: newProduceResponse(request)}
	if refused := p.refusal(); refused != nil {
		p.refuseAll(refused)
		return p.reply()
	}
	p.decideGathering()
	for i := range request.Topics {
		p.topic(i)
	}
	if p.failed {
		p.stopGathering() // with acks=0, the next request must not be served
	}
	if p.gathers {
		return p.gathering().replyLater(p)
	}
	p.wakeAfterBurst()
	if len(p.held) > 0 {
		return p.transactional()
	}
	if p.waits() {
		return p.park()
	}
	return p.reply()
}

// produceCall is one Produce request being served.
type produceCall struct {
	handler       *Handler
	context       *pipeline.Context
	request       *kmsg.ProduceRequest
	response      *kmsg.ProduceResponse
	failed        bool           // some partition has an error
	needsRound    bool           // a batch was appended to a topic that syncs
	gathers       bool           // the batches are appended when the burst ends; held and due stay empty
	held          []produceWrite // transactional batches, appended after all others
	heldCopyBytes int            // the memory of the copied batches in held
	due           []delayed.Key  // marked in the purgatory, and not woken yet
	waiting       []committing   // appended, and delaying the response
	admitting     admitting      // kept here, so that a batch costs no allocation
	admittedEarly bool           // a batch has waited in vain, so the others do not wait
	complete      func()         // called once, when all of waiting are settled
}

// produceWrite is a validated batch waiting to be appended.
type produceWrite struct {
	replica      backend.Replica
	topic        string
	asked        *kmsg.ProduceRequestTopic
	batch        record.Batch
	answer       *kmsg.ProduceResponseTopicPartition
	traffic      *metrics.Topic
	admission    backlog.Admission    // done by written
	copied       bool                 // batch is not in the frame, because it was converted or recompressed
	oversize     bool                 // batch has passed a higher limit than max.message.bytes
	quiet        bool                 // see partition.AppendQuery.Quiet
	verification record.Verification  // this and the following fields are for transactional batches
	joining      *txnflow.Participant // nil if no coordinator check is needed
	txnErr       error                // from OpenTransaction or the coordinator; takes precedence over err
	err          error                // any other error
}

// topic validates, and then appends, gathers or holds, the batches of the request's topic i.
func (p *produceCall) topic(i int) {
	asked, answered := &p.request.Topics[i], &p.response.Topics[i]
	image, unknown := p.handler.Image(), kerr.UnknownTopicOrPartition
	registered, ok := image.Topic(asked.Topic)
	if p.context.Version >= 13 {
		unknown = kerr.UnknownTopicID
		registered, ok = image.TopicByID(asked.TopicID)
	}
	denied := p.context.RequireTopic(acl.Write, asked.Topic, asked.TopicID, p.context.Version >= 13)
	if denied != nil || !ok {
		for j := range answered.Partitions {
			p.fail(p.handler.TopicLabel(asked.Topic, asked.TopicID), &answered.Partitions[j], nil, cmp.Or[error](denied, unknown))
			if denied == nil {
				p.noteRefusal(asked, asked.Partitions[j].Partition, asked.Partitions[j].Records, unknown)
			}
		}
		return
	}
	name := registered.Name
	settings := p.handler.TopicConfig(name)
	traffic := p.handler.Traffic(name)
	for j := range asked.Partitions {
		a := &answered.Partitions[j]
		replica, err := p.handler.Replicas.Get(name, asked.Partitions[j].Partition)
		if err == nil && replica.TopicID() != registered.ID {
			// The replica belongs to a deleted topic and is about to be removed, so a write would
			// be lost.
			replica, err = nil, unknown
		}
		w := produceWrite{replica: replica, topic: name, asked: asked, answer: a, traffic: traffic}
		exists := err == nil
		if exists {
			p.handler.OffsetChecks.BeforeAppend(name, a.Partition)
			w.batch, err = p.validate(&w, settings, asked.Partitions[j].Records)
			w.copied = err == nil && &w.batch[0] != &asked.Partitions[j].Records[0]
		}
		switch {
		case exists && inTransaction(asked.Partitions[j].Records):
			p.admit(&w).Done() // it may never be appended
			p.hold(w, asked.Partitions[j].Records, err)
		case err != nil:
			if !isOneBatch(asked.Partitions[j].Records) {
				replica = nil // Kafka validates the request format before the partition
			}
			p.fail(name, a, replica, err)
			p.noteRefusal(asked, a.Partition, asked.Partitions[j].Records, err)
			traffic.ProduceFailed()
		default:
			w.admission = p.admit(&w)
			p.gatherOrWrite(w)
		}
	}
}

// write appends a batch and fills in its partition's result.
func (p *produceCall) write(w *produceWrite) {
	query := p.query(w)
	query.Start = p.start(w)
	result, err := w.replica.Append(w.batch, query, record.Client, p.context.NowMs)
	p.written(w, result, err)
}

func (p *produceCall) query(w *produceWrite) partition.AppendQuery {
	return partition.AppendQuery{
		RequiredAcks: p.request.Acks, LeaderEpoch: record.NoLeaderEpoch, Verification: w.verification, Quiet: w.quiet, Oversize: w.oversize,
		SyncLater: true,
	}
}

// written records the outcome of an append.
func (p *produceCall) written(w *produceWrite, result partition.AppendResult, err error) {
	w.admission.Done()
	if err != nil {
		err = p.explainGap(w, err)
		p.fail(w.topic, w.answer, w.replica, err)
		p.noteRefusal(w.asked, w.answer.Partition, w.batch, err)
		w.traffic.ProduceFailed()
		return
	}
	p.noteAppend(w)
	p.needsRound = p.needsRound || !result.Unsynced
	w.answer.BaseOffset = result.BaseOffset
	w.answer.LogAppendTime = result.LogAppendTimeMs
	w.answer.LogStartOffset = result.LogStartOffset
	// Only the records below the high watermark are sure to be synced, and on the next leader. A
	// duplicate waits too: its original may have timed out, and still not be committed.
	if acks := p.request.Acks; result.HighWatermark <= result.LastOffset && (acks == partition.AcksAll || acks == 1 && !result.Unsynced) {
		if p.waiting == nil {
			p.waiting = make([]committing, 0, p.batches())
		}
		p.waiting = append(p.waiting, committing{topic: w.topic, replica: w.replica, appended: result, answer: w.answer, traffic: w.traffic})
	}
	w.traffic.Produced(int(w.batch.Count()), len(w.batch))
}

// wakeAfterBurst calls wake once the pipelined requests are appended too. After each batch, it would
// cost a sync, and a round trip of every follower and consumer, for the first one alone.
func (p *produceCall) wakeAfterBurst() {
	switch {
	case len(p.due) == 0 && !p.needsRound:
	case p.context.InBurst():
		p.context.Request.Defer(p.wake)
	default:
		p.wake()
	}
}

// wake hands the appended batches on, to the disk and to the parked fetches.
func (p *produceCall) wake() {
	p.handler.Replicas.StartSyncs()
	p.handler.Waiting.Wake(p.due)
}

// beforeBlocking appends the gathered batches, and lets the fetches have all that is appended so far.
func (p *produceCall) beforeBlocking() {
	p.wake()
	p.due = nil
	p.context.EndBurst()
}

// batches counts the request's partitions.
func (p *produceCall) batches() (n int) {
	for i := range p.request.Topics {
		n += len(p.request.Topics[i].Partitions)
	}
	return n
}
