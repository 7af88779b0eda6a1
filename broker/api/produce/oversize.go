package produce

// A record that a queue's topic has accepted must also get into the dead-letter topic and back,
// although it gains headers and is recompressed. So a batch of one record has no size limit if it is a
// broker's own, and twice the limit if a redrive writes it to a topic of its queue.

import (
	"context"
	"math"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

// QueueTopics knows the topics of each queue.
type QueueTopics interface {
	IsQueue(group string) bool
	// IsPartOf reports whether a queue reads a partition, or writes its dead letters to the topic. It may block.
	IsPartOf(ctx context.Context, queue, topic string, id topicpartition.Key) (bool, error)
}

// redriveSlackBytes covers the header that redrive adds to a record, less the queue's name.
const redriveSlackBytes = 64

// validateOversize is record.Validate with those exemptions. It sets w.oversize if one applies.
func (p *produceCall) validateOversize(w *produceWrite, records []byte, rules record.Rules) (record.Batch, error) {
	single := len(records) >= record.HeaderBytes && record.Batch(records).Count() == 1
	if single && p.context.CarriesOwnRecords() {
		w.oversize = true
		rules.MaxMessageBytes, rules.MaxRecordBytes = math.MaxInt32, math.MaxInt32
	}
	valid, invalid := record.Validate(records, rules)
	if invalid == nil || !single {
		return valid.Batch, invalid
	}
	// The ordinary limits come first, because finding the queue's topics takes a request.
	queue, err := p.redrivenQueue(w, records)
	if err != nil {
		return nil, err
	}
	if queue == "" {
		return nil, invalid
	}
	raise := func(limit int) int {
		return int(min(2*int64(limit)+redriveSlackBytes+int64(len(queue)), math.MaxInt32))
	}
	w.oversize = true
	rules.MaxMessageBytes, rules.MaxRecordBytes = raise(rules.MaxMessageBytes), raise(rules.MaxRecordBytes)
	valid, err = record.Validate(records, rules)
	return valid.Batch, err
}

// redrivenQueue returns the queue whose redrive writes the batch to one of its own topics, or "". It
// waits on the connection's goroutine, which keeps the producer's batches in order.
func (p *produceCall) redrivenQueue(w *produceWrite, records []byte) (string, error) {
	// Only a transactional batch has had its transactional ID authorized.
	if p.request.TransactionID == nil || !inTransaction(records) {
		return "", nil
	}
	queue, isRedrive := strings.CutSuffix(*p.request.TransactionID, queuewire.RedriveSuffix)
	if !isRedrive || !p.handler.QueueTopics.IsQueue(queue) {
		return "", nil
	}
	p.beforeBlocking()
	own, err := p.handler.QueueTopics.IsPartOf(p.context, queue, w.topic, topicpartition.Key{TopicID: w.replica.TopicID(), Index: w.answer.Partition})
	if err != nil { // every client retries this code
		return "", pipeline.Worded(kerr.NotEnoughReplicas, "Unable to find the topics of the queue: "+err.Error())
	}
	if !own {
		return "", nil
	}
	return queue, nil
}
