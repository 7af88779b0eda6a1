package recordjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/client/schemas"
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

// Parse reads one line.
func Parse(line []byte, o InputOptions) (*kgo.Record, error) {
	if !utf8.Valid(line) { // encoding/json would put U+FFFD there
		return nil, errors.New("not a record in JSON: it is not UTF-8; use keyBase64 and valueBase64 for binary data")
	}
	var j jsonInput
	switch err := strictjson.Unmarshal(line, &j); {
	case err == nil:
		return j.record(o)
	case bytes.HasPrefix(bytes.TrimSpace(line), []byte("[")):
		return nil, errors.New("not a record in JSON: want one object per line, not an array; jq -c '.[]' converts one")
	case errors.Is(err, strictjson.ErrIncomplete):
		return nil, fmt.Errorf("not a record in JSON: %w; each object must be on one line, as jq -c prints it", err)
	default:
		return nil, fmt.Errorf("not a record in JSON: %w", err)
	}
}

// jsonInput is a Line that also accepts the forms that
// people write by hand.
type jsonInput struct {
	Line
	Key       json.RawMessage `json:"key"`
	Value     json.RawMessage `json:"value"`
	Timestamp jsonText        `json:"timestamp"`
	Headers   inputHeaders    `json:"headers"`

	// `consume --decode` prints these. They are ignored, since another registry has other ids.
	KeySchema   *schemas.Origin `json:"keySchema"`
	ValueSchema *schemas.Origin `json:"valueSchema"`
}

// jsonText is the content of a JSON string, nil for null, or the source text of any other value.
type jsonText []byte

func (t *jsonText) UnmarshalJSON(source []byte) error {
	text := string(source)
	if text == "null" {
		*t = nil
		return nil
	}
	if source[0] == '"' {
		if err := json.Unmarshal(source, &text); err != nil {
			return err
		}
	}
	*t = jsonText(text)
	return nil
}

type inputHeader struct {
	Key         string   `json:"key"`
	Value       jsonText `json:"value"`
	ValueBase64 []byte   `json:"valueBase64"`
}

// inputHeaders is an array of headers, or an object that maps header keys to values.
type inputHeaders []inputHeader

// headerLimits applies to the only field of a line that decodes to one Go value per element.
var headerLimits = strictjson.Limits{Length: MaxHeaders}

func (h *inputHeaders) UnmarshalJSON(source []byte) error {
	if err := headerLimits.Check(source); err != nil {
		return fmt.Errorf("headers: %w", err)
	}
	var byKey map[string]jsonText
	if json.Unmarshal(source, &byKey) == nil {
		for _, key := range slices.Sorted(maps.Keys(byKey)) {
			*h = append(*h, inputHeader{Key: key, Value: byKey[key]})
		}
	} else if err := strictjson.Unmarshal(source, (*[]inputHeader)(h)); err != nil {
		return fmt.Errorf("headers: %w", err)
	}
	if len(*h) > MaxHeaders { // the objects of a repeated field add up
		return ErrTooManyHeaders
	}
	return nil
}

// record converts the line. It ignores topic and offset, which describe the record's origin.
func (j *jsonInput) record(o InputOptions) (*kgo.Record, error) {
	r := &kgo.Record{Partition: -1}
	var err error
	r.Key, err = partOf("key", j.Key, j.KeyBase64, o.KeyIsJSON)
	if err != nil {
		return nil, err
	}
	r.Value, err = partOf("value", j.Value, j.ValueBase64, o.ValueIsJSON)
	if err != nil {
		return nil, err
	}
	for _, h := range j.Headers {
		value, err := bytesOf("value", h.Value, h.ValueBase64)
		if err != nil {
			return nil, fmt.Errorf("header %s: %w", h.Key, err)
		}
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: value})
	}
	if len(j.Timestamp) > 0 {
		r.Timestamp, err = parseTimestamp(string(j.Timestamp))
		if err != nil {
			return nil, err
		}
	}
	if o.KeepPartition && j.Partition != nil {
		if *j.Partition < 0 {
			return nil, fmt.Errorf("partition %d: want 0 or more", *j.Partition)
		}
		r.Partition = *j.Partition
	}
	return r, nil
}

// partOf returns the bytes of a key or value. With isJSON, a string keeps its quotes.
func partOf(field string, source json.RawMessage, decoded []byte, isJSON bool) ([]byte, error) {
	var text jsonText
	if source != nil {
		if err := text.UnmarshalJSON(source); err != nil {
			return nil, err
		}
	}
	if isJSON && text != nil {
		text = jsonText(source)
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

// A numeric timestamp must fall between 1973 and 2255. Other numbers are probably seconds or
// microseconds, and retention would promptly delete a record whose seconds were read as 1970.
const minTimestampMs, maxTimestampMs = 1e11, 9e12

func parseTimestamp(text string) (time.Time, error) {
	if ms, err := strconv.ParseInt(text, 10, 64); err == nil && ms >= minTimestampMs && ms <= maxTimestampMs {
		return time.UnixMilli(ms), nil
	}
	for _, layout := range []string{time.RFC3339, "2006-01-02 15:04:05Z07:00", "2006-01-02T15:04:05Z0700"} {
		if at, err := time.Parse(layout, text); err == nil {
			return at, nil
		}
	}
	return time.Time{}, fmt.Errorf("timestamp %q: want RFC 3339, as 2026-01-31T15:04:05Z, or milliseconds since 1970, as 1767225600000", text)
}
