// Package recordjson is the JSON lines format of `sluice consume -o json` and the console's export.
package recordjson

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Line is one record. Bytes that are not UTF-8 go in the Base64 field instead of the text field.
// Value is a double pointer to distinguish a null value from an omitted field.
type Line struct {
	Topic         string   `json:"topic,omitzero"`
	Partition     *int32   `json:"partition,omitzero"`
	Offset        *int64   `json:"offset,omitzero"`
	Timestamp     string   `json:"timestamp,omitzero"` // RFC 3339
	TimestampType string   `json:"timestampType,omitzero"`
	Key           *string  `json:"key,omitzero"`
	KeyBase64     []byte   `json:"keyBase64,omitzero"`
	Value         **string `json:"value,omitzero"`
	ValueBase64   []byte   `json:"valueBase64,omitzero"`
	Headers       []header `json:"headers,omitzero"`
}

type header struct {
	Key         *string  `json:"key,omitzero"`
	KeyBase64   []byte   `json:"keyBase64,omitzero"`
	Value       **string `json:"value,omitzero"`
	ValueBase64 []byte   `json:"valueBase64,omitzero"`
}

// Append adds a record as one line.
func Append(to []byte, r *kgo.Record) ([]byte, error) { return appendLine(to, new(lineOf(r))) }

var timestampTypes = map[int8]string{0: "CreateTime", 1: "LogAppendTime"}

func lineOf(r *kgo.Record) Line {
	j := Line{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: FormatTimestamp(r.Timestamp)}
	j.TimestampType = timestampTypes[r.Attrs.TimestampType()]
	j.Key, j.KeyBase64 = textOrBytes(r.Key)
	j.Value, j.ValueBase64 = valueOrBytes(r.Value)
	j.Headers = headersOf(r.Headers)
	return j
}

// MarshalHeaders returns headers as a line has them.
func MarshalHeaders(headers []kgo.RecordHeader) ([]byte, error) {
	return json.Marshal(headersOf(headers), asStored)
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

// asStored keeps the escapes and the repeated names of a JSON payload, which belong to its bytes.
var asStored = json.JoinOptions(jsontext.PreserveRawStrings(true), jsontext.AllowDuplicateNames(true), jsontext.AllowInvalidUTF8(true))

func appendLine(to []byte, j any) ([]byte, error) {
	line, err := json.Marshal(j, asStored)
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
