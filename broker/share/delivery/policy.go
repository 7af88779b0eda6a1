package delivery

import (
	"bytes"
	"hash/maphash"
	"math"
	"slices"
	"strconv"

	"sluice/broker/config"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/ext/route"
	"sluice/protocol/record"
)

const never = math.MaxInt64

// Policy applies a group's queue features to the records of one topic. It is immutable.
type Policy struct {
	config.Queue
	group, topic string
	filter       route.Filter
	seeds        [2]maphash.Seed // random, so that a producer cannot craft collisions
}

// NewPolicy compiles validated settings.
func NewPolicy(settings config.Queue, group, topic string) *Policy {
	filter, _ := route.Compile(settings.FilterKeys, settings.FilterHeaders, settings.FilterAnyHeader)
	return &Policy{Queue: settings, group: group, topic: topic, filter: filter, seeds: [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}}
}

// traits are what a queue remembers of a record. Times are Unix milliseconds.
type traits struct {
	timestampMs, dueMs, expiresMs int64
	key                           uint64 // a hash; 0 if the record is unordered
}

// Item is a record that is routed to the queue.
type Item struct {
	traits
	offset int64
	id     digest // zero if the record is not deduplicated
	// badHeader means that the record's delay or TTL header is not an integer.
	badHeader bool
}

// FirstBadHeader returns the offset of the first item with a delay or TTL header that is not an integer.
func FirstBadHeader(items []Item) (offset int64, found bool) {
	for i := range items {
		if items[i].badHeader {
			return items[i].offset, true
		}
	}
	return 0, false
}

// Classify reduces a record to an Item, or returns false if it is not routed to the queue.
func (p *Policy) Classify(nowMs int64, r *record.Record) (Item, bool) {
	target, redriven := "", false
	if mark := header(r, queuewire.RedriveHeader); mark != nil {
		target, redriven = queuewire.RedrivenTo(mark, p.topic, r.Key, r.Value)
	}
	if redriven && target != p.group || !redriven && !p.filter.Matches(r.Key, r.Headers) {
		return Item{}, false
	}
	item := Item{offset: r.Offset, traits: p.times(nowMs, r)}
	// A redrive is the operator's decision to run the job as it is.
	item.badHeader = !redriven && BadHeader(&p.Queue, r) != ""
	if item.badHeader && p.Lossless && !p.DropExpired { // any other queue would lose the job
		item.expiresMs = 0 // it becomes a dead letter, instead of running at the wrong time
	}
	if p.KeyOrder && r.Key != nil {
		item.key = maphash.Bytes(p.seeds[0], r.Key) | 1
	}
	switch {
	case redriven, p.DedupWindowMs == 0:
	case isDeadLetter(r):
		item.id = p.identifyLetter(r)
	default:
		item.id = p.identify(r)
	}
	return item, true
}

func (p *Policy) times(nowMs int64, r *record.Record) traits {
	t := traits{timestampMs: min(r.TimestampMs, never/2), expiresMs: never}
	if t.timestampMs < 0 {
		t.timestampMs = nowMs
	}
	ownDelay := header(r, p.DelayHeader)
	if ownDelay != nil && isDeadLetter(r) {
		ownDelay = nil
	}
	if delay := duration(ownDelay, p.DelayMs); delay > 0 {
		t.dueMs = t.timestampMs + delay
	}
	for _, ttl := range [...]int64{p.TTLMs, duration(header(r, p.TTLHeader), 0)} {
		if ttl > 0 {
			t.expiresMs = min(t.expiresMs, t.timestampMs+ttl)
		}
	}
	return t
}

// isDeadLetter reports whether a record is a lossless dead letter. The delay and the deduplication ID
// that it has copied were meant for its source queue.
func isDeadLetter(r *record.Record) bool { return header(r, queuewire.TimestampHeader) != nil }

func (p *Policy) identify(r *record.Record) (id digest) {
	explicit := header(r, p.DedupHeader)
	for i, seed := range p.seeds {
		if len(explicit) > 0 {
			id[i] = maphash.Bytes(seed, explicit)
		} else if p.DedupContent {
			id[i] = maphash.Comparable(seed, digest{maphash.Bytes(seed, r.Key), maphash.Bytes(seed, r.Value)})
		}
	}
	return id
}

// letterOrigin lists the headers that say which queue gave up which record.
var letterOrigin = [...]string{
	queuewire.DeadLetterPrefix + "group", queuewire.DeadLetterPrefix + "topic", queuewire.DeadLetterPrefix + "partition",
	queuewire.DeadLetterPrefix + "offset", queuewire.TimestampHeader,
}

// identifyLetter returns the same ID for each dead letter of one record, which a leader writes again if its
// predecessor stopped before it had saved the source's state. The content counts too, because a source topic
// that is created again reuses its offsets.
func (p *Policy) identifyLetter(r *record.Record) (id digest) {
	for i, seed := range p.seeds {
		var origin [len(letterOrigin)]uint64
		for j, name := range letterOrigin {
			origin[j] = maphash.Bytes(seed, header(r, name))
		}
		id[i] = maphash.Comparable(seed, [...]uint64{maphash.Comparable(seed, origin), maphash.Bytes(seed, r.Key), maphash.Bytes(seed, r.Value)})
	}
	return id
}

// retryAt returns when a record may be delivered again after a failure at nowMs.
func (p *Policy) retryAt(nowMs int64, deliveries int16) int64 {
	const maxDoublings = 35 // take 1 ms beyond MaxDurationMs
	doublings := min(max(deliveries-1, 0), maxDoublings)
	if p.BackoffMs > p.BackoffMaxMs>>doublings { // compared this way round, it cannot overflow
		return nowMs + p.BackoffMaxMs
	}
	return nowMs + p.BackoffMs<<doublings
}

// header returns the value of the last header with a name.
func header(r *record.Record, name string) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if h.Key == name && name != "" {
			return h.Value
		}
	}
	return nil
}

// BadHeader returns the name of a record's delay or TTL header if that is not an integer, or "".
func BadHeader(q *config.Queue, r *record.Record) string {
	for _, name := range [...]string{q.DelayHeader, q.TTLHeader} {
		if malformed(header(r, name)) && !isDeadLetter(r) {
			return name
		}
	}
	return ""
}

// malformed accepts a negative number, which is what a producer computes for a job that is overdue.
func malformed(text []byte) bool {
	return len(text) > 0 && duration(bytes.TrimPrefix(text, []byte("-")), -1) < 0
}

// duration parses decimal milliseconds, capped at MaxDurationMs.
func duration(text []byte, otherwise int64) int64 {
	if len(text) == 0 {
		return otherwise
	}
	ms, err := strconv.ParseUint(string(text), 10, 64)
	if err != nil && ms == 0 { // a number that is too large comes back as the maximum
		return otherwise
	}
	return int64(min(ms, queuewire.MaxDurationMs))
}
