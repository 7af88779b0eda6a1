package recordjson

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/go-json-experiment/json/jsontext"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/registry/schemas"
	"sluice/internal/base/strictjson"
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
	if !utf8.Valid(line) { // encoding/json would put U+FFFD there
		return Decoded{}, errors.New("not a record in JSON: it is not UTF-8; use keyBase64 and valueBase64 for binary data")
	}
	if escape := LoneSurrogate(line); escape != nil {
		return Decoded{}, fmt.Errorf("not a record in JSON: %s is half of a character; use keyBase64 and valueBase64 for binary data", escape)
	}
	var j jsonInput
	switch err := strictjson.Unmarshal(line, &j); {
	case err == nil:
		if err := checkFields(line); err != nil {
			return Decoded{}, fmt.Errorf("not a record in JSON: %w", err)
		}
		r, err := j.record(o)
		drops := !o.KeepPartition && j.Partition != nil && *j.Partition > 0
		return Decoded{Record: r, KeySchema: j.KeySchema, ValueSchema: j.ValueSchema, DropsPartition: drops}, err
	case bytes.HasPrefix(bytes.TrimSpace(line), []byte("[")):
		return Decoded{}, errors.New("not a record in JSON: want one object per line, not an array; jq -c '.[]' converts one")
	case errors.Is(err, strictjson.ErrIncomplete):
		return Decoded{}, fmt.Errorf("not a record in JSON: %w; each object must be on one line, as jq -c prints it", err)
	default:
		return Decoded{}, fmt.Errorf("not a record in JSON: %w", err)
	}
}

// checkFields refuses the valid JSON of which encoding/json would make another record than it says.
func checkFields(line []byte) error {
	for name := range repeatedNames(line, strings.ToLower) { // fields match in any case
		if name != "headers" { // those add up
			return fmt.Errorf("the field %q is given twice", name)
		}
	}
	return nil
}

// repeatedNames yields each name that a valid JSON object has had before, in the form that normal gives it.
// encoding/json would keep only the last member.
func repeatedNames(object []byte, normal func(string) string) iter.Seq[string] {
	return func(yield func(string) bool) {
		d := jsontext.NewDecoder(bytes.NewBuffer(object), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))
		seen := map[string]bool{}
		for _, err := d.ReadToken(); err == nil; err = d.SkipValue() {
			token, err := d.ReadToken()
			if err != nil || token.Kind() != '"' {
				return
			}
			name := normal(token.String())
			if seen[name] && !yield(name) {
				return
			}
			seen[name] = true
		}
	}
}

// LoneSurrogate returns the first escape that encoding/json would turn into U+FFFD, or nil.
func LoneSurrogate(line []byte) []byte {
	const size = len(`\ud83d`)
	unit := func(b []byte) rune {
		if len(b) < size || b[0] != '\\' || b[1] != 'u' {
			return 0
		}
		n, _ := strconv.ParseUint(string(b[2:size]), 16, 16) // 0 for an escape that the parser will refuse
		return rune(n)
	}
	for {
		at := bytes.IndexByte(line, '\\')
		if at < 0 || at+1 == len(line) {
			return nil
		}
		line = line[at:]
		switch first := unit(line); {
		case !utf16.IsSurrogate(first):
			line = line[2:]
		case utf16.DecodeRune(first, unit(line[size:])) == utf8.RuneError:
			return line[:size]
		default:
			line = line[2*size:]
		}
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

	// `consume --decode` prints these.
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
	KeyBase64   []byte   `json:"keyBase64"`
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
		for name := range repeatedNames(source, strings.Clone) {
			return fmt.Errorf(`headers: %q is given twice; to repeat a header, write [{"key":"a","value":"b"}, ...]`, name)
		}
		for _, key := range slices.Sorted(maps.Keys(byKey)) {
			*h = append(*h, inputHeader{Key: key, Value: byKey[key]})
		}
	} else {
		var list []inputHeader
		if err := strictjson.Unmarshal(source, &list); err != nil {
			return fmt.Errorf("headers: %w", err)
		}
		*h = append(*h, list...)
	}
	if len(*h) > MaxHeaders { // the headers of a repeated field add up
		return ErrTooManyHeaders
	}
	return nil
}

// ParseHeaders reads headers as a line has them.
func ParseHeaders(source []byte) ([]kgo.RecordHeader, error) {
	if escape := LoneSurrogate(source); escape != nil {
		return nil, fmt.Errorf("headers: %s is half of a character", escape)
	}
	var h inputHeaders
	if err := h.UnmarshalJSON(source); err != nil {
		return nil, err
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

// record converts the line. It ignores topic and offset, which describe the record's origin.
func (j *jsonInput) record(o InputOptions) (*kgo.Record, error) {
	r := &kgo.Record{Partition: -1}
	var err error
	r.Key, err = partOf("key", j.Key, j.KeyBase64, o.KeyIsJSON, j.KeySchema)
	if err != nil {
		return nil, err
	}
	r.Value, err = partOf("value", j.Value, j.ValueBase64, o.ValueIsJSON, j.ValueSchema)
	if err != nil {
		return nil, err
	}
	r.Headers, err = j.Headers.convert()
	if err != nil {
		return nil, err
	}
	if len(j.Timestamp) > 0 {
		r.Timestamp, err = ParseTimestamp(string(j.Timestamp))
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
func partOf(field string, source json.RawMessage, decoded []byte, isJSON bool, from *schemas.Origin) ([]byte, error) {
	if from != nil && source != nil {
		return bytesOf(field, jsonText(source), decoded) // even null is a document, such as Avro's null
	}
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

// ParseTimestamp reads RFC 3339, or milliseconds since 1970.
func ParseTimestamp(text string) (time.Time, error) {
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
