// Package metrics defines every broker metric in one table and exports them to Prometheus. Counters
// on hot paths are atomic adds; gauges are read from State at scrape time. All methods are safe for
// concurrent use.
package metrics

import (
	"iter"
	"maps"
	"sync"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/internal/memory"
)

// Broker holds the metrics of one broker. A nil *Broker records nothing.
type Broker struct {
	syncs sync.Map // *histogram by directory

	topics      sync.Map      // name to *Topic
	topicsAdded atomic.Uint64 // grows after topics has
	listeners   sync.Map      // name to *listener
	http        sync.Map      // httpSeries to *atomic.Uint64
	apis        [kmsg.MaxKey + 1]atomic.Pointer[api]
	other       api // keys beyond those known
	state       atomic.Pointer[State]
	quotas      atomic.Pointer[iter.Seq[Quota]]
	memory      atomic.Pointer[memory.Accountant]
	maxSeries   atomic.Pointer[func() int]
	version     string
	// deleted has the sums of the topics that ForgetTopic has removed. The lock keeps a scrape from
	// counting a topic twice or not at all.
	deleted struct {
		sync.Mutex
		Topic
	}
}

// New returns the metrics of one broker. version labels sluice_build_info.
func New(version string) *Broker { return &Broker{version: version} }

// Topic returns the recorder of one topic; nil, which records nothing, until the topic was added.
func (b *Broker) Topic(name string) *Topic {
	if b == nil {
		return nil
	}
	t, _ := b.topics.Load(name)
	known, _ := t.(*Topic)
	return known
}

// AddTopic returns a topic's recorder, creating it if needed. The topic must exist, or clients
// could create unlimited series.
func (b *Broker) AddTopic(name string) *Topic {
	if b == nil {
		return nil
	}
	t, known := b.topics.LoadOrStore(name, new(Topic))
	if !known {
		b.topicsAdded.Add(1)
	}
	return t.(*Topic)
}

// TopicsAdded returns how many recorders AddTopic has created.
func (b *Broker) TopicsAdded() uint64 {
	if b == nil {
		return 0
	}
	return b.topicsAdded.Load()
}

// ForgetTopic ends the series of a deleted topic.
func (b *Broker) ForgetTopic(name string) {
	if b == nil {
		return
	}
	b.deleted.Lock()
	defer b.deleted.Unlock()
	t, existed := b.topics.LoadAndDelete(name)
	if !existed {
		return
	}
	sums := maps.Collect(b.deleted.counters)
	for row, counter := range t.(*Topic).counters {
		sums[row].Add(counter.Load())
	}
}

// Topic counts the traffic of one topic.
type Topic struct {
	bytesIn, recordsIn, bytesOut, produceFailures, fetchFailures, verificationFailures atomic.Uint64
}

// counters yields each counter with its row of the table.
func (t *Topic) counters(yield func(row int, counter *atomic.Uint64) bool) {
	_ = yield(topicBytesIn, &t.bytesIn) && yield(topicRecordsIn, &t.recordsIn) && yield(topicBytesOut, &t.bytesOut) &&
		yield(topicProduceFailures, &t.produceFailures) && yield(topicFetchFailures, &t.fetchFailures) &&
		yield(verificationFailures, &t.verificationFailures)
}

// Produced counts records appended for clients, and their batch bytes as stored.
func (t *Topic) Produced(records, bytes int) {
	if t != nil {
		t.recordsIn.Add(uint64(records))
		t.bytesIn.Add(uint64(bytes))
	}
}

// Fetched counts batch bytes sent to consumers.
func (t *Topic) Fetched(bytes int64) {
	if t != nil {
		t.bytesOut.Add(uint64(bytes))
	}
}

// ProduceFailed counts one partition's batch that was refused.
func (t *Topic) ProduceFailed() {
	if t != nil {
		t.produceFailures.Add(1)
	}
}

// FetchFailed counts one partition error in a Fetch response.
func (t *Topic) FetchFailed() {
	if t != nil {
		t.fetchFailures.Add(1)
	}
}

// VerificationFailed counts one partition that the transaction coordinator failed to verify.
func (t *Topic) VerificationFailed() {
	if t != nil {
		t.verificationFailures.Add(1)
	}
}

type listener struct {
	open, opened, refused atomic.Int64
}

func (b *Broker) listener(name string) *listener {
	if l, ok := b.listeners.Load(name); ok {
		return l.(*listener)
	}
	l, _ := b.listeners.LoadOrStore(name, new(listener))
	return l.(*listener)
}

// ConnectionOpened implements server.Observer.
func (b *Broker) ConnectionOpened(name string) {
	l := b.listener(name)
	l.open.Add(1)
	l.opened.Add(1)
}

// ConnectionClosed implements server.Observer.
func (b *Broker) ConnectionClosed(name string) { b.listener(name).open.Add(-1) }

// ConnectionRefused implements server.Observer.
func (b *Broker) ConnectionRefused(name string) { b.listener(name).refused.Add(1) }

var _ server.Observer = (*Broker)(nil)
