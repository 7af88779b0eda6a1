package mirroring

// Comparisons of the records themselves.

import (
	"cmp"
	"context"
	"crypto/sha256"
	"iter"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/mirror/plan"
	"sluice/addon/mirror/status"
	"sluice/client"
	"sluice/client/offsets"
	"sluice/internal/clock"
	"sluice/protocol/logread"
	"sluice/protocol/record"
	"sluice/protocol/topicpartition"
)

// auditRecords compares the offsets that both clusters have.
func (p *pass) auditRecords(ctx context.Context, audit status.Audit, topics []plan.Topic) status.Audit {
	var found []status.Finding
	for _, t := range topics {
		logs := offsets.Read(ctx, p.local, []string{t.Name})[t.Name]
		var known leadersOfTopic
		for index, c := range t.Copies {
			at := topicpartition.Of(t.Name, int32(index))
			log := logs.Partitions[at.Partition]
			span := status.Range{From: max(c.Original.Start, log.Start, c.Begin), To: min(c.Original.End, c.Report.End)}
			var compared plan.Comparison
			err := cmp.Or(logs.Err, log.Err, atSource(c.Original.Err))
			if err == nil {
				content := p.contentOf(ctx, at)
				content.Restored = true
				compared, err = p.compareRecords(ctx, at, span, content, &known)
			}
			audit.Records += compared.Equal
			switch {
			case err != nil:
				found = append(found, uncompared("the content of "+at.String(), err))
			case compared.Difference != "":
				found = append(found, status.Missing.Found(at.String(), "%s at offset %d", compared.Difference, compared.Offset))
			}
		}
	}
	return audit.With(found...)
}

// leadersOfTopic has a topic's metadata on each side, or nil where it is not known. The comparisons of a
// topic's partitions share it, or their cost would grow with the square of their number.
type leadersOfTopic struct{ theirs, ours *kmsg.MetadataResponseTopic }

func (p *pass) contentOf(ctx context.Context, at topicpartition.Name) plan.Content {
	t, _ := p.image.Topic(at.Topic) // the callers have it from that image
	entry := p.entry(t)
	policies := entry.Configs["cleanup.policy"] + client.VisibleConfigs(ctx, p.local, at.Topic)["cleanup.policy"]
	return plan.Content{Compacted: strings.Contains(policies, "compact"), Skipped: entry.Partitions[at.Partition].Skipped}
}

// compareRecords begins again where retention has overtaken it on either side.
func (p *pass) compareRecords(ctx context.Context, at topicpartition.Name, span status.Range, content plan.Content, known *leadersOfTopic) (plan.Comparison, error) {
	for {
		theirs := &logReader{cluster: p.source, clock: p.o.Clock, at: at, bytesPerSecond: p.definition.Spec.BytesPerSecond, topic: known.theirs}
		ours := &logReader{cluster: p.local, clock: p.o.Clock, at: at, topic: known.ours}
		compared := content.Compare(theirs.records(ctx, span), ours.records(ctx, span))
		known.theirs = theirs.topic
		known.ours = ours.topic
		start := max(theirs.start, ours.start)
		if start <= span.From {
			return compared, cmp.Or(atSource(theirs.err), ours.err)
		}
		span.From = start
	}
}

// logReader reads a range of one partition, with its markers and aborted records.
type logReader struct {
	cluster        *kgo.Client
	clock          clock.Clock
	at             topicpartition.Name
	bytesPerSecond int64 // 0 is no limit

	topic *kmsg.MetadataResponseTopic // nil until it is known, and after a failure
	err   error                       // why the records have ended early
	start int64                       // the log's, if it has passed the reader
}

func (r *logReader) records(ctx context.Context, span status.Range) iter.Seq[plan.Record] {
	const attempts = 30 // outlast an election, a quota's pause, or a download from tiered storage
	return func(yield func(plan.Record) bool) {
		for offset, failures := span.From, 0; offset < span.To; {
			chunk, err := r.readNext(ctx, offset)
			if chunk.Outcome == client.Deleted {
				r.start = chunk.Next
				r.err = kerr.OffsetOutOfRange
				return
			}
			if chunk.Next <= offset {
				r.topic = nil
				failures++
				if failures == attempts || isDenial(err) || clock.Sleep(ctx, r.clock, time.Second) != nil {
					r.err = cmp.Or(err, errUnanswered)
					return
				}
				continue
			}
			for _, one := range chunk.Records {
				if one.Offset >= span.To || !yield(describeRecord(one)) {
					return
				}
			}
			offset, failures = chunk.Next, 0
		}
	}
}

func (r *logReader) readNext(ctx context.Context, offset int64) (client.Chunk, error) {
	const fetchBytes = 1 << 20
	f := logread.Fetch{Offset: offset, MaxBytes: fetchBytes, Markers: true}
	leader, err := r.address(ctx, &f)
	if err != nil {
		return client.Chunk{}, err
	}
	chunk, err := client.ReadNext(ctx, leader, f)
	if r.bytesPerSecond > 0 {
		pause := time.Duration(float64(chunk.Bytes) / float64(r.bytesPerSecond) * float64(time.Second))
		if err := clock.Sleep(ctx, r.clock, pause); err != nil {
			return client.Chunk{}, err
		}
	}
	return chunk, err
}

// address names the partition in a fetch, and returns its leader.
func (r *logReader) address(ctx context.Context, f *logread.Fetch) (*kgo.Broker, error) {
	if r.topic == nil {
		view, err := describeSource(ctx, r.cluster, []string{r.at.Topic})
		if err != nil {
			return nil, err
		}
		r.topic = cmp.Or(view.topics[r.at.Topic], &kmsg.MetadataResponseTopic{})
	}
	f.Topic = r.at.Topic
	f.TopicID = r.topic.TopicID
	f.Partition = r.at.Partition
	return client.LeaderOf(r.cluster, r.topic, r.at.Partition)
}

func describeRecord(r *kgo.Record) plan.Record {
	described := plan.Record{Offset: r.Offset, Digest: digestOf(r), Transactional: r.Attrs.IsTransactional()}
	if described.Transactional { // otherwise no consumer depends on the producer, and a backup drops it
		described.Producer = r.ProducerID
	}
	if r.Attrs.IsControl() {
		kind, err := record.ParseControlType(r.Key)
		described.Aborts = err == nil && kind == record.ControlAbort
		described.Commits = err == nil && kind == record.ControlCommit
	}
	return described
}

func digestOf(r *kgo.Record) [sha256.Size]byte {
	text := kbin.AppendInt64(nil, r.Timestamp.UnixMilli())
	text = kbin.AppendBool(text, r.Attrs.IsControl())
	text = kbin.AppendNullableBytes(kbin.AppendNullableBytes(text, r.Key), r.Value)
	for _, h := range r.Headers {
		text = kbin.AppendNullableBytes(kbin.AppendBytes(text, []byte(h.Key)), h.Value)
	}
	return sha256.Sum256(text)
}
