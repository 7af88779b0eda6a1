package provision

// A topic is seeded once, even if a run is interrupted or several run at the same time, and without a
// marker that would outlive it. The records are written as an idempotent producer whose ID is a hash of
// the topic's ID and the records. Brokers then drop the batches that another run has written, and the
// producer's sequence numbers show whether a topic holds only the beginning of these very records.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/addon/records/pipeline"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/client"
	"sluice/internal/clock"
	"sluice/internal/units"
	"sluice/protocol/record"
	"sluice/protocol/schemawire"
)

// seedBatchBytes is the size at which a batch is full. It must not depend on the cluster, since runs
// recognize each other's batches.
const seedBatchBytes = 64 << 10

// errOvertaken ends a seeding whose topic was empty in the plan, and is so no longer.
var errOvertaken = errors.New("another writer has put records there first")

// A seeding writes the first records of one topic.
type seeding struct {
	*planner
	via        *connection
	topic      string
	partitions int // that the file declares, or 0
	records    []seed
	digest     []byte   // of the records
	warnings   []string // from encoding them
}

// A seed is a record whose key and value may await the ID of their schema.
type seed struct {
	setup.Record
	key, value payload
}

type payload struct {
	schema *version // nil if data is complete
	data   []byte
}

func (p payload) bytes() []byte {
	if p.schema == nil {
		return p.data
	}
	return append(schemawire.Ref{ID: p.schema.registered.ID}.Append(nil), p.data...)
}

// lacksSchema reports whether a topic that validates the payload would refuse it.
func (p payload) lacksSchema() bool {
	_, _, unframed := schemawire.Split(p.data, nil)
	return p.schema == nil && p.data != nil && unframed != nil
}

func (p *planner) queueSeeds(ctx context.Context, q setup.Queue) error {
	t := ownTopic(q)
	t.Configs = setup.Configs{"message.timestamp.type": "LogAppendTime"} // as a new queue's topic has
	maps.Copy(t.Configs, q.TopicConfigs)
	return p.topicSeeds(ctx, t)
}

func (p *planner) topicSeeds(ctx context.Context, t setup.Topic) error {
	if len(t.Loaded) == 0 {
		return nil
	}
	s, err := p.encodeSeeds(t)
	if err != nil {
		return err
	}
	existing, err := describeTopic(ctx, topicReader(p.Kafka), t.Name)
	if err != nil {
		return err
	}
	partitions := t.Partitions
	if existing == nil {
		partitions, err = p.validateTopic(ctx, t)
	} else {
		partitions = max(partitions, int32(len(existing.Partitions)))
		var wanted bool
		_, wanted, err = s.progress(ctx, existing)
		if !wanted {
			return err
		}
	}
	if err == nil {
		err = s.check(t, partitions)
	}
	p.plan.Notes = append(p.plan.Notes, s.warnings...)
	s.noteForeignID(t)
	s.noteExpiry(ctx, t, existing != nil)
	p.plan.Steps = append(p.plan.Steps, Step{Action: "seed", Kind: "topic", Name: t.Name, Detail: units.Count(len(s.records), "record"), place: t.Place, run: s.run})
	return err
}

func (p *planner) encodeSeeds(t setup.Topic) (*seeding, error) {
	s := &seeding{planner: p, via: p.connection, topic: t.Name, partitions: int(t.Partitions), warnings: slices.Clone(t.Warnings)}
	h := sha256.New()
	for r, input := range setup.WithInputs(t.Loaded, &s.warnings) {
		key, keyErr := p.encode(input, schemas.Key.SubjectIn(t.Name, t.Configs), r.Key, r.KeySchema)
		value, valueErr := p.encode(input, schemas.Value.SubjectIn(t.Name, t.Configs), r.Value, r.ValueSchema)
		if err := cmp.Or(keyErr, valueErr); err != nil {
			return nil, r.Wrap(err)
		}
		r.Record = new(*r.Record)
		if key.schema != nil { // a header that names the former schema would override this one
			schemas.Key.Replace(r.Record, r.Key)
		}
		if value.schema != nil {
			schemas.Value.Replace(r.Record, r.Value)
		}
		s.records = append(s.records, seed{r, key, value})
		fmt.Fprintf(h, "%d %d %d %v\n%s%s", r.Partition, len(key.data), len(value.data), r.Headers, key.data, value.data)
	}
	s.digest = h.Sum(nil)
	return s, nil
}

// encode applies the schema that the file declares for a subject. Data that names a schema already, as
// from an export of records, stays as it is.
func (p *planner) encode(input *schemas.Input, subject string, data []byte, from *schemas.Origin) (payload, error) {
	v := p.latest(subject)
	if _, _, unframed := schemawire.Split(data, nil); v == nil || data == nil || unframed == nil {
		return payload{data: data}, nil
	}
	encoded, err := schemas.Payload(input, v.parsed, data, "", from)
	if err != nil {
		return payload{}, fmt.Errorf("the record does not match the schema of %s: %w", subject, err)
	}
	return payload{v, encoded}, nil
}

