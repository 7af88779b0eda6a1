package sqs

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/addon/sqs/sqswire"
	"sluice/broker/share/jobcall"
	"sluice/protocol/partitioner"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

type sendInput struct {
	target
	sqswire.Outgoing
}

type sendOutput struct {
	MessageID                    string `json:"MessageId"`
	MD5OfMessageBody             string
	MD5OfMessageAttributes       string `json:",omitempty"`
	MD5OfMessageSystemAttributes string `json:",omitempty"`
	SequenceNumber               string `json:",omitempty"`
}

type sendBatchInput struct {
	target
	Entries []struct {
		entryID
		sqswire.Outgoing
	}
}

type sentEntry struct {
	entryID
	sendOutput
}

func (c *call) sendMessage(in *sendInput) (sendOutput, error) {
	q, err := c.resolve(in.target)
	if err != nil {
		return sendOutput{}, err
	}
	if err := c.fitType(q, &in.Outgoing); err != nil {
		return sendOutput{}, err
	}
	outputs, errs := c.send(q, []*sqswire.Outgoing{&in.Outgoing})
	return outputs[0], errs[0]
}

func (c *call) sendMessageBatch(in *sendBatchInput) (out batchOutput[sentEntry], err error) {
	q, err := c.resolve(in.target)
	if err != nil {
		return out, err
	}
	if err := checkBatch("SendMessageBatchRequestEntry", in.Entries); err != nil {
		return out, err
	}
	var messages []*sqswire.Outgoing
	size := 0
	for i := range in.Entries {
		m := &in.Entries[i].Outgoing
		if err := c.fitType(q, m); err != nil { // in a batch, a missing parameter has this code too
			return out, sqswire.InvalidParameterValue.Errorf("%s", sqswire.ErrorFrom(err).Message)
		}
		messages = append(messages, m)
		size += m.Size()
	}
	if size > sqswire.MaxBytes {
		return out, sqswire.BatchRequestTooLong.Errorf("Batch requests cannot be longer than %d bytes. You have sent %d bytes.", sqswire.MaxBytes, size)
	}
	outputs, errs := c.send(q, messages)
	results := make([]sentEntry, len(outputs))
	for i := range results {
		results[i] = sentEntry{in.Entries[i].entryID, outputs[i]}
	}
	return collect(in.Entries, results, errs)
}

const wrongType = "The request include parameter that is not valid for this queue type."

// checkDelay refuses a message's own delay on a queue that has none. In a batch, only that entry fails.
func (q *queue) checkDelay(m *sqswire.Outgoing) error {
	if m.DelaySeconds != nil && *m.DelaySeconds != 0 && (q.FIFO || q.headers.Delay == "") {
		return sqswire.Invalid("DelaySeconds", *m.DelaySeconds, wrongType)
	}
	return nil
}

// fitType checks that a message suits the type of queue, after dropping the IDs that mean nothing. A
// mistake here fails a whole batch.
func (c *call) fitType(q *queue, m *sqswire.Outgoing) error {
	if !c.Config().SQSStrict() {
		m.DropEmptyIDs()
	}
	switch {
	case !q.FIFO && m.MessageDeduplicationID != nil:
		return sqswire.Invalid("MessageDeduplicationId", *m.MessageDeduplicationID, wrongType)
	case q.FIFO && m.MessageGroupID == nil:
		return sqswire.Missing("MessageGroupId")
	case q.FIFO && m.MessageDeduplicationID == nil && !q.ContentDedup:
		return sqswire.InvalidParameterValue.Errorf("The queue should either have ContentBasedDeduplication enabled or MessageDeduplicationId provided explicitly")
	}
	return nil
}

// send returns an output or an error for each message.
func (c *call) send(q *queue, messages []*sqswire.Outgoing) ([]sendOutput, []error) {
	outputs, errs := make([]sendOutput, len(messages)), make([]error, len(messages))
	var records []record.Record
	var sources []int // the index of each record's message
	for i, m := range messages {
		errs[i] = cmp.Or(q.checkDelay(m), m.Check())
		if errs[i] == nil && int64(m.Size()) > q.MaxBytes {
			errs[i] = sqswire.InvalidParameterValue.Errorf("One or more parameters are invalid. Reason: Message must be shorter than %d bytes.", q.MaxBytes)
		}
		if errs[i] == nil {
			records = append(records, c.recordOf(q, *m))
			sources = append(sources, i)
		}
	}
	positions, failures := c.produce(q, records)
	c.recheckAbsence(q.name, failures)
	for n, i := range sources {
		m := messages[i]
		errs[i] = failures[n]
		outputs[i] = sendOutput{
			MessageID: positions[n].ID(), MD5OfMessageBody: sqswire.BodyMD5(m.MessageBody),
			MD5OfMessageAttributes: m.MessageAttributes.MD5(), MD5OfMessageSystemAttributes: m.MessageSystemAttributes.MD5(),
		}
		if q.FIFO {
			outputs[i].SequenceNumber = sequenceNumber(positions[n].Offset)
		}
	}
	return outputs, errs
}

