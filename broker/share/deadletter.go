package share

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/share/delivery"
	"sluice/internal/clock"
	"sluice/internal/retry"
	"sluice/protocol/compress"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/kafkaerr"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/partition"
)

const (
	maxDeadLetters     = 500 // records per round
	deadLetterAttempts = 5
	deadLetterBackoff  = time.Second // doubles with each attempt
	deadLetterTimeout  = 20 * time.Second
	// letterOverhead is an upper bound for a dead letter's framing and headers, less the group ID.
	letterOverhead = 600
	// headerOverhead is the same for one copied header.
	headerOverhead = 10
)

var errSourceDenied = errors.New("the RedriveAllowPolicy of the dead-letter queue does not allow this queue")

var causes = [...]string{
	delivery.Exhausted: "Offset delivery count exceeded the threshold.",
	delivery.Rejected:  "Offset rejected by client.",
	delivery.Expired:   "Offset expired.",
}

func (p *sharePartition) scheduleDeadLettersLocked(w *delivery.Window) {
	if p.deadLettering {
		return
	}
	due := w.DeadLetters(maxDeadLetters)
	if due == nil {
		p.deadLetterErr = nil
		return
	}
	p.spawnLocked(&p.deadLettering, func() { p.writeDeadLetters(w, due) })
}

// writeDeadLetters writes dead letters (KIP-1191) and archives their records. As in Kafka, the
// records are archived even if the dead letters cannot be written, unless the group's are lossless.
func (p *sharePartition) writeDeadLetters(from *delivery.Window, due []delivery.Dead) {
	l := p.leader
	settings, features := l.Settings(p.key.Group), l.QueueSettings(p.key.Group)
	out := &letterWriter{source: p, topic: settings.DeadLetterTopic, features: features}
	out.lossless = features != nil && features.Lossless && out.topic != ""
	out.err = out.retry(out.prepare)
	if out.err == nil {
		out.write(due, settings.DeadLetterCopy || out.lossless)
	}
	if p.ctx.Err() != nil {
		return // the next leader starts again
	}

	log := p.logger().WithLazy(zap.Error(out.err), zap.String("dead_letter_topic", out.topic), zap.Int64("first_offset", max(due[0].First, out.written)))
	written, unwritten := below(due, out.written)
	finished := due
	var held error // why the other records stay archiving
	switch {
	case out.err == nil:
		p.reportLost(out.missing(due), due[0].First)
	case out.lossless, errors.Is(out.err, errSourceDenied): // another user's policy must not drop records
		finished = written
		held = fmt.Errorf("cannot write dead letters to %s: %w", out.topic, out.err)
	default:
		l.lostDeadLetters.Add(unwritten)
		log.Error("failed to write dead letters; archiving the records without them", zap.Int64("records", unwritten))
	}

	var previouslyHeld error
	p.update(func(w *delivery.Window) {
		previouslyHeld = p.deadLetterErr
		p.deadLetterErr = held
		if w == from {
			w.Archive(finished)
		}
	})
	if held == nil {
		return
	}
	if previouslyHeld == nil {
		log.Error("failed to write dead letters; keeping the records and retrying")
	}
	_ = clock.Sleep(p.ctx, l.Clock, deadLetterBackoff) // scheduleLocked checks ctx
}

// below returns the records below an offset, and the number of the others.
func below(due []delivery.Dead, offset int64) (part []delivery.Dead, others int64) {
	for _, d := range due {
		others += d.Len()
		d.Last = min(d.Last, offset-1)
		if d.Len() > 0 {
			part = append(part, d)
			others -= d.Len()
		}
	}
	return part, others
}

// letterWriter produces dead letters in batches, in the order of their source offsets.
type letterWriter struct {
	source   *sharePartition
	topic    string
	lossless bool
	features *config.Queue // not nil if lossless

	maxBytes int             // of a batch in the target; prepare sets it
	batch    *record.Builder // nil while empty; add fills it and flush takes it
	// The source offsets after the last record that was added, and after the last that was written.
	added, written int64
	letters        int64 // written
	// err is the first failure. Nothing is written after it, so that written divides the records
	// that have a dead letter from those that may not.
	err error
}

