package records

import (
	"bytes"
	"math"
	"net/http"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/console/call"
	"sluice/addon/console/readable"
	"sluice/addon/console/scan"
	"sluice/addon/console/subjects"
	"sluice/addon/records/recordfilter"
	"sluice/broker/web"
	"sluice/internal/brief"
)

// payload is a key or a value. A null one is a nil *payload.
type payload struct {
	Base64 []byte `json:"base64"`
	Size   int    `json:"size,omitempty" doc:"The whole length; a preview holds less."`

	Text     string `json:"text,omitempty" doc:"What to show instead of the bytes: the decoded JSON or, in a preview, its gist."`
	Label    string `json:"label,omitempty" doc:"In a preview, the kind of change event or internal record."`
	Format   string `json:"format,omitempty" doc:"From which the bytes were decoded."`
	SchemaID int32  `json:"schema_id,omitempty"`
	Message  string `json:"message,omitempty" doc:"The Protobuf message."`
	Problem  string `json:"problem,omitempty" doc:"Why they could not be decoded."`
	Warning  string `json:"warning,omitempty" doc:"Why the topic's schema file may not suit them."`
}

func (p *payload) warn(text string) {
	if p != nil && text != "" {
		p.Warning = text
	}
}

func newPayload(b []byte, limit int) *payload {
	if b == nil {
		return nil
	}
	return &payload{Base64: append([]byte{}, b[:min(len(b), limit)]...), Size: len(b)}
}

// setDecoded notes a decoder's verdict, if there is one.
func (p *payload) setDecoded(d *readable.Decoded) {
	if p == nil || d == nil {
		return
	}
	p.Format = d.Format
	p.SchemaID = d.SchemaID
	p.Message = d.Message
	if d.Warning != nil {
		p.Warning = brief.Text([]byte(d.Warning.Error()), call.PreviewBytes)
	}
	if d.Err != nil {
		p.Problem = brief.Text([]byte(d.Err.Error()), call.PreviewBytes)
	}
}

// previewPayload adds a text where the start of the bytes would tell little.
func previewPayload(raw, shown []byte, d *readable.Decoded) *payload {
	p := newPayload(raw, call.PreviewBytes)
	if d != nil && !d.Doubtful {
		p.setDecoded(d)
	}
	gist := readable.Summarize(shown)
	if d != nil && d.Gist != nil {
		gist = *d.Gist
	}
	if unescaped := recordfilter.Unescaped(gist.Text); unescaped != nil {
		gist.Text = unescaped
	}
	if p != nil && (gist.Label != "" || !bytes.Equal(gist.Text, raw)) {
		p.Text = brief.Text(gist.Text, call.PreviewBytes)
		p.Label = brief.Text([]byte(gist.Label), call.PreviewBytes)
	}
	return p
}

func wholePayload(raw []byte, d *readable.Decoded) *payload {
	p := newPayload(raw, math.MaxInt)
	p.setDecoded(d)
	if p != nil && d != nil {
		p.Text = string(d.JSON)
	}
	return p
}

func (p *payload) bytes() []byte {
	if p == nil {
		return nil
	}
	return append([]byte{}, p.Base64...)
}

type header struct {
	Key   string   `json:"key"`
	Value *payload `json:"value"`
}

type RecordContent struct {
	Key     *payload `json:"key"`
	Value   *payload `json:"value"`
	Headers []header `json:"headers" doc:"Empty in a preview."`
}

// lacksBytes reports whether a part is neither null nor has its bytes. It would be stored as an empty one.
func (r RecordContent) lacksBytes() bool {
	lacks := func(p *payload) bool { return p != nil && p.Base64 == nil }
	return lacks(r.Key) || lacks(r.Value) || slices.ContainsFunc(r.Headers, func(h header) bool { return lacks(h.Value) })
}

type KafkaRecord struct {
	Partition   int32 `json:"partition"`
	Offset      int64 `json:"offset,string"`
	TimestampMs int64 `json:"timestamp_ms,string"`
	RecordContent
	Transaction string   `json:"transaction,omitempty" doc:"For a transactional record: committed, aborted, open or unknown."`
	Columns     []string `json:"columns,omitempty" doc:"The values of the query's columns."`

	producerID int64
}

func newRecord(r *kgo.Record, content RecordContent) KafkaRecord {
	out := KafkaRecord{Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli(), RecordContent: content, producerID: r.ProducerID}
	if r.Attrs.IsTransactional() {
		out.Transaction = outcomeUnknown // until setOutcomes
	}
	return out
}

func preview(v readable.View) KafkaRecord {
	return newRecord(v.Raw, RecordContent{
		Key: previewPayload(v.Raw.Key, v.Shown.Key, v.Key), Value: previewPayload(v.Raw.Value, v.Shown.Value, v.Value),
	})
}

func WholeRecord(v readable.View) KafkaRecord {
	content := RecordContent{Key: wholePayload(v.Raw.Key, v.Key), Value: wholePayload(v.Raw.Value, v.Value)}
	for _, h := range v.Raw.Headers {
		content.Headers = append(content.Headers, header{h.Key, newPayload(h.Value, math.MaxInt)})
	}
	return newRecord(v.Raw, content)
}

type RecordPosition struct {
	call.TopicName
	Partition int32 `query:"partition" json:"-"`
	Offset    int64 `query:"offset" json:"-"`
}

func readRecord(c *call.Call, q RecordPosition) (*KafkaRecord, error) {
	t, err := c.TopicMetadata(q.Topic)
	if err != nil {
		return nil, err
	}
	var found []KafkaRecord
	err = Fetcher(c, t, AllRecords).Each(c, scan.Range{Partition: q.Partition, Start: q.Offset, End: q.Offset + 1}, func(r *kgo.Record) error {
		found = append(found, WholeRecord(subjects.Decoder(c, q.Topic).View(r)))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, web.Errorf(http.StatusNotFound, "partition %d has no record at offset %d", q.Partition, q.Offset)
	}
	setOutcomes(c, t, found)
	return &found[0], nil
}
