// Package jobtext is the notation for records and configs in the queue tests of both modules.
package jobtext

import (
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Pairs parses KEY=VALUE strings.
func Pairs(list ...string) map[string]string {
	pairs := map[string]string{}
	for _, pair := range list {
		key, value, _ := strings.Cut(pair, "=")
		pairs[key] = value
	}
	return pairs
}

// Records parses jobs of the form "[KEY:]VALUE [HEADER=VALUE]...".
func Records(topic string, jobs ...string) (records []*kgo.Record) {
	for _, job := range jobs {
		fields := strings.Fields(job)
		r := &kgo.Record{Topic: topic, Value: []byte(fields[0])}
		if key, value, ok := strings.Cut(fields[0], ":"); ok {
			r.Key, r.Value = []byte(key), []byte(value)
		}
		for _, header := range fields[1:] {
			key, value, _ := strings.Cut(header, "=")
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: key, Value: []byte(value)})
		}
		records = append(records, r)
	}
	return records
}