// missing returns how many records got no lossless dead letter because compaction had removed them.
func (w *letterWriter) missing(due []delivery.Dead) int64 {
	if !w.lossless {
		return 0
	}
	_, all := below(due, 0)
	return all - w.letters
}

// retry repeats a step as Kafka does. Lossless dead letters get one attempt here, because
// scheduleLocked retries them without a limit.
func (w *letterWriter) retry(step func(context.Context) error) error {
	p := w.source
	backoff := retry.Policy{First: deadLetterBackoff, Max: deadLetterBackoff << deadLetterAttempts, Attempts: deadLetterAttempts, Clock: p.leader.Clock}
	if w.lossless {
		backoff.Attempts = 1
	}
	return backoff.Do(p.ctx, kerr.IsRetriable, func() error {
		ctx, cancel := context.WithTimeout(p.ctx, 2*deadLetterTimeout)
		defer cancel()
		return step(ctx)
	})
}

// prepare checks the target, so that a group cannot make the broker write to an arbitrary topic.
func (w *letterWriter) prepare(ctx context.Context) error {
	l := w.source.leader
	broker := l.Config()
	policy := broker.Share()
	target := metadata.ConfigResource{Type: metadata.TopicResource, Name: w.topic}
	invited := broker.NamesDeadLetterSource(l.Image().Configs(target), w.source.key.Group)
	if w.topic == "" || strings.HasPrefix(w.topic, "__") || !invited && !strings.HasPrefix(w.topic, policy.DeadLetterPrefix) {
		return fmt.Errorf("the topic name must start with %q, and not with two underscores", policy.DeadLetterPrefix)
	}
	// The list keeps a source for good, so the queue's policy is how its owner withdraws that consent.
	queue := l.Image().Configs(metadata.ConfigResource{Type: metadata.GroupResource, Name: w.topic})
	if invited && !queuewire.PolicyAllows(queuewire.AllowPolicyIn(queue), w.source.key.Group) {
		return errSourceDenied
	}
	if _, exists := l.Image().Topic(w.topic); !exists {
		if !policy.DeadLetterAutoCreate {
			return errors.New("the topic does not exist, and errors.deadletterqueue.auto.create.topics.enable is false")
		}
		if err := w.create(ctx); err != nil {
			return err
		}
	}
	overrides := l.Image().Configs(target)
	if !broker.AcceptsDeadLetters(overrides) {
		return fmt.Errorf("the topic does not have %s=true", config.DeadLetterTopicKey)
	}
	w.maxBytes = broker.Topic(overrides).MaxMessageBytes
	return nil
}

func (w *letterWriter) create(ctx context.Context) error {
	l, request := w.source.leader, kmsg.NewPtrCreateTopicsRequest()
	request.Topics = []kmsg.CreateTopicsRequestTopic{{
		Topic: w.topic, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{
			{Name: config.DeadLetterTopicKey, Value: new("true")},
			{Name: "message.timestamp.type", Value: new("CreateTime")}, // as in Kafka, whatever the broker's default
		},
	}}
	response, err := l.Controller.Request(ctx, request)
	if err != nil {
		return errors.Join(kerr.NetworkException, err)
	}
	for _, t := range response.(*kmsg.CreateTopicsResponse).Topics {
		if t.ErrorCode != 0 && t.ErrorCode != kerr.TopicAlreadyExists.Code {
			return kafkaerr.FromResponse(t.ErrorCode, t.ErrorMessage)
		}
	}
	if _, visible := l.Image().Topic(w.topic); !visible {
		return kerr.UnknownTopicOrPartition
	}
	return nil
}

func (w *letterWriter) write(due []delivery.Dead, withCopy bool) {
	if withCopy {
		err := w.retry(func(context.Context) error { return w.addCopies(due) })
		if w.source.ctx.Err() != nil {
			return // the next leader can read the records
		}
		if err == nil || w.lossless {
			w.flush()
			w.err = cmp.Or(w.err, err)
			return
		}
		w.source.logger().Warn("failed to read records; their dead letters have no key or value", zap.Error(err))
	}
	for _, d := range due {
		for offset := max(d.First, w.added); offset <= d.Last; offset++ {
			w.add(d, record.Record{Offset: offset})
		}
	}
	w.flush()
}

