package api

import (
	"cmp"
	"errors"
	"math"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/broker/coordinator/machine"
	"sluice/broker/delayed"
	"sluice/broker/metrics"
	"sluice/internal/auth/acl"
	"sluice/internal/broker/backend"
	"sluice/internal/broker/txnflow"
	"sluice/internal/contract/owntopic"
	"sluice/protocol/compress"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/partition"
)

// Produce, versions 0 to 13.
//
//	0   message sets, which are converted to batches (legacy.go)
//	3   record batches of format 2 only, transactional id
//	5   log start offset in the response
//	7   zstd
//	8   record errors and error message
//	9   flexible
//	10  current leader and its endpoint (KIP-951)
//	11  TRANSACTION_ABORTABLE (KIP-890)
//	12  partitions join a transaction with the first write (KIP-890, transaction version 2)
//	13  topic ids instead of names
//
// Each batch is validated on the connection's goroutine and appended under the partition's write
// lock. Pipelined requests share their writes (produce_gather.go). With acks=all the response waits
// for the high watermark, without blocking the connection's next request (produce_wait.go). With
// acks=0 there is no response, and an error closes the connection so that the client refreshes its
// metadata.
//
// A transaction's first batch for a partition is verified with the coordinator; see
// produce_transactional.go.
//
// Differences from Apache Kafka:
//   - Null records get INVALID_RECORD, like empty ones; Kafka never responds.
//   - A rejected write to an internal topic does not add the partition to the transaction.
//   - If the coordinator does not know a new partition yet, the error is retriable; Kafka may
//     return OPERATION_NOT_ATTEMPTED, which makes clients abort.
//   - A queue's dead letter or redriven record may exceed max.message.bytes; see produce_oversize.go.
//   - A topic can require registered schemas; see produce_schemas.go.
//   - No batch overtakes the first one of its producer; see produce_order.go.
//   - Clients cannot write to __remote_log_metadata; see checkOwnTopic.
//
// KIPs: 98, 110, 360, 467, 516, 890, 951.

func (h *Handlers) produce(c *Context, request *kmsg.ProduceRequest) Reply {
	dedupePartitions(request)
	p := &produceCall{handlers: h, context: c, request: request, response: newProduceResponse(request)}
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
	handlers      *Handlers
	context       *Context
	request       *kmsg.ProduceRequest
	response      *kmsg.ProduceResponse
	failed        bool
	gathers       bool           // the batches are appended when the burst ends; held and due stay empty
	held          []produceWrite // transactional batches, appended after all others
	heldCopyBytes int            // the memory of the copied batches in held
	due           []delayed.Key  // marked in the purgatory, and not woken yet
	waiting       []committing   // appended, and delaying the response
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
	copied       bool                 // batch is not in the frame, because it was converted or recompressed
	oversize     bool                 // batch has passed a higher limit than max.message.bytes
	quiet        bool                 // see partition.AppendQuery.Quiet
	verification record.Verification  // this and the following fields are for transactional batches
	joining      *txnflow.Participant // nil if no coordinator check is needed
	refused      error                // from the coordinator; takes precedence over err
	err          error                // any other error
}

func newProduceResponse(request *kmsg.ProduceRequest) *kmsg.ProduceResponse {
	response := &kmsg.ProduceResponse{Topics: make([]kmsg.ProduceResponseTopic, len(request.Topics))}
	count := 0
	for i := range request.Topics {
		count += len(request.Topics[i].Partitions)
	}
	partitions := make([]kmsg.ProduceResponseTopicPartition, count)
	for i := range request.Topics {
		asked, answered := &request.Topics[i], &response.Topics[i]
		answered.Topic, answered.TopicID = asked.Topic, asked.TopicID
		answered.Partitions, partitions = partitions[:len(asked.Partitions)], partitions[len(asked.Partitions):]
		for j := range asked.Partitions {
			a := &answered.Partitions[j]
			a.Default()
			a.Partition = asked.Partitions[j].Partition
			a.BaseOffset, a.LogAppendTime, a.LogStartOffset = record.NoOffset, record.NoTimestamp, record.NoOffset
		}
	}
	return response
}

// refusal returns the error that applies to the whole request, if any.
func (p *produceCall) refusal() error {
	var producer machine.Producer
	known := false
	for i := range p.request.Topics {
		for j := range p.request.Topics[i].Partitions {
			transactional, err := record.IsTransactional(p.request.Topics[i].Partitions[j].Records)
			if err != nil {
				return err
			}
			if !transactional {
				continue
			}
			if id := p.request.TransactionID; id == nil || !p.context.authorize(acl.Write, acl.TransactionalID, *id) {
				return kerr.TransactionalIDAuthorizationFailed
			}
			if b := record.Batch(p.request.Topics[i].Partitions[j].Records); b.HasProducerID() {
				if known && batchProducer(b) != producer {
					return errManyProducers
				}
				producer, known = batchProducer(b), true
			}
		}
	}
	return nil
}

