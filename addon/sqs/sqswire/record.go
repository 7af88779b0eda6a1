package sqswire

import (
	"cmp"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/protocol/ext/queuewire"
	"sluice/protocol/record"
)

// The headers that hold what an attribute's own header cannot.
const (
	ownPrefix    = "sqs."
	senderHeader = ownPrefix + "sender.id"
	traceHeader  = ownPrefix + "trace.header"
	// typePrefix and an attribute's name hold its type, unless that is String.
	typePrefix = ownPrefix + "type."
	// escapePrefix and an attribute's name hold its value, if the name means something to a queue.
	escapePrefix = ownPrefix + "attribute."
)

// EncodingAttribute marks the body of a Kafka record whose value is not an SQS body. It is "base64",
// or "empty" with the body "-".
const EncodingAttribute = "sluice.body.encoding"

// maxHeaderAttributes bounds the attributes that a Kafka record's headers become.
const maxHeaderAttributes = 100

// Headers names the headers that a queue acts on. A name is empty if the queue lacks the feature.
type Headers struct{ Delay, Dedup, TTL string }

// reserves reports whether a header is the queue's or the endpoint's, and so is not an attribute.
func (h Headers) reserves(name string) bool {
	return name == h.Delay || name == h.Dedup || name == h.TTL || isReservedEverywhere(name)
}

// The default headers are reserved on every queue, because a message may move to another one.
func isReservedEverywhere(name string) bool {
	return name == "delay-ms" || name == "dedup-id" ||
		strings.HasPrefix(name, ownPrefix) || strings.HasPrefix(name, "sluice.") || strings.HasPrefix(name, queuewire.DeadLetterPrefix)
}