// addCopies continues after the letters that an earlier attempt has added.
func (w *letterWriter) addCopies(due []delivery.Dead) error {
	query := w.source.query(0, readAheadBytes, false)
	// The records are committed, because the group has read them. A new leader's high watermark can
	// still be below them, and their dead letters would then get no copies.
	query.Isolation = partition.ReadLogEnd
	log := newLogReader(w.source.replica, query)
	defer log.close()
	ranges := make([]delivery.Range, len(due))
	for i, d := range due {
		ranges[i] = delivery.Range{First: max(d.First, w.added), Last: d.Last}
	}
	return log.records(ranges, func(i int, r record.Record) bool {
		w.add(due[i], r)
		return w.err == nil
	})
}

// add appends the dead letter of a record. A copy that exceeds the target's limit is left out. If it
// must be lossless, it is compressed and sent alone, and a Sluice leader waives the limit.
func (w *letterWriter) add(d delivery.Dead, r record.Record) {
	p, options := w.source, record.Unattributed()
	var headers []record.Header
	message := causes[d.Cause]
	if w.lossless {
		if name := delivery.BadHeader(w.features, &r); name != "" && d.Deliveries == 0 {
			message = "The header " + name + " is not a whole number of milliseconds."
		}
		headers = append(slices.Clip(r.Headers), record.Header{Key: queuewire.TimestampHeader, Value: fmt.Append(nil, r.TimestampMs)})
	}
	size := letterOverhead + len(p.key.Group) + len(r.Key) + len(r.Value)
	for _, h := range headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	if tooLarge := record.HeaderBytes+size > w.maxBytes; tooLarge && w.lossless {
		options.Codec = compress.Zstd
	} else if tooLarge {
		r = record.Record{Offset: r.Offset}
	}
	if w.batch != nil && w.batch.SizeBytes()+size > w.maxBytes {
		w.flush()
	}
	if w.batch == nil {
		w.batch = record.NewBuilder(options)
	}
	header := func(name string, value any) record.Header {
		return record.Header{Key: queuewire.DeadLetterPrefix + name, Value: fmt.Append(nil, value)}
	}
	w.batch.Add(record.Record{TimestampMs: p.leader.logNowMs(), Key: r.Key, Value: r.Value, Headers: append(headers,
		header("topic", p.topic), header("partition", p.key.Partition), header("offset", r.Offset),
		header("group", p.key.Group), header("delivery.count", d.Deliveries), header("message", message),
	)})
	w.added = r.Offset + 1
}

func (w *letterWriter) flush() {
	builder := w.batch
	w.batch = nil
	if builder == nil || w.err != nil {
		return
	}
	b, err := builder.Build()
	if err == nil {
		err = w.retry(func(ctx context.Context) error { return w.produce(ctx, b) })
	}
	if err != nil {
		w.err = err
		return
	}
	w.written = w.added
	w.letters += int64(b.Count())
	w.source.deadLetters.Add(int64(b.Count()))
	w.source.leader.deadLetters.Add(int64(b.Count()))
}

func (w *letterWriter) produce(ctx context.Context, b record.Batch) error {
	l := w.source.leader
	t, ok := l.Image().Topic(w.topic)
	if !ok {
		return kerr.UnknownTopicOrPartition
	}
	index := w.source.key.Partition % int32(len(t.Partitions))
	response, err := l.Brokers.Request(ctx, t.Partitions[index].Leader, &kmsg.ProduceRequest{
		Acks: -1, TimeoutMillis: int32(deadLetterTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: t.Name, TopicID: t.ID, // a local append stamps the batch, so each attempt sends a copy
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: index, Records: slices.Clone(b)}},
		}},
	})
	produced, _ := response.(*kmsg.ProduceResponse)
	if err != nil || len(produced.Topics) != 1 || len(produced.Topics[0].Partitions) != 1 {
		return errors.Join(kerr.NetworkException, err)
	}
	return kerr.ErrorForCode(produced.Topics[0].Partitions[0].ErrorCode)
}
