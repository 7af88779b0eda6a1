package produce

import (
	"math"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/pipeline"
	"sluice/broker/config"
	"sluice/broker/coordinator/machine"
	"sluice/internal/auth/acl"
	"sluice/protocol/compress"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/messageset"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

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
			if id := p.request.TransactionID; id == nil || !p.context.Authorize(acl.Write, acl.TransactionalID, *id) {
				return kerr.TransactionalIDAuthorizationFailed
			}
			if b := record.Batch(p.request.Topics[i].Partitions[j].Records); b.HasProducerID() {
				// The coordinator is asked about one producer. The batch of another would pass as
				// verified, and open a transaction that no marker ends.
				if known && batchProducer(b) != producer {
					return errManyProducers
				}
				producer, known = batchProducer(b), true
			}
		}
	}
	return nil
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
	batch, err := p.validateOversize(w, records, RulesOf(settings, p.context))
	if err == nil {
		err = p.handler.CheckSchemas(p.context, w.topic, settings.SchemaValidation, batch, p.beforeBlocking)
	}
	if err != nil {
		return nil, err
	}
	return batch, nil
}

// inTransaction reports whether records is a single transactional batch with a producer id.
func inTransaction(records []byte) bool {
	b := record.Batch(records)
	return len(b) >= record.HeaderBytes && b.IsTransactional() && b.HasProducerID() && isOneBatch(records)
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

// RulesOf derives the batch validation rules from a topic config.
func RulesOf(t *config.Topic, c *pipeline.Context) record.Rules {
	rules := record.Rules{
		BeforeMaxMs: t.MessageTimestampBeforeMaxMs, AfterMaxMs: t.MessageTimestampAfterMaxMs,
		Compacted: t.CleanupPolicyCompact, MaxMessageBytes: t.MaxMessageBytes,
		MaxRecordBytes: t.MaxDecompressedMessageBytes, MaxWholeBytes: int(min(c.Node().Config().MaxItemBytes(), math.MaxInt32)),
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

// adminClient is the client id with which Kafka's own tools may write to internal topics.
const adminClient = "__admin_client"

// checkOwnTopic decides on a Produce to one of the cluster's own topics.
func (p *produceCall) checkOwnTopic(name string) error {
	c, topic := p.context, owntopic.Find(name)
	switch {
	case topic.Sealed:
		return pipeline.Worded(kerr.InvalidTopicException, "Only the brokers write to the topic "+name+".")
	case c.ClientID == adminClient:
		return nil
	case topic.Coordinated:
		return kerr.InvalidTopicException
	case c.CarriesOwnRecords(), topic.TakesWritesFrom(c.ClientID):
		return nil
	}
	if err := owntopic.Check(name, p.handler.Image().Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: name}), "take a client's records"); err != nil {
		return pipeline.Worded(kerr.InvalidTopicException, err.Error())
	}
	return nil
}

// firstProduceWithBatches is the first version of Produce that requires message format v2.
const firstProduceWithBatches = 3

// upconvert turns an old producer's message set into a batch, and returns other input unchanged.
func (p *produceCall) upconvert(records []byte, settings *config.Topic) ([]byte, error) {
	if p.context.Version >= firstProduceWithBatches || !messageset.Is(records) {
		return records, nil
	}
	defer messageset.AcquireSlot()()
	return messageset.ToBatch(records, settings.MaxMessageBytes)
}
