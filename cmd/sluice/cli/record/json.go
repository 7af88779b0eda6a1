// Package record has the commands that carry records: produce, consume, and perf, which measures both.
package record

import (
	"encoding/json"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"
)

// jsonRecord is a record as a line of JSON, as consume writes and produce reads it. Bytes that are not UTF-8 stand in the field with Base64 in
// its name; encoding/json writes and reads []byte that way. A null key or value is null, or left out. What is written has null for a null value
// only: a value of bytes leaves the field out, which the pointer to a pointer can say.
type jsonRecord struct {
	Topic         string       `json:"topic,omitempty"`
	Partition     *int32       `json:"partition,omitempty"`
	Offset        *int64       `json:"offset,omitempty"`
	Timestamp     string       `json:"timestamp,omitempty"` // RFC 3339
	TimestampType string       `json:"timestampType,omitempty"`
	Key           *string      `json:"key,omitempty"`
	KeyBase64     []byte       `json:"keyBase64,omitempty"`
	Value         **string     `json:"value,omitempty"`
	ValueBase64   []byte       `json:"valueBase64,omitempty"`
	Headers       []jsonHeader `json:"headers,omitempty"`
}

type jsonHeader struct {
	Key         string   `json:"key"`
	Value       **string `json:"value,omitempty"`
	ValueBase64 []byte   `json:"valueBase64,omitempty"`
}

// appendJSON adds a record as one line.
func appendJSON(to []byte, r *kgo.Record) ([]byte, error) {
	j := jsonRecord{Topic: r.Topic, Partition: &r.Partition, Offset: &r.Offset, Timestamp: r.Timestamp.UTC().Format("2006-01-02T15:04:05.000Z07:00")}
	j.TimestampType = map[int8]string{0: "CreateTime", 1: "LogAppendTime"}[r.Attrs.TimestampType()]
	j.Key, j.KeyBase64 = textOrBytes(r.Key)
	j.Value, j.ValueBase64 = valueOrBytes(r.Value)
	for _, h := range r.Headers {
		header := jsonHeader{Key: h.Key}
		header.Value, header.ValueBase64 = valueOrBytes(h.Value)
		j.Headers = append(j.Headers, header)
	}
	line, err := json.Marshal(&j)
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
