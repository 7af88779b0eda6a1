package recordjson

import (
	"bytes"
	"cmp"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schemas"
	"sluice/internal/strictjson"
)

// MaxHeaders limits the headers of a record that a user gives as input.
const MaxHeaders = 100_000

// ErrTooManyHeaders is the error for a record that exceeds MaxHeaders.
var ErrTooManyHeaders = fmt.Errorf("the record has more than %d headers", MaxHeaders)

// InputOptions say how to read a line.
type InputOptions struct {
	KeepPartition bool // otherwise, and for a line without one, the record's partition is -1
	// KeyIsJSON and ValueIsJSON are set for a part that will be encoded with a schema.
	KeyIsJSON, ValueIsJSON bool
}

// Parse reads one line. A part for which the line names a schema is JSON.
func Parse(line []byte, o InputOptions) (Decoded, error) {
	var j jsonInput
	if err := strictjson.UnmarshalRepeated(line, &j); err != nil {
		return Decoded{}, fmt.Errorf("not a record in JSON: %w", advise(line, err))
	}
	return j.record(o)
}

func advise(line []byte, err error) error {
	switch {
	case errors.Is(err, strictjson.ErrNotUnicode):
		return fmt.Errorf("%w; use keyBase64 and valueBase64 for binary data", err)
	case jsontext.Value(line).Kind() == '[':
		return errors.New("want one object per line, not an array; jq -c '.[]' converts one")
	case errors.Is(err, strictjson.ErrIncomplete):
		return fmt.Errorf("%w; each object must be on one line, as jq -c prints it", err)
	}
	return err
}

// jsonInput is a Line that also accepts the forms that people write by hand.
type jsonInput struct {
	Key         once[sourceText]   `json:"key"`
	KeyBase64   once[[]byte]       `json:"keyBase64"`
	Value       once[sourceText]   `json:"value"`
	ValueBase64 once[[]byte]       `json:"valueBase64"`
	Headers     once[inputHeaders] `json:"headers"`
	Timestamp   once[jsonText]     `json:"timestamp"`
	Partition   once[*int32]       `json:"partition"`

	// `consume --decode` prints these.
	KeySchema   once[*schemas.Origin] `json:"keySchema"`
	ValueSchema once[*schemas.Origin] `json:"valueSchema"`

	Topic         origin `json:"topic"`
	Offset        origin `json:"offset"`
	TimestampType origin `json:"timestampType"`
}

// once is a field that a line may not repeat. The decoder's own check would also refuse the repeated
// names inside a value, which are the user's data.
type once[T any] struct {
	value T
	given bool
}

func (o *once[T]) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if o.given {
		return errors.Join(d.SkipValue(), jsontext.ErrDuplicateName)
	}
	o.given = true
	if self, ok := any(&o.value).(json.UnmarshalerFrom); ok { // reflection would take a fifth of a line's time
		return self.UnmarshalJSONFrom(d)
	}
	return json.UnmarshalDecode(d, &o.value)
}

// origin is a field that describes where a record came from, and is ignored.
type origin struct{}

func (*origin) UnmarshalJSONFrom(d *jsontext.Decoder) error { return d.SkipValue() }

// sourceText is a JSON value as the line spells it, or nil if the line lacks it.
type sourceText []byte

func (s sourceText) kind() jsontext.Kind { return jsontext.Value(s).Kind() }

func (s *sourceText) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	source, err := d.ReadValue()
	*s = bytes.Clone(source)
	return err
}

// jsonText is the content of a JSON string, nil for null, or the source text of any other value.
type jsonText []byte

func (s sourceText) text() (jsonText, error) {
	switch s.kind() {
	case 'n', 0:
		return nil, nil
	case '"':
		return jsontext.AppendUnquote(make([]byte, 0, len(s)), s)
	}
	return jsonText(s), nil
}

func (t *jsonText) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	var source sourceText
	if err := source.UnmarshalJSONFrom(d); err != nil {
		return err
	}
	text, err := source.text()
	*t = text
	return err
}

type inputHeader struct {
	Key         string   `json:"key"`
	KeyBase64   []byte   `json:"keyBase64"`
	Value       jsonText `json:"value"`
	ValueBase64 []byte   `json:"valueBase64"`
}

// inputHeaders is an array of headers, or an object that maps header keys to values.
type inputHeaders []inputHeader