// sequenceNumber has a fixed width, so that it also sorts as text.
func sequenceNumber(offset int64) string { return fmt.Sprintf("1%019d", offset) }

func (c *call) recordOf(q *queue, m sqswire.Outgoing) record.Record {
	m.Trace(c.trace)
	if !q.FIFO {
		r := m.Record(q.headers, c.senderID(), "")
		if m.DelaySeconds == nil && q.headers.Delay != "" { // so that it keeps its delay if the queue's changes
			r.Headers = append(r.Headers, record.Header{Key: q.headers.Delay, Value: strconv.AppendInt(nil, q.delayMs, 10)})
		}
		return r
	}
	m.DelaySeconds = nil // it can only be 0, which does not override a FIFO queue's delay
	var id string
	if m.MessageDeduplicationID != nil {
		id = *m.MessageDeduplicationID
	} else {
		sum := sha256.Sum256([]byte(m.MessageBody))
		id = hex.EncodeToString(sum[:])
	}
	if c.deduplicatesByGroup(q) {
		id = sqswire.ScopedDedupID(*m.MessageGroupID, id)
	}
	if q.PurgedMs != 0 {
		id = sqswire.ScopedDedupID(strconv.FormatInt(q.PurgedMs, 10), id)
	}
	return m.Record(q.headers, c.senderID(), id)
}

// produce appends records to a queue's own topic, and returns a position or an error for each. The
// records of one partition succeed or fail together, so a message group keeps its order.
func (c *call) produce(q *queue, records []record.Record) ([]sqswire.Position, []error) {
	positions, errs := make([]sqswire.Position, len(records)), make([]error, len(records))
	if q.own == nil {
		for i := range errs {
			errs[i] = sqswire.UnsupportedOperation.Errorf("Queue %s reads a topic that it shares with others. Produce to that topic with a Kafka client.", q.name)
		}
		return positions, errs
	}
	for partition, indexes := range q.partition(records) {
		key := topicpartition.Key{TopicID: q.own.ID, Index: partition}
		producer := c.takeProducer(key)
		batch := record.NewBuilder(producer)
		nowMs := c.Clock.NowMs()
		for _, i := range indexes {
			records[i].TimestampMs = nowMs
			batch.Add(records[i])
		}
		sent, err := c.produceBatch(q, partition, batch)
		if err == nil { // the error may be about the producer
			c.producers.release(key, producer)
		}
		for n, i := range indexes {
			errs[i] = err
			if err == nil {
				positions[i] = sqswire.Position{Topic: q.name, Partition: partition, Offset: sent[n].Offset, TimestampMs: sent[n].TimestampMs}
			}
		}
	}
	return positions, errs
}

// partition returns the indexes of the records for each partition. A message group goes where a Kafka
// producer would send its key; on a standard queue, a request goes to any one partition.
func (q *queue) partition(records []record.Record) map[int32][]int {
	count := len(q.own.Partitions)
	partition := rand.IntN(count)
	indexes := map[int32][]int{}
	for i, r := range records {
		if q.FIFO && count > 1 {
			partition = int(partitioner.Of(r.Key, count))
		}
		indexes[int32(partition)] = append(indexes[int32(partition)], i)
	}
	return indexes
}

func (c *call) produceBatch(q *queue, partition int32, builder *record.Builder) ([]jobcall.Position, error) {
	count := builder.Count()
	batch, err := builder.Build()
	if err != nil {
		return nil, err
	}
	var request jobcall.Call
	if q.FIFO {
		request.DedupHeader = q.headers.Dedup
	}
	result, err := c.callPartition(q, q.own.ID, partition, jobcall.Send, request, batch)
	if err == nil && len(result.Sent) != count {
		return nil, kerr.UnknownServerError
	}
	return result.Sent, err
}