// refuseAll fails every partition with err, including the reason for invalid records.
func (p *produceCall) refuseAll(err error) {
	var invalid *record.Invalid
	saysWhy := errors.As(err, &invalid) && invalid.Kind == record.KindCorrupt
	for i := range p.response.Topics {
		topic := p.handlers.topicLabel(p.response.Topics[i].Topic, p.response.Topics[i].TopicID)
		for j := range p.response.Topics[i].Partitions {
			a := &p.response.Topics[i].Partitions[j]
			p.fail(topic, a, nil, err)
			if saysWhy {
				a.ErrorMessage = &invalid.Message
			}
		}
	}
}

// dedupePartitions keeps the last entry of each repeated partition, at the position of its first, and drops
// empty topics.
func dedupePartitions(request *kmsg.ProduceRequest) {
	if !mayHaveDuplicates(request) {
		return
	}
	type topicKey struct {
		name string
		id   uuid.UUID
	}
	type partitionKey struct {
		topic int
		index int32
	}
	var topics []kmsg.ProduceRequestTopic
	topicAt, partitionAt := map[topicKey]int{}, map[partitionKey]int{}
	for i := range request.Topics {
		t := &request.Topics[i]
		for _, q := range t.Partitions {
			key := topicKey{t.Topic, t.TopicID}
			n, ok := topicAt[key]
			if !ok {
				n = len(topics)
				topicAt[key] = n
				topics = append(topics, kmsg.ProduceRequestTopic{Topic: t.Topic, TopicID: t.TopicID})
			}
			at, ok := partitionAt[partitionKey{n, q.Partition}]
			if ok {
				topics[n].Partitions[at] = q
				continue
			}
			partitionAt[partitionKey{n, q.Partition}] = len(topics[n].Partitions)
			topics[n].Partitions = append(topics[n].Partitions, q)
		}
	}
	request.Topics = topics
}

// mayHaveDuplicates reports whether dedupePartitions may be needed. It does not allocate, and is
// exact for typical requests: few topics, with partitions ascending or below 1,024.
func mayHaveDuplicates(request *kmsg.ProduceRequest) bool {
	const fewTopics, lowPartitions = 32, 1024
	if len(request.Topics) > fewTopics {
		return true
	}
	for i := range request.Topics {
		t := &request.Topics[i]
		if len(t.Partitions) == 0 {
			return true
		}
		for j := range request.Topics[:i] {
			if earlier := &request.Topics[j]; earlier.Topic == t.Topic && earlier.TopicID == t.TopicID {
				return true
			}
		}
		var seen [lowPartitions / 64]uint64
		highest := int32(-1)
		for j := range t.Partitions {
			p := t.Partitions[j].Partition
			if p <= highest && (uint32(p) >= lowPartitions || seen[p/64]&(1<<(p%64)) != 0) {
				return true
			}
			highest = max(highest, p)
			if p < lowPartitions {
				seen[p/64] |= 1 << (p % 64)
			}
		}
	}
	return false
}

// topic validates, and then appends, gathers or holds, the batches of the request's topic i.
func (p *produceCall) topic(i int) {
	asked, answered := &p.request.Topics[i], &p.response.Topics[i]
	image, unknown := p.handlers.Controller.Image(), kerr.UnknownTopicOrPartition
	registered, ok := image.Topic(asked.Topic)
	if p.context.Version >= 13 {
		unknown = kerr.UnknownTopicID
		registered, ok = image.TopicByID(asked.TopicID)
	}
	denied := p.context.requireTopic(acl.Write, asked.Topic, asked.TopicID, p.context.Version >= 13)
	if denied != nil || !ok {
		for j := range answered.Partitions {
			p.fail(p.handlers.topicLabel(asked.Topic, asked.TopicID), &answered.Partitions[j], nil, cmp.Or[error](denied, unknown))
			if denied == nil {
				p.noteRefusal(asked, asked.Partitions[j].Partition, asked.Partitions[j].Records, unknown)
			}
		}
		return
	}
	name := registered.Name
	settings := p.handlers.TopicConfig(name)
	traffic := p.handlers.traffic(name)
	for j := range asked.Partitions {
		a := &answered.Partitions[j]
		replica, err := p.handlers.Replicas.Get(name, asked.Partitions[j].Partition)
		if err == nil && replica.TopicID() != registered.ID {
			// The replica belongs to a deleted topic and is about to be removed, so a write would
			// be lost.
			replica, err = nil, unknown
		}
		w := produceWrite{replica: replica, topic: name, asked: asked, answer: a, traffic: traffic}
		exists := err == nil
		if exists {
			w.batch, err = p.validate(&w, settings, asked.Partitions[j].Records)
			w.copied = err == nil && &w.batch[0] != &asked.Partitions[j].Records[0]
		}
		switch {
		case exists && inTransaction(asked.Partitions[j].Records):
			p.hold(w, asked.Partitions[j].Records, err)
		case err != nil:
			if !isOneBatch(asked.Partitions[j].Records) {
				replica = nil // Kafka validates the request format before the partition
			}
			p.fail(name, a, replica, err)
			p.noteRefusal(asked, a.Partition, asked.Partitions[j].Records, err)
			traffic.ProduceFailed()
		default:
			p.gatherOrWrite(w)
		}
	}
}

