package sluicetest

import (
	"testing"
	"time"
)

// Within returns the same broker, with another timeout than 15 seconds for its waits, topics and
// records; 0 restores that default. A wait that times out fails the test with what it saw instead.
func (b *Broker) Within(timeout time.Duration) *Broker {
	limited := *b
	limited.timeout = timeout
	return &limited
}

// WaitForAssignment returns once a record that is sent now to a topic will reach a group. The topic ""
// stands for all that its members subscribe to. The group "" stands for all that have members and read
// the topic, of which there must be one.
func (b *Broker) WaitForAssignment(t testing.TB, group, topic string) {
	t.Helper()
	b.call(t, "/wait", Fields{"until": "assignment", "name": group, "all_groups": group == "", "topic": topic}, nil)
}

// WaitForIdle returns once all running consumers have finished, and no transaction is open. It cannot
// know of a consumer that has not joined yet, so call WaitForAssignment first. If a client commits a record
// before it has handled it, as librdkafka and kafka-go's ReadMessage do, use WaitForRecords instead.
func (b *Broker) WaitForIdle(t testing.TB) {
	t.Helper()
	b.call(t, "/wait", Fields{"until": "idle"}, nil)
}

// WaitForGroup returns once a group has committed every record of its topics.
func (b *Broker) WaitForGroup(t testing.TB, group string) {
	t.Helper()
	b.call(t, "/wait", Fields{"until": "group", "name": group}, nil)
}

// WaitForQueue returns once a queue has no unfinished record.
func (b *Broker) WaitForQueue(t testing.TB, queue string) {
	t.Helper()
	b.call(t, "/wait", Fields{"until": "queue", "name": queue}, nil)
}

// WaitForRecords returns once a topic has at least n committed records that pass a jq filter, such as
// `.value.total > 100`, or "" for all.
func (b *Broker) WaitForRecords(t testing.TB, topic string, n int, filter string) {
	t.Helper()
	b.call(t, "/wait", Fields{"until": "records", "name": topic, "records": n, "filter": filter}, nil)
}
