// Package recordjson is the JSON lines format of `sluice consume -o json` and the console's export.
package recordjson

import (
	"encoding/json"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Line is one record. Bytes that are not UTF-8 go in the Base64 field instead of the text field.
// Value is a double pointer to distinguish a null value from an omitted field.
type Line struct {
	Topic         string   `json:"topic,omitempty"`
	Partition     *int32   `json:"partition,omitempty"`
	Offset        *int64   `json:"offset,omitempty"`
	Timestamp     string   `json:"timestamp,omitempty"` // RFC 3339
	TimestampType string   `json:"timestampType,omitempty"`
	Key           *string  `json:"key,omitempty"`
	KeyBase64     []byte   `json:"keyBase64,omitempty"`
	Value         **string `json:"value,omitempty"`
	ValueBase64   []byte   `json:"valueBase64,omitempty"`
	Headers       []header `json:"headers,omitempty"`
}

type header struct {
	Key         *string  `json:"key,omitempty"`
	KeyBase64   []byte   `json:"keyBase64,omitempty"`
	Value       **string `json:"value,omitempty"`
	ValueBase64 []byte   `json:"valueBase64,omitempty"`
}

// Append adds a record as one line.
func Append(to []byte, r *kgo.Record) ([]byte, error) { return appendLine(to, new(lineOf(r))) }

func lineOf(r *kgo.Record) Line {
	j := Line{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: FormatTimestamp(r.Timestamp)}
	j.TimestampType = map[int8]string{0: "CreateTime", 1: "LogAppendTime"}[r.Attrs.TimestampType()]
	j.Key, j.KeyBase64 = textOrBytes(r.Key)
	j.Value, j.ValueBase64 = valueOrBytes(r.Value)
	j.Headers = headersOf(r.Headers)
	return j
}

// FormatTimestamp returns a record's timestamp as a line has it.
func FormatTimestamp(t time.Time) string { return t.UTC().Format("2006-01-02T15:04:05.000Z07:00") }

// MarshalHeaders returns headers as a line has them.
func MarshalHeaders(headers []kgo.RecordHeader) ([]byte, error) {
	return json.Marshal(headersOf(headers))
}

func headersOf(headers []kgo.RecordHeader) (list []header) {
	for _, h := range headers {
		var out header
		out.Key, out.KeyBase64 = textOrBytes(append([]byte{}, h.Key...))
		out.Value, out.ValueBase64 = valueOrBytes(h.Value)
		list = append(list, out)
	}
	return list
}

func appendLine(to []byte, j any) ([]byte, error) {
	line, err := json.Marshal(j)
	if err != nil {
		return to, err
	}
	return append(append(to, line...), '\n'), nil
}

func textOrBytes(b []byte) (*string, []byte) {
	switch {
	case b == nil:
		return nil, nil
	case utf8.Valid(b):
		s := string(b)
		return &s, nil
	}
	return nil, b
}

// valueOrBytes is textOrBytes for a field that is there when it is null.
func valueOrBytes(b []byte) (**string, []byte) {
	text, b := textOrBytes(b)
	if b != nil {
		return nil, b
	}
	return &text, nil
}
