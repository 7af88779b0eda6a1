package schemas

// Decoding a key or value and encoding its JSON again gives the same bytes. JSON alone cannot promise
// that: it has no place for unknown Protobuf fields, the order of a map, or the spaces of a JSON
// payload. Where that matters, the Origin carries the payload as well.

import (
	"bytes"
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/avro"
	"sluice/addon/registry/schema/jsontree"
	"sluice/addon/registry/schema/protobuf"
	"sluice/protocol/schemawire"
)

// Exact returns the origin, with Stored set if the JSON does not encode to the same payload.
func (d Decoded) Exact() Origin {
	origin := d.Origin
	if again, err := d.schema.Encode(d.JSON, d.Message); err != nil || !bytes.Equal(again, d.payload) {
		origin.Stored = new(base64.StdEncoding.EncodeToString(d.payload))
	}
	return origin
}

// ForFilter returns the JSON with every integer as a number, although Protobuf quotes those of 64 bits.
func (d Decoded) ForFilter() []byte {
	if file, ok := unwrap(d.schema).(*protobuf.Schema); ok {
		return file.WithNumbers(d.JSON, d.Message)
	}
	return d.JSON
}

func unwrap(s schema.Schema) schema.Schema {
	if l, ok := s.(*Local); ok {
		return l.Schema
	}
	return s
}

var errUnknownFields = errors.New(`the original has fields that this schema lacks, and encoding the changed JSON would drop them: ` +
	`remove the line's field "stored" to accept that`)

// Input is what a reader of records keeps from one document to the next. Only Avro needs it.
type Input = avro.Input

func encode(input *Input, s schema.Schema, document []byte, message string) ([]byte, error) {
	if a, isAvro := unwrap(s).(*avro.Schema); isAvro {
		return a.EncodeNext(input, document)
	}
	return s.Encode(document, message)
}

// Payload encodes the next document of an input. from is where it was decoded from, or nil. That supplies
// the Protobuf message unless one is given, and its stored payload as long as that means the same.
func Payload(input *Input, s schema.Schema, document []byte, message string, from *Origin) ([]byte, error) {
	if from == nil || from.Type != s.Type() {
		return encode(input, s, document, message)
	}
	if _, isLocal := s.(*Local); isLocal {
		message = "" // the schema has its message, and refuses any other
	}
	message = cmp.Or(message, from.Message)
	if from.Stored != nil && message == from.Message {
		stored, err := base64.StdEncoding.DecodeString(*from.Stored)
		if err != nil {
			return nil, fmt.Errorf("its stored payload is not base64: %w", err)
		}
		d, err := decode(s, stored)
		if err == nil && d.Message == message && sameJSON(d.JSON, document) {
			return stored, nil
		}
		// The JSON does not show such fields, so the user who has edited it has not chosen to drop them.
		if err == nil && s.Type() == schema.Protobuf && !plausible(s, stored) {
			return nil, errUnknownFields
		}
	}
	return encode(input, s, document, message)
}

func sameJSON(a, b []byte) bool {
	left, leftErr := jsontree.ParseDocument(a)
	right, rightErr := jsontree.ParseDocument(b)
	sorted := jsontree.Style{SortKeys: true}
	return leftErr == nil && rightErr == nil && bytes.Equal(sorted.Append(nil, left), sorted.Append(nil, right))
}

// Apply replaces the JSON in a part of a record by its encoding. from is as for Payload.
func (e *Encoder) Apply(input *Input, r *kgo.Record, part Part, from *Origin) error {
	payload, err := Payload(input, e.schema, *part.Of(r), e.Message, from)
	if err != nil {
		return &RecordError{fmt.Errorf("the %s does not fit %s: %w", part, e.Origin.describe(), err)}
	}
	part.Replace(r, e.frame(payload))
	return nil
}

func (o Origin) describe() string {
	switch {
	case o.ID != 0:
		return fmt.Sprintf("the schema with id %d", o.ID)
	case o.GUID != "":
		return "the schema with guid " + o.GUID
	}
	return "the schema"
}

// Restore replaces the JSON in a part of a record by its encoding with the schema that it was decoded
// from. A record that named its schema in a header does so again.
func (c *Codec) Restore(ctx context.Context, input *Input, r *kgo.Record, part Part, from Origin) error {
	ref := schemawire.Ref{ID: from.ID}
	if from.GUID != "" {
		guid, err := schemawire.ParseGUID(from.GUID)
		if err != nil {
			return &RecordError{err}
		}
		ref = schemawire.Ref{GUID: guid, HasGUID: true}
	}
	if ref == (schemawire.Ref{}) {
		return &RecordError{fmt.Errorf("the %s was decoded with a schema file, which is needed to encode it", part)}
	}
	e, err := c.lookUp(ctx, c.nameIn(r.Topic, part, ref))
	if err != nil {
		return err
	}
	if e.schema.Type() != from.Type {
		return &RecordError{fmt.Errorf("%s is of type %s in this registry, not %s", from.describe(), e.schema.Type(), schema.Abbreviate(string(from.Type)))}
	}
	payload, err := Payload(input, e.schema, *part.Of(r), "", &from)
	if err != nil {
		return &RecordError{fmt.Errorf("the %s does not fit %s: %w", part, from.describe(), err)}
	}
	indexes, inHeader := bytes.CutPrefix(part.header(r), ref.Append(nil))
	switch data, sameMessage := bytes.CutPrefix(payload, indexes); {
	case inHeader && sameMessage:
		*part.Of(r) = append([]byte{}, data...)
	case e.id == 0:
		return &RecordError{fmt.Errorf("the registry does not tell the id of %s", from.describe())}
	default:
		part.Replace(r, append(schemawire.Ref{ID: e.id}.Append(nil), payload...))
	}
	return nil
}