// inTransaction reports whether records is a single transactional batch with a producer id.
func inTransaction(records []byte) bool {
	b := record.Batch(records)
	return len(b) >= record.HeaderBytes && b.IsTransactional() && b.HasProducerID() && isOneBatch(records)
}

// validate checks one partition's batch against the topic config.
func (p *produceCall) validate(w *produceWrite, settings *config.Topic, records []byte) (record.Batch, error) {
	records, err := p.upconvert(records, settings)
	if err != nil {
		return nil, err
	}
	acks := p.request.Acks
	if isOneBatch(records) { // a format error takes precedence
		switch {
		case acks != partition.AcksAll && acks != 0 && acks != 1:
			return nil, kerr.InvalidRequiredAcks
		case owntopic.Is(w.topic):
			if err := p.checkOwnTopic(w.topic); err != nil {
				return nil, err
			}
		}
	}
	batch, err := p.validateOversize(w, records, rulesOf(settings, p.context))
	if err == nil {
		err = p.handlers.checkSchemas(p.context, w.topic, settings.SchemaValidation, batch, p.beforeBlocking)
	}
	if err != nil {
		return nil, err
	}
	return batch, nil
}

// write appends a batch and fills in its partition's result.
func (p *produceCall) write(w *produceWrite) {
	appendBatch := w.replica.Append
	flusher := p.flusher(w.replica)
	if flusher != nil {
		appendBatch = flusher.AppendUnflushed
	}
	query := p.query(w)
	query.Start = p.start(w)
	result, err := appendBatch(w.batch, query, record.Client, p.context.NowMs)
	p.written(w, flusher, result, err)
}

func (p *produceCall) query(w *produceWrite) partition.AppendQuery {
	return partition.AppendQuery{
		RequiredAcks: p.request.Acks, LeaderEpoch: record.NoLeaderEpoch, Verification: w.verification, Quiet: w.quiet, Oversize: w.oversize,
	}
}

// written records the outcome of an append. flusher is nil unless the batch still needs its flush.
func (p *produceCall) written(w *produceWrite, flusher backend.Flusher, result partition.AppendResult, err error) {
	if err != nil {
		p.fail(w.topic, w.answer, w.replica, err)
		p.noteRefusal(w.asked, w.answer.Partition, w.batch, err)
		w.traffic.ProduceFailed()
		return
	}
	p.noteAppend(w)
	w.answer.BaseOffset, w.answer.LogAppendTime, w.answer.LogStartOffset = result.BaseOffset, result.LogAppendTimeMs, result.LogStartOffset
	if flusher != nil || p.request.Acks == partition.AcksAll && result.HighWatermark <= result.LastOffset {
		p.waiting = append(p.waiting, committing{topic: w.topic, replica: w.replica, flusher: flusher, appended: result, answer: w.answer, traffic: w.traffic})
	}
	w.traffic.Produced(int(w.batch.Count()), len(w.batch))
}

// wakeAfterBurst wakes the parked fetches once the pipelined requests are appended too. Waking them
// after each batch would cost every follower and consumer a round trip for the first one alone.
func (p *produceCall) wakeAfterBurst() {
	switch {
	case len(p.due) == 0:
	case p.context.inBurst():
		p.context.Request.Defer(p.wake)
	default:
		p.wake()
	}
}

func (p *produceCall) wake() { p.handlers.Waiting.Wake(p.due) }

// beforeBlocking appends the gathered batches, and lets the fetches have all that is appended so far.
func (p *produceCall) beforeBlocking() {
	p.wake()
	p.due = nil
	p.context.endBurst()
}

// isOneBatch reports whether records is exactly one batch of format v2, as Produce requires.
func isOneBatch(records []byte) bool {
	_, rest, err := record.Split(records)
	if err != nil || len(rest) == 0 {
		return err == nil
	}
	_, _, err = record.Split(rest)
	return err != nil
}

