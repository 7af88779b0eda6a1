package records

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/console/call"
	"sluice/addon/console/readable"
	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordfilter"
	"sluice/internal/brief"
)

const (
	maxColumns = 12
	// maxExpensiveRecords is the number of records on which a request's expressions may exhaust their
	// budget. One huge record should not end a search, but an expression that is always slow should.
	maxExpensiveRecords = 10
)

// RecordChoice selects records by their content, and the columns to show of them.
type RecordChoice struct {
	Text    string   `query:"text" json:"-" doc:"A substring to find, ignoring case."`
	In      string   `query:"in" json:"-" doc:"key, value or headers; by default all three."`
	Key     string   `query:"key" json:"-" doc:"The exact key."`
	KeyHex  string   `query:"key_hex" json:"-" doc:"The exact key, in hexadecimal."`
	Filter  string   `query:"filter" json:"-" doc:"A jq expression on key, value, headers, partition, offset and timestamp."`
	Columns []string `query:"column" json:"-" doc:"Such expressions, whose values become the records' columns."`
}

// matcher applies a RecordChoice to the records of one request, on one goroutine.
type matcher struct {
	ctx     context.Context
	Decoder readable.Decoder
	text    *recordfilter.Search // nil for any text
	key     []byte               // nil for any key
	filter  pipeline.Selector    // without Decode, because decoder also knows the internal topics
	columns []*recordfilter.Expression
	forms   [][]byte // of a key that was given as text

	problem   string // the first reason why a record may have been missed
	expensive int    // evaluations that have exhausted their budget
	// undecided describes the first record that was rejected by a part that could not be decoded, and so
	// might have matched. undecidedCount counts such records, except those on which the filter has failed.
	undecided      error
	undecidedCount int64
}

func NewMatcher(ctx context.Context, q RecordChoice, decoder readable.Decoder) (m *matcher, err error) {
	m = &matcher{ctx: ctx, Decoder: decoder, text: recordfilter.NewSearch(q.Text, q.In)}
	switch {
	case !slices.Contains([]string{"", "key", "value", "headers"}, q.In):
		return nil, call.BadRequest("in must be key, value or headers")
	case len(q.Columns) > maxColumns:
		return nil, call.BadRequest("a list has at most %d columns", maxColumns)
	case q.Key != "":
		m.key = []byte(q.Key)
		m.forms = keyForms(q.Key)
	case q.KeyHex != "":
		m.key, err = hex.DecodeString(strings.ReplaceAll(q.KeyHex, " ", ""))
	}
	if err != nil {
		return nil, call.BadRequest("The key needs pairs of the digits 0–9 and a–f.")
	}
	if q.Filter != "" {
		m.filter.Filter, err = recordfilter.Compile(q.Filter)
	}
	if err != nil {
		return nil, call.BadRequest("Filter: %w", err)
	}
	for _, text := range q.Columns {
		column, err := recordfilter.Compile(text)
		if err != nil {
			return nil, call.BadRequest("Column %.100s: %w", text, err)
		}
		m.columns = append(m.columns, column)
	}
	return m, nil
}

// Selects reports whether the matcher can reject a record.
func (m *matcher) Selects() bool { return m.key != nil || m.text != nil || m.filter.Filter != nil }

// mayFail reports whether there can be a record of which the matcher cannot tell whether it matches.
func (m *matcher) mayFail() bool { return m.filter.Filter != nil || m.Selects() && m.Decoder != nil }

// evaluates reports whether the matcher runs any expression.
func (m *matcher) evaluates() bool { return m.filter.Filter != nil || len(m.columns) > 0 }

// Err returns why the results so far must be discarded, or nil.
func (m *matcher) Err() error {
	if m.expensive > maxExpensiveRecords {
		return call.BadRequest("Stopped because %w.", recordfilter.ErrTooExpensive)
	}
	return m.ctx.Err()
}

// Matches tries the cheap conditions first.
func (m *matcher) Matches(r *kgo.Record) bool {
	if m.key != nil && !m.hasKey(r) {
		return false
	}
	if m.text == nil && m.filter.Filter == nil {
		return true
	}
	view := m.Decoder.View(r)
	if d := view.Value; d != nil && d.Err != nil && !d.Doubtful && m.problem == "" {
		m.problem = fmt.Sprintf("Searched the bytes of values that could not be decoded, such as offset %d of partition %d: %.200v", r.Offset, r.Partition, d.Err)
	}
	if m.text != nil && !m.text.Match(view.Shown) {
		m.noteRejection(r, view, m.text.Reads)
		return false
	}
	failedBefore := m.filter.Unfiltered.Count
	if m.filter.Filter == nil || m.passes(view.ForFilter()) {
		return true
	}
	if m.filter.Unfiltered.Count == failedBefore { // or the record would count twice
		m.noteRejection(r, view, m.filter.Filter.Reads)
	}
	return false
}

// noteRejection counts r as undecided if the condition that has rejected it reads a part that could not be decoded.
func (m *matcher) noteRejection(r *kgo.Record, view readable.View, reads func(part string) bool) {
	needed := func(part string, d *readable.Decoded) bool {
		return d != nil && d.Err != nil && !d.Doubtful && reads(part)
	}
	part, d := "key", view.Key
	if !needed(part, d) {
		part, d = "value", view.Value
	}
	if !needed(part, d) {
		return
	}
	m.undecidedCount++
	if m.undecided == nil {
		m.undecided = fmt.Errorf("%s-%d offset %d may match, but its %s cannot be decoded: %w", r.Topic, r.Partition, r.Offset, part, d.Err)
	}
}

// withoutValue spares a search by key the decoding of values.
func withoutValue(r *kgo.Record) *kgo.Record {
	return &kgo.Record{Topic: r.Topic, Key: r.Key, Headers: r.Headers}
}

func (m *matcher) passes(r *kgo.Record) bool {
	if m.expensive > maxExpensiveRecords {
		return false
	}
	passes, failure := m.filter.Passes(m.ctx, r)
	if failure == nil {
		return passes
	}
	m.count(failure)
	if m.problem == "" {
		m.problem = fmt.Sprintf("Skipped the records on which the filter fails, such as offset %d of partition %d: %.200v", r.Offset, r.Partition, errors.Unwrap(failure.Err))
	}
	return false
}

func (m *matcher) count(err error) {
	if errors.Is(err, recordfilter.ErrTooExpensive) {
		m.expensive++
	}
}

// Preview returns a record as a row of a list.
func (m *matcher) Preview(r *kgo.Record) KafkaRecord {
	view := m.Decoder.View(r)
	row := preview(view)
	for _, cell := range m.cells(view) {
		row.Columns = append(row.Columns, brief.Text([]byte(cell), call.PreviewBytes))
	}
	return row
}

// cells returns the values of the columns. One on which its expression fails is empty.
func (m *matcher) cells(view readable.View) (cells []string) {
	if len(m.columns) == 0 {
		return nil
	}
	input := view.ForFilter()
	for _, column := range m.columns {
		if m.expensive > maxExpensiveRecords {
			break
		}
		text, err := column.Text(m.ctx, input)
		m.count(err)
		cells = append(cells, text)
	}
	return cells
}

// TakeTurn waits until the call may run a matcher, and returns the function that ends its turn.
func TakeTurn(c *call.Call, m *matcher) (end func(), err error) {
	if !m.evaluates() {
		return func() {}, nil
	}
	select {
	case c.Evaluations <- struct{}{}:
		return func() { <-c.Evaluations }, nil
	case <-c.Done():
		return nil, errors.New("the node is busy with other filters; try again later")
	}
}
