package schemas

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/protocol/schemawire"
)

// Part is the key or the value of a record.
type Part bool

// The parts.
const (
	Key   Part = true
	Value Part = false
)

// String returns "key" or "value".
func (p Part) String() string {
	if p == Key {
		return "key"
	}
	return "value"
}

// Subject returns the part's subject under the default strategy, such as "orders-value".
func (p Part) Subject(topic string) string { return schemawire.TopicName.Subject(topic, p == Key, "") }

// SubjectIn is Subject within the context that the topic's configs name.
func (p Part) SubjectIn(topic string, configs map[string]string) string {
	return TopicContext(configs) + p.Subject(topic)
}

// TopicContext returns the prefix of a topic's subjects, such as ":.c:", or "" for the default context.
func TopicContext(configs map[string]string) string {
	return schemawire.ContextPrefix(configs[schemawire.ContextConfig])
}

// Of returns the part's field of a record.
func (p Part) Of(r *kgo.Record) *[]byte {
	if p == Key {
		return &r.Key
	}
	return &r.Value
}

func (p Part) isHeader(h kgo.RecordHeader) bool {
	return p == Key && h.Key == schemawire.KeyHeader || p == Value && h.Key == schemawire.ValueHeader
}

// header returns the value of the last header that names the part's schema, or nil.
func (p Part) header(r *kgo.Record) []byte {
	for _, h := range slices.Backward(r.Headers) {
		if p.isHeader(h) {
			return h.Value
		}
	}
	return nil
}

// Replace sets the part of a record, and removes the headers that name the schema of its old bytes.
// It changes neither those bytes nor the old list of headers, which a copy of the record may share.
func (p Part) Replace(r *kgo.Record, data []byte) {
	*p.Of(r) = data
	if slices.ContainsFunc(r.Headers, p.isHeader) {
		r.Headers = slices.DeleteFunc(slices.Clone(r.Headers), p.isHeader)
	}
}

// ErrNotFramed is the error of Decode for a key or value that is null or names no schema.
var ErrNotFramed = schemawire.ErrNotFramed

// ErrUnknownSchema is in the RecordError of a key or value that names a schema that the registry lacks.
var ErrUnknownSchema = errors.New("the registry has no schema")

// RecordError is a fault of one key or value: its schema is unknown or unusable, or its payload is
// damaged. Other records may still be decoded.
type RecordError struct{ Err error }

func (e *RecordError) Error() string { return e.Err.Error() }
func (e *RecordError) Unwrap() error { return e.Err }

// Codec converts keys and values to and from JSON. It takes the schema behind an id to stay the same,
// so it should not outlive a reset of the registry.
type Codec struct {
	client *Client
	cache  cache
	locals map[place]*Local // set by Use and Attach
	// contexts has the prefix, such as ":.c:", of the subjects of each topic that names its context.
	// UseContext sets it.
	contexts map[string]string

	trusted        map[Part]bool // set by TrustFile
	needsRegistry  bool          // set by RequireRegistry
	registryFailed atomic.Bool   // set by tryWriter
}

// A place is a part of one topic's records, or with an empty topic of all.
type place struct {
	topic string
	part  Part
}

// NewCodec returns a codec with an empty cache. Without a client it decodes only with Local schemas.
func NewCodec(client *Client) *Codec {
	return &Codec{client: client, locals: map[place]*Local{}, contexts: map[string]string{}, trusted: map[Part]bool{}}
}

// Use makes the codec decode a part with a schema, unless a record names its own. It must not run at the
// same time as other methods.
func (c *Codec) Use(part Part, l *Local) { c.locals[place{part: part}] = l }

// Origin is the schema that a key or value was written with.
type Origin struct {
	ID   int32       `json:"id,omitempty"`   // 0 for a Local, and perhaps if the record has a guid
	GUID string      `json:"guid,omitempty"` // set if the record has one
	Type schema.Type `json:"type"`
	// Message is the full name of a Protobuf message, and empty for the other formats.
	Message string `json:"message,omitempty"`
	// Stored is the payload in base64. Only Decoded.Exact sets it.
	Stored *string `json:"stored,omitempty"`
}

// Decoded is a key or value as JSON.
type Decoded struct {
	JSON []byte
	Origin
	// Warning is set if an Avro file has stood in for the schema that the record names, or else
	// wraps ErrOtherMessage.
	Warning error

	schema  schema.Schema
	payload []byte // as it is stored, after the schema's id
}

// Decode returns a part of a record as JSON. The error is ErrNotFramed, a *RecordError, or else a
// failure of the registry that the next record would meet too.
func (c *Codec) Decode(ctx context.Context, r *kgo.Record, part Part) (Decoded, error) {
	if *part.Of(r) == nil {
		return Decoded{}, ErrNotFramed
	}
	if l := cmp.Or(c.locals[place{part: part}], c.locals[place{r.Topic, part}]); l != nil {
		return c.decodeLocal(ctx, r, part, l)
	}
	return c.decodeFramed(ctx, r, part)
}

