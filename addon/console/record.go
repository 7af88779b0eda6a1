package console

import (
	"bytes"
	"math"
	"net/http"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/console/readable"
	"sluice/addon/console/scan"
	"sluice/addon/records/recordfilter"
	"sluice/broker/web"
)

// previewBytes is how much of each key and value a page of records holds.
const previewBytes = 400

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
		p.Warning = shorten([]byte(d.Warning.Error()))
	}
	if d.Err != nil {
		p.Problem = shorten([]byte(d.Err.Error()))
	}
}

// previewPayload adds a text where the start of the bytes would tell little.
func previewPayload(raw, shown []byte, d *readable.Decoded) *payload {
	p := newPayload(raw, previewBytes)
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
		p.Text = shorten(gist.Text)
		p.Label = shorten([]byte(gist.Label))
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

// shorten returns the start of a text.
func shorten(text []byte) string {
	if len(text) <= previewBytes {
		return string(text)
	}
	return strings.ToValidUTF8(string(text[:previewBytes]), "") + "…"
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

type recordContent struct {
	Key     *payload `json:"key"`
	Value   *payload `json:"value"`
	Headers []header `json:"headers" doc:"Empty in a preview."`
}

type kafkaRecord struct {
	Partition   int32 `json:"partition"`
	Offset      int64 `json:"offset,string"`
	TimestampMs int64 `json:"timestamp_ms,string"`
	recordContent
	Transaction string   `json:"transaction,omitempty" doc:"For a transactional record: committed, aborted, open or unknown."`
	Columns     []string `json:"columns,omitempty" doc:"The values of the query's columns."`

	producerID int64
}

func newRecord(r *kgo.Record, content recordContent) kafkaRecord {
	out := kafkaRecord{Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli(), recordContent: content, producerID: r.ProducerID}
	if r.Attrs.IsTransactional() {
		out.Transaction = outcomeUnknown // until setOutcomes
	}
	return out
}

func preview(v readable.View) kafkaRecord {
	return newRecord(v.Raw, recordContent{
		Key: previewPayload(v.Raw.Key, v.Shown.Key, v.Key), Value: previewPayload(v.Raw.Value, v.Shown.Value, v.Value),
	})
}

func wholeRecord(v readable.View) kafkaRecord {
	content := recordContent{Key: wholePayload(v.Raw.Key, v.Key), Value: wholePayload(v.Raw.Value, v.Value)}
	for _, h := range v.Raw.Headers {
		content.Headers = append(content.Headers, header{h.Key, newPayload(h.Value, math.MaxInt)})
	}
	return newRecord(v.Raw, content)
}

type recordPosition struct {
	topicName
	Partition int32 `query:"partition" json:"-"`
	Offset    int64 `query:"offset" json:"-"`
}

func (c *call) readRecord(q recordPosition) (*kafkaRecord, error) {
	t, err := c.topicMetadata(q.Topic)
	if err != nil {
		return nil, err
	}
	var found []kafkaRecord
	err = c.fetcher(t, allRecords).Each(c, scan.Range{Partition: q.Partition, Start: q.Offset, End: q.Offset + 1}, func(r *kgo.Record) error {
		found = append(found, wholeRecord(c.decoder(q.Topic).View(r)))
		return nil
	})
	if err != nil {
		return nil, err
	}
	if len(found) == 0 {
		return nil, web.Errorf(http.StatusNotFound, "partition %d has no record at offset %d", q.Partition, q.Offset)
	}
	c.setOutcomes(t, found)
	return &found[0], nil
}