// check finds the records that the topic, as it is declared, would refuse. partitions is negative if unknown.
func (s *seeding) check(t setup.Topic, partitions int32) error {
	compacted := slices.Contains(strings.FieldsFunc(t.Configs["cleanup.policy"], func(r rune) bool { return r == ',' || r == ' ' }), "compact")
	for _, r := range s.records {
		switch {
		case partitions > 0 && r.Partition >= partitions:
			return r.Wrap(fmt.Errorf("the record names partition %d, but topic %s has %s", r.Partition, t.Name, units.Count(partitions, "partition")))
		case compacted && r.Key == nil:
			return r.Wrap(fmt.Errorf("the record needs a key, because topic %s is compacted", t.Name))
		case validates(t, "key") && r.key.lacksSchema():
			return r.Wrap(fmt.Errorf("topic %s validates keys, so the file must declare the subject %s", t.Name, schemas.Key.SubjectIn(t.Name, t.Configs)))
		case validates(t, "value") && r.value.lacksSchema():
			return r.Wrap(fmt.Errorf("topic %s validates values, so the file must declare the subject %s", t.Name, schemas.Value.SubjectIn(t.Name, t.Configs)))
		}
	}
	return nil
}

// noteExpiry warns if retention would delete the oldest record. A topic is seeded only once, so that
// record would not come back.
func (s *seeding) noteExpiry(ctx context.Context, t setup.Topic, exists bool) {
	now := time.UnixMilli(clock.System().NowMs())
	oldest := slices.MinFunc(s.records, func(a, b seed) int { return cmp.Or(a.Timestamp, now).Compare(cmp.Or(b.Timestamp, now)) })
	if oldest.Timestamp.IsZero() {
		return
	}
	configs := map[string]string{}
	if exists {
		maps.Copy(configs, client.VisibleConfigs(ctx, s.Kafka, t.Name))
	} else {
		configs = client.NewTopicConfigs(ctx, s.Kafka, t.Name, cmp.Or(t.Replicas, -1))
	}
	for _, b := range s.file.Brokers {
		if retention, set := b.Configs["log.retention.ms"]; set && b.Name == setup.DefaultBroker && !exists {
			configs["retention.ms"] = retention
		}
	}
	maps.Copy(configs, t.Configs)
	if warning := client.ExpiryWarning(t.Name, configs, now.Sub(oldest.Timestamp)); warning != "" {
		s.note(oldest.Place, "%s; remove the timestamps, or set retention.ms to -1", warning)
	}
}

// noteForeignID warns of the first key or value that is encoded already, if its schema ID need not be
// that of a schema which the file declares for it.
func (s *seeding) noteForeignID(t setup.Topic) {
	for _, r := range s.records {
		for i, p := range []payload{r.key, r.value} {
			subject := []schemas.Part{schemas.Key, schemas.Value}[i].SubjectIn(t.Name, t.Configs)
			ref, _, unframed := schemawire.Split(p.data, nil)
			declared := s.subjects[subject]
			hasID := func(v *version) bool { return cmp.Or(v.fixedID, v.registered.ID) == ref.ID }
			if p.schema == nil && unframed == nil && len(declared) > 0 && !slices.ContainsFunc(declared, hasID) {
				s.note(r.Place, "the record names schema ID %d, which no entry of subject %s has, so it may decode wrongly; give the entry that id, or save the records decoded", ref.ID, subject)
				return
			}
		}
	}
}

func validates(t setup.Topic, part string) bool {
	return strings.EqualFold(t.Configs["confluent."+part+".schema.validation"], "true")
}

// producer returns an ID far above those that a cluster allocates.
func (s *seeding) producer(t *kmsg.MetadataResponseTopic) record.ProducerID {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x %d %x%s", t.TopicID, len(t.Partitions), s.digest, s.SeedRound))
	return record.ProducerID(1<<62 | binary.BigEndian.Uint64(sum[:])>>3)
}

// progress returns how many records each partition has. wanted means that some are missing, and that
// the topic has never had any others.
func (s *seeding) progress(ctx context.Context, t *kmsg.MetadataResponseTopic) (written map[int32]int64, wanted bool, _ error) {
	if s.SeedRound != "" { // the round's producer is new, so its sequences start at 0 whatever the offsets are
		return nil, true, nil
	}
	ends, err := s.via.admin.ListEndOffsets(ctx, s.topic)
	if err := cmp.Or(err, ends.Error()); err != nil {
		return nil, false, client.Failed("list the offsets of topic "+s.topic, err, "")
	}
	written = map[int32]int64{}
	var total int64
	var nonEmpty kadm.TopicsSet
	for partition, end := range ends[s.topic] {
		written[partition] = end.Offset
		total += end.Offset
		if end.Offset > 0 {
			nonEmpty.Add(s.topic, partition)
		}
	}
	if total == 0 || total >= int64(len(s.records)) {
		return written, total == 0, nil
	}
	described, _ := s.via.admin.DescribeProducers(ctx, nonEmpty) // without an answer, the records count as others'
	for partition := range nonEmpty[s.topic] {
		ours, known := described[s.topic].Partitions[partition].ActiveProducers[int64(s.producer(t))]
		if !known || int64(ours.LastSequence)+1 != written[partition] {
			return written, false, nil
		}
	}
	return written, true, nil
}