// decodeFramed decodes a part with the registry's schema that it names.
func (c *Codec) decodeFramed(ctx context.Context, r *kgo.Record, part Part) (Decoded, error) {
	data := *part.Of(r)
	ref, payload, err := schemawire.Split(data, part.header(r))
	switch {
	case errors.Is(err, schemawire.ErrNotFramed), c.client == nil:
		return Decoded{}, ErrNotFramed
	case err != nil:
		return Decoded{}, &RecordError{err}
	case !ref.HasGUID && ref.ID <= 0:
		return Decoded{}, ErrNotFramed // no registry issues such an id; it is the start of a binary number
	}
	e, err := c.lookUp(ctx, c.nameIn(r.Topic, part, ref))
	if err != nil {
		return Decoded{}, err
	}
	decoded, err := decode(e.schema, payload)
	if err != nil {
		return Decoded{}, &RecordError{fmt.Errorf("the payload does not match the schema with %s: %w", ref, err)}
	}
	decoded.ID = e.id
	if ref.HasGUID {
		decoded.GUID = schemawire.FormatGUID(ref.GUID)
	}
	return decoded, nil
}

func decode(s schema.Schema, payload []byte) (d Decoded, err error) {
	d = Decoded{Type: s.Type(), schema: s, payload: payload}
	if _, isLocal := s.(*Local); d.Type == schema.Protobuf && !isLocal {
		payload = withIndexes(s, payload)
	}
	d.JSON, err = s.Decode(payload)
	if err == nil && d.Type == schema.Protobuf {
		d.Message, err = s.RecordName(payload)
	}
	return d, err
}

// withIndexes repairs a payload of the KafkaJS registry client, which writes the first message of a
// Protobuf schema without its indexes. No message begins with byte 0, as the usual indexes do.
func withIndexes(s schema.Schema, payload []byte) []byte {
	if len(payload) > 0 && payload[0] == 0 || s.Validate(payload) == nil {
		return payload
	}
	if repaired := append(schemawire.AppendIndexes(nil, []int{0}), payload...); s.Validate(repaired) == nil {
		return repaired
	}
	return payload
}

// nameIn returns how to ask for the schema that a part of a topic's record names.
func (c *Codec) nameIn(topic string, part Part, ref schemawire.Ref) name {
	if ref.HasGUID { // the same in every context
		return name{ref: ref}
	}
	return name{ref, c.contexts[topic] + part.Subject(topic)}
}

func (c *Codec) lookUp(ctx context.Context, n name) (entry, error) {
	ref := n.ref
	if e, found := c.cache.get(n); found {
		return e, e.err
	}
	var e entry
	v, err := c.client.ByRef(ctx, ref, n.subject)
	if err == nil {
		e, err = c.parse(ctx, v)
	}
	switch _, isRequest := errors.AsType[*Error](err); {
	case err == nil:
	case isRequest && !IsNotFound(err):
		return entry{}, err
	case v.Text == "" && needsContext(err):
		e = entry{err: &RecordError{err}}
	case v.Text == "":
		e = entry{err: &RecordError{fmt.Errorf("%w with %s", ErrUnknownSchema, ref)}}
	default:
		e = entry{err: &RecordError{fmt.Errorf("the schema with %s is unusable: %w", ref, err)}}
	}
	c.cache.put(n, e)
	return e, e.err
}

func (c *Codec) parse(ctx context.Context, v Version) (entry, error) {
	source, err := c.client.Source(ctx, v)
	if err != nil {
		return entry{}, err
	}
	parsed, err := format.Parse(source)
	return entry{schema: parsed, id: v.ID, bytes: schema.Weigh(source, parsed)}, err
}

// Choice selects the schema to encode with: by ID if that is not 0, and otherwise by Subject. With
// an ID, Subject only selects its context.
type Choice struct {
	ID      int32
	Subject string
	Version int // of Subject; 0 is the latest
	// Message names a message of a Protobuf schema; empty for its first.
	Message string
}

// Encoder encodes JSON with one schema.
type Encoder struct {
	Origin
	schema schema.Schema
}

// Encoder fetches the chosen schema.
func (c *Codec) Encoder(ctx context.Context, choice Choice) (*Encoder, error) {
	var v Version
	var err error
	if choice.ID != 0 {
		v, err = c.client.ByRef(ctx, schemawire.Ref{ID: choice.ID}, choice.Subject)
	} else {
		v, err = c.client.Version(ctx, choice.Subject, cmp.Or(choice.Version, Latest))
	}
	if err != nil {
		return nil, err
	}
	if choice.Message != "" && v.Type != schema.Protobuf {
		return nil, fmt.Errorf("the schema with id %d is of type %s, which has no messages to choose from", v.ID, v.Type)
	}
	e, err := c.parse(ctx, v)
	if err != nil {
		return nil, fmt.Errorf("the schema with id %d is unusable: %w", v.ID, err)
	}
	return &Encoder{Origin{ID: v.ID, Type: v.Type, Message: choice.Message}, e.schema}, nil
}

// Encode returns a JSON document as a key or value, with the schema's id before it if it has one.
func (e *Encoder) Encode(document []byte) ([]byte, error) {
	return e.EncodeNext(new(Input), document)
}

// EncodeNext is Encode for the next document of a user's input.
func (e *Encoder) EncodeNext(input *Input, document []byte) ([]byte, error) {
	payload, err := encode(input, e.schema, document, e.Message)
	if err != nil {
		return nil, err
	}
	return e.frame(payload), nil
}

func (e *Encoder) frame(payload []byte) []byte {
	if e.ID == 0 {
		return append([]byte{}, payload...) // not nil, which would be a tombstone
	}
	return append(schemawire.Ref{ID: e.ID}.Append(nil), payload...)
}

// Outline describes the documents that Encode accepts.
func (e *Encoder) Outline() (schema.Outline, error) {
	return unwrap(e.schema).(schema.Outliner).Outline(e.Message) // every format implements it
}