// rulesOf derives the batch validation rules from a topic config.
func rulesOf(t *config.Topic, c *Context) record.Rules {
	rules := record.Rules{
		BeforeMaxMs: t.MessageTimestampBeforeMaxMs, AfterMaxMs: t.MessageTimestampAfterMaxMs,
		Compacted: t.CleanupPolicyCompact, MaxMessageBytes: t.MaxMessageBytes,
		MaxRecordBytes: t.MaxDecompressedMessageBytes, MaxWholeBytes: int(min(c.handlers.Config().MaxItemBytes(), math.MaxInt32)),
		NowMs: c.NowMs, NoZstd: c.Version < 7, Origin: record.Client,
	}
	if t.MessageTimestampLogAppendTime {
		rules.TimestampType = record.LogAppendTime
	}
	switch t.CompressionType {
	case "uncompressed":
		rules.Compression = record.TargetCompression{Recompress: true, Codec: compress.None}
	case "gzip":
		rules.Compression = record.TargetCompression{Recompress: true, Codec: compress.Gzip, Level: t.CompressionGzipLevel}
	case "snappy":
		rules.Compression = record.TargetCompression{Recompress: true, Codec: compress.Snappy}
	case "lz4":
		rules.Compression = record.TargetCompression{Recompress: true, Codec: compress.Lz4, Level: t.CompressionLz4Level}
	case "zstd":
		rules.Compression = record.TargetCompression{Recompress: true, Codec: compress.Zstd, Level: t.CompressionZstdLevel}
	}
	return rules
}

// fail sets a partition's error, and reports it. replica may be nil.
func (p *produceCall) fail(topic string, a *kmsg.ProduceResponseTopicPartition, replica backend.Replica, err error) {
	p.failed = true
	p.reportRefusedRecords(topic, err)
	a.ErrorCode = p.context.code(err)
	if replica != nil && includesLogStart(a.ErrorCode) {
		a.LogStartOffset = replica.LogStartOffset()
	}
	// Kafka returns details only for per-record and transaction errors.
	if invalid, ok := errors.AsType[*record.Invalid](err); ok && len(invalid.RecordErrors) > 0 {
		a.ErrorMessage = &invalid.Message
		a.ErrorRecords = make([]kmsg.ProduceResponseTopicPartitionErrorRecord, len(invalid.RecordErrors))
		for i := range invalid.RecordErrors {
			e := &invalid.RecordErrors[i]
			a.ErrorRecords[i].RelativeOffset, a.ErrorRecords[i].ErrorMessage = e.BatchIndex, &e.Message
		}
	}
	if worded, ok := errors.AsType[*messageError](err); ok {
		a.ErrorMessage = &worded.message
	}
	if readOnly, ok := errors.AsType[*partition.ReadOnly](err); ok {
		a.ErrorMessage = new(readOnly.Error())
	}
	if notLeader, ok := errors.AsType[*partition.NotLeader](err); ok && p.context.Version >= 10 {
		a.CurrentLeader.LeaderID, a.CurrentLeader.LeaderEpoch = int32(notLeader.LeaderID), int32(notLeader.LeaderEpoch)
		p.response.Brokers = p.appendLeaderEndpoint(p.response.Brokers, notLeader.LeaderID)
	}
}

// includesLogStart reports whether Kafka returns the log start offset with this error. It does unless
// the error concerns the partition, its size limit or its storage.
func includesLogStart(code int16) bool {
	switch code {
	case kerr.UnknownTopicOrPartition.Code, kerr.NotLeaderForPartition.Code, kerr.MessageTooLarge.Code, kerr.RecordListTooLarge.Code,
		kerr.CorruptMessage.Code, kerr.UnsupportedCompressionType.Code, kerr.KafkaStorageError.Code, kerr.InvalidRequiredAcks.Code, kerr.InvalidTopicException.Code,
		kerr.InvalidProducerIDMapping.Code:
		return false
	}
	return true
}

// appendLeaderEndpoint adds a leader's address to the list if it is known and not there yet.
func (p *produceCall) appendLeaderEndpoint(brokers []kmsg.ProduceResponseBroker, id partition.BrokerID) []kmsg.ProduceResponseBroker {
	for i := range brokers {
		if brokers[i].NodeID == int32(id) {
			return brokers
		}
	}
	endpoint, rack, ok := p.context.leaderAddress(p.handlers.Controller.Image(), id)
	if !ok {
		return brokers
	}
	return append(brokers, kmsg.ProduceResponseBroker{NodeID: int32(id), Host: endpoint.Host, Port: int32(endpoint.Port), Rack: rack})
}

func (p *produceCall) reply() Reply {
	if p.request.Acks != 0 {
		return Respond(p.response)
	}
	if p.failed {
		return Hangup("Produce with acks=0 failed")
	}
	return NoReply()
}