func (s *seeding) run(ctx context.Context, c *connection) error {
	s.via = c
	var t *kmsg.MetadataResponseTopic
	var written map[int32]int64
	var wanted bool
	err := s.retry(ctx, func(ctx context.Context) (err error) {
		t, err = s.describeSeeded(ctx)
		if err == nil {
			written, wanted, err = s.progress(ctx, t)
		}
		return err
	})
	if !wanted {
		return cmp.Or(err, errOvertaken)
	}
	writers, ctx := errgroup.WithContext(ctx) // a broker syncs the partitions together
	writers.SetLimit(maxSteps)
	for partition, records := range s.byPartition(len(t.Partitions)) {
		writers.Go(func() error { return s.write(ctx, t, int32(partition), records, int(written[int32(partition)])) })
	}
	return writers.Wait()
}

// write writes the records of a partition, from a sequence number on.
func (s *seeding) write(ctx context.Context, t *kmsg.MetadataResponseTopic, partition int32, records []seed, sequence int) error {
	for sequence < len(records) {
		batch, err := buildBatch(s.producer(t), sequence, records[sequence:])
		if err == nil {
			err = s.retry(ctx, func(ctx context.Context) error { return s.produce(ctx, t.TopicID, partition, batch) })
		}
		if err != nil {
			return records[sequence].Wrap(err)
		}
		sequence += int(batch.Count())
	}
	return nil
}

// describeSeeded returns a retriable error until the broker knows the topic that an earlier step has made.
func (s *seeding) describeSeeded(ctx context.Context) (*kmsg.MetadataResponseTopic, error) {
	t, err := describeTopic(ctx, topicReader(s.via.kafka), s.topic)
	if err == nil && (t == nil || len(t.Partitions) < s.partitions) {
		err = client.Failed("describe topic "+s.topic, kerr.UnknownTopicOrPartition, "")
	}
	return t, err
}

// byPartition places keys as Kafka's Java client does, and deals out the records without one.
func (s *seeding) byPartition(partitions int) [][]seed {
	lists := make([][]seed, partitions)
	for i, r := range s.records {
		partition := i
		switch {
		case r.Partition >= 0:
			partition = int(r.Partition)
		case r.Key != nil:
			partition = int(pipeline.Java.Of(r.key.bytes(), partitions))
		}
		lists[partition%partitions] = append(lists[partition%partitions], r)
	}
	return lists
}

// buildBatch returns a batch of at least the first record.
func buildBatch(producer record.ProducerID, sequence int, records []seed) (record.Batch, error) {
	builder := record.NewBuilder(record.BuilderOptions{ProducerID: producer, BaseSequence: int32(sequence), LeaderEpoch: record.NoLeaderEpoch})
	now, size := time.UnixMilli(clock.System().NowMs()), 0
	for i, r := range records {
		next := record.Record{TimestampMs: cmp.Or(r.Timestamp, now).UnixMilli(), Key: r.key.bytes(), Value: r.value.bytes()}
		size += len(next.Key) + len(next.Value) + 16
		for _, h := range r.Headers {
			next.Headers = append(next.Headers, record.Header(h))
			size += len(h.Key) + len(h.Value) + 4
		}
		if i > 0 && size > seedBatchBytes {
			break
		}
		builder.Add(next)
	}
	return builder.Build()
}

func (s *seeding) produce(ctx context.Context, topicID [16]byte, partition int32, batch record.Batch) error {
	t, err := s.describeSeeded(ctx)
	if err != nil {
		return err
	}
	attempt, leader := "seed topic "+s.topic, t.Partitions[partition].Leader
	if leader < 0 {
		return client.Failed(attempt, kerr.LeaderNotAvailable, "")
	}
	request := &kmsg.ProduceRequest{Acks: -1, TimeoutMillis: int32(s.Timeout.Milliseconds()), Topics: []kmsg.ProduceRequestTopic{{
		Topic: s.topic, TopicID: topicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: batch}},
	}}}
	response, err := request.RequestWith(ctx, s.via.kafka.Broker(int(leader)))
	if err != nil {
		return client.Failed(attempt, err, "")
	}
	if len(response.Topics) != 1 || len(response.Topics[0].Partitions) != 1 {
		return errors.New("the Produce response lacks the partition")
	}
	result := response.Topics[0].Partitions[0]
	if result.ErrorCode == kerr.OutOfOrderSequenceNumber.Code || result.ErrorCode == kerr.DuplicateSequenceNumber.Code {
		return nil // another run is further ahead than the broker remembers batches
	}
	return client.Refused(attempt, result.ErrorCode, result.ErrorMessage)
}
