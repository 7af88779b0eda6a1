package sluicetest

import "testing"

// Record is a record to send. A nil key or value is null.
type Record struct {
	Key, Value []byte
	Headers    map[string][]byte
}

// StoredRecord is a record of a topic. Of several headers with one name, it has the last.
type StoredRecord struct {
	Record
	Partition int32
	Offset    int64
}

// CreateTopic creates a topic that does not exist yet. With -1 partitions, num.partitions applies.
func (b *Broker) CreateTopic(t testing.TB, name string, partitions int) {
	t.Helper()
	b.call(t, "/topics", Fields{"names": []string{name}, "partitions": partitions, "replicas": -1}, nil)
}

// Send is SendRecord for a text without a key.
func (b *Broker) Send(t testing.TB, topic, value string) {
	t.Helper()
	b.SendRecord(t, topic, Record{Value: []byte(value)})
}

// SendRecord returns once the broker has stored the record.
func (b *Broker) SendRecord(t testing.TB, topic string, r Record) {
	t.Helper()
	b.call(t, "/send", Fields{"topic": topic, "key": r.Key, "value": r.Value, "headers": r.Headers}, nil)
}

// Records returns the committed records that a topic has now, by partition and offset.
func (b *Broker) Records(t testing.TB, topic string) []StoredRecord {
	t.Helper()
	var read []struct {
		Partition  int32
		Offset     int64
		Key, Value []byte
		Headers    []struct{ Key, Value []byte }
	}
	b.call(t, "/read", Fields{"topic": topic}, &read)
	records := make([]StoredRecord, len(read))
	for i, r := range read {
		headers := map[string][]byte{}
		for _, h := range r.Headers {
			headers[string(h.Key)] = h.Value
		}
		records[i] = StoredRecord{Record{r.Key, r.Value, headers}, r.Partition, r.Offset}
	}
	return records
}

// Values returns the values of those records as text. One that has a schema is JSON, and null is "".
func (b *Broker) Values(t testing.TB, topic string) []string {
	t.Helper()
	var read []struct{ Value []byte }
	b.call(t, "/read", Fields{"topic": topic, "text": true}, &read)
	values := make([]string, len(read))
	for i, r := range read {
		values[i] = string(r.Value)
	}
	return values
}