// headerLimits applies to the only field of a line that decodes to one Go value per element.
var headerLimits = strictjson.Limits{Length: MaxHeaders}

func (h *inputHeaders) UnmarshalJSONFrom(d *jsontext.Decoder) error {
	if d.PeekKind() == '{' {
		return h.readObject(d)
	}
	source, err := d.ReadValue()
	if err != nil {
		return err
	}
	if err := headerLimits.Check(source); err != nil {
		return err
	}
	return strictjson.Unmarshal(source, (*[]inputHeader)(h))
}

// readObject reads the members as headers, in the order of their keys.
func (h *inputHeaders) readObject(d *jsontext.Decoder) error {
	if _, err := d.ReadToken(); err != nil {
		return err
	}
	for d.PeekKind() != '}' {
		key, err := d.ReadToken()
		if err != nil {
			return err
		}
		if len(*h) == MaxHeaders {
			return ErrTooManyHeaders
		}
		header := inputHeader{Key: key.String()}
		if err := header.Value.UnmarshalJSONFrom(d); err != nil {
			return err
		}
		*h = append(*h, header)
	}
	if _, err := d.ReadToken(); err != nil {
		return err
	}
	slices.SortFunc(*h, func(a, b inputHeader) int { return cmp.Compare(a.Key, b.Key) })
	for i := 1; i < len(*h); i++ {
		if key := (*h)[i].Key; key == (*h)[i-1].Key {
			return fmt.Errorf(`the field %q %w; to repeat a header, write [{"key":"a","value":"b"}, ...]`, key, strictjson.ErrRepeatedField)
		}
	}
	return nil
}

// ParseHeaders reads headers as a line has them.
func ParseHeaders(source []byte) ([]kgo.RecordHeader, error) {
	var h inputHeaders
	if err := strictjson.UnmarshalRepeated(source, &h); err != nil {
		return nil, fmt.Errorf("headers: %w", err)
	}
	return h.convert()
}

func (h inputHeaders) convert() (headers []kgo.RecordHeader, _ error) {
	for _, in := range h {
		if in.Key != "" && in.KeyBase64 != nil {
			return nil, fmt.Errorf("header %s: both key and keyBase64 are given", in.Key)
		}
		value, err := bytesOf("value", in.Value, in.ValueBase64)
		if err != nil {
			return nil, fmt.Errorf("header %s: %w", in.Key, err)
		}
		headers = append(headers, kgo.RecordHeader{Key: in.Key + string(in.KeyBase64), Value: value})
	}
	return headers, nil
}

func (j *jsonInput) record(o InputOptions) (d Decoded, err error) {
	d = Decoded{Record: &kgo.Record{Partition: -1}, KeySchema: j.KeySchema.value, ValueSchema: j.ValueSchema.value}
	var keyErr, valueErr, headersErr, timestampErr error
	d.Key, keyErr = partOf("key", j.Key.value, j.KeyBase64.value, o.KeyIsJSON, d.KeySchema)
	d.Value, valueErr = partOf("value", j.Value.value, j.ValueBase64.value, o.ValueIsJSON, d.ValueSchema)
	d.Headers, headersErr = j.Headers.value.convert()
	if len(j.Timestamp.value) > 0 {
		d.Timestamp, timestampErr = ParseTimestamp(string(j.Timestamp.value))
	}
	switch partition := j.Partition.value; {
	case partition == nil:
	case !o.KeepPartition:
		d.DropsPartition = *partition > 0
	case *partition < 0:
		return d, fmt.Errorf("partition %d: want 0 or more", *partition)
	default:
		d.Partition = *partition
	}
	return d, cmp.Or(keyErr, valueErr, headersErr, timestampErr)
}

// partOf returns the bytes of a key or value. With isJSON, a string keeps its quotes.
func partOf(field string, source sourceText, decoded []byte, isJSON bool, from *schemas.Origin) ([]byte, error) {
	if from != nil || isJSON && source.kind() != 'n' { // with a schema of its own, even null is a document
		return bytesOf(field, jsonText(source), decoded)
	}
	text, err := source.text()
	if err != nil {
		return nil, err
	}
	return bytesOf(field, text, decoded)
}

func bytesOf(field string, text jsonText, decoded []byte) ([]byte, error) {
	switch {
	case text != nil && decoded != nil:
		return nil, fmt.Errorf("both %s and %sBase64 are given", field, field)
	case text != nil:
		return text, nil
	}
	return decoded, nil
}