// Record converts a message that has passed Check. sender and dedupID may be empty.
func (m *Outgoing) Record(h Headers, sender, dedupID string) record.Record {
	r := record.Record{Value: []byte(m.MessageBody)}
	if m.MessageGroupID != nil {
		r.Key = []byte(*m.MessageGroupID)
	}
	add := func(name, value string) {
		if value != "" {
			r.Headers = append(r.Headers, record.Header{Key: name, Value: []byte(value)})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(m.MessageAttributes)) {
		a, key := m.MessageAttributes[name], name
		if h.reserves(name) {
			key = escapePrefix + name
		}
		r.Headers = append(r.Headers, record.Header{Key: key, Value: a.value()})
		if a.DataType != "String" {
			add(typePrefix+name, a.DataType)
		}
	}
	if m.DelaySeconds != nil && h.Delay != "" {
		add(h.Delay, strconv.FormatInt(*m.DelaySeconds*1000, 10))
	}
	add(h.Dedup, dedupID)
	add(senderHeader, sender)
	add(traceHeader, m.MessageSystemAttributes[TraceHeader].StringValue)
	return r
}

// ScopedDedupID returns a deduplication ID that matches only within a scope, such as its message group.
// No ID of a sender has a space.
func ScopedDedupID(scope, id string) string { return scope + " " + id }

// Position is where a record was first written.
type Position struct {
	Topic               string
	Partition           int32
	Offset, TimestampMs int64
}

// ID returns the MessageId of the record at the position. It is a UUID of version 8, so it needs no
// header, and a Kafka producer's records have one too. The timestamp tells apart topics of one name.
func (p Position) ID() string {
	id := sha256.Sum256(fmt.Appendf(nil, "%s %d %d %d", p.Topic, p.Partition, p.Offset, p.TimestampMs))
	return uuidText(id[:], 8)
}

// uuidText marks the first 16 bytes as a UUID of a version, and returns its text.
func uuidText(id []byte, version byte) string {
	id[6] = id[6]&0x0f | version<<4
	id[8] = id[8]&0x3f | 0x80
	return fmt.Sprintf("%x-%x-%x-%x-%x", id[:4], id[4:6], id[6:8], id[8:10], id[10:16])
}

// Incoming is a record as an SQS message. A string is empty if the record does not have it.
type Incoming struct {
	Origin     Position // for a dead letter, that of the original
	Body       string
	Attributes Attributes

	GroupID, DedupID, SenderID, TraceHeader string

	// For a dead letter: the queue that gave it up, and its deliveries in all earlier queues.
	SourceQueue       string
	EarlierDeliveries int64
}

// FromRecord converts any record. The result is always a message that SDKs accept.
func FromRecord(h Headers, topic string, partition int32, r *record.Record) Incoming {
	m := Incoming{Origin: Position{topic, partition, r.Offset, r.TimestampMs}, Attributes: attributesOf(h, r.Headers)}
	m.setBody(r.Value)
	if IsID(string(r.Key)) {
		m.GroupID = string(r.Key)
	}
	if id := text(r.Headers, h.Dedup); id != "" {
		m.DedupID = id[strings.LastIndexByte(id, ' ')+1:]
	}
	m.SenderID = text(r.Headers, senderHeader)
	m.TraceHeader = text(r.Headers, traceHeader)
	m.traceDeadLetter(r.Headers)
	if m.SourceQueue != "" && h.Dedup != "" {
		// With the original's ID, the source queue would drop a letter that is sent back as a duplicate.
		m.DedupID = m.Origin.ID()
	}
	return m
}

func (m *Incoming) setBody(value []byte) {
	m.Body = string(value)
	switch {
	case len(value) == 0:
		m.Body = "-"
		m.Attributes[EncodingAttribute] = Attribute{DataType: "String", StringValue: "empty"}
	case !isText(m.Body):
		m.Body = base64.StdEncoding.EncodeToString(value)
		m.Attributes[EncodingAttribute] = Attribute{DataType: "String", StringValue: "base64"}
	}
}

// attributesOf leaves out the headers that cannot be attributes. Of a repeated one, the last counts.
func attributesOf(h Headers, headers []record.Header) Attributes {
	attributes := Attributes{}
	for _, header := range slices.Backward(headers) {
		name, escaped := strings.CutPrefix(header.Key, escapePrefix)
		_, seen := attributes[name]
		if seen || len(header.Value) == 0 || !escaped && h.reserves(name) || !isName(name) {
			continue
		}
		a := Attribute{DataType: cmp.Or(text(headers, typePrefix+name), "String")}
		if a.baseType() == "Binary" {
			a.BinaryValue = header.Value
		} else {
			a.StringValue = string(header.Value)
		}
		if a.check(name) != nil {
			a = Attribute{DataType: "Binary", BinaryValue: header.Value}
		}
		attributes[name] = a
		if len(attributes) == maxHeaderAttributes {
			break
		}
	}
	return attributes
}

// text returns the last value of a header, or "" if it has none or is not text.
func text(headers []record.Header, name string) string {
	for _, h := range slices.Backward(headers) {
		if h.Key == name && name != "" && isText(string(h.Value)) {
			return string(h.Value)
		}
	}
	return ""
}

// traceDeadLetter reads the headers that each queue has appended when it gave the record up. Each set
// starts with queuewire.TimestampHeader, and the first one describes the original.
func (m *Incoming) traceDeadLetter(headers []record.Header) {
	sets := 0
	for _, h := range headers {
		if h.Key == queuewire.TimestampHeader {
			sets++
		}
		if sets == 0 {
			continue
		}
		number, _ := strconv.ParseInt(string(h.Value), 10, 64) // 0 for the headers that are not numbers
		switch key := h.Key; {
		case key == queuewire.DeadLetterPrefix+"group" && isText(string(h.Value)):
			m.SourceQueue = string(h.Value)
		case key == queuewire.DeadLetterPrefix+"delivery.count":
			m.EarlierDeliveries += int64(uint16(number))
		case sets > 1:
		case key == queuewire.TimestampHeader:
			m.Origin.TimestampMs = number
		case key == queuewire.DeadLetterPrefix+"topic":
			m.Origin.Topic = string(h.Value)
		case key == queuewire.DeadLetterPrefix+"partition":
			m.Origin.Partition = int32(number)
		case key == queuewire.DeadLetterPrefix+"offset":
			m.Origin.Offset = number
		}
	}
}

// Moved returns a dead letter as a new record for a queue with the headers h: without its history,
// and due at once. dedupID may be empty.
func Moved(h Headers, letter *record.Record, dedupID string) record.Record {
	r := record.Record{Key: letter.Key, Value: letter.Value}
	for _, header := range letter.Headers {
		if header.Key == queuewire.TimestampHeader {
			break
		}
		if header.Key != h.Delay && header.Key != h.Dedup && header.Key != queuewire.RedriveHeader {
			r.Headers = append(r.Headers, header)
		}
	}
	if h.Delay != "" {
		r.Headers = append(r.Headers, record.Header{Key: h.Delay, Value: []byte("0")})
	}
	if dedupID != "" {
		r.Headers = append(r.Headers, record.Header{Key: h.Dedup, Value: []byte(dedupID)})
	}
	return r
}
