package schemas

import (
	"bytes"
	"errors"
	"fmt"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/schema/protobuf"
	"sluice/protocol/schemawire"
)

// ErrWhichMessage means that a Protobuf schema has several messages, and none was named.
var ErrWhichMessage = errors.New("name one of its messages")

// ErrOtherMessage is in the warning for Protobuf data that has none of the fields of a Local's message.
var ErrOtherMessage = errors.New("it is probably another message")

// Local is a schema that no registry holds. Its payloads are whole keys or values, without a schema
// id or message indexes. It also reads those that have them.
type Local struct {
	schema.Schema
	message string // the full name of the Protobuf message, or ""
	indexes []byte // of that message
	empty   []byte // its JSON without any field; nil for other formats, and if a field is required
	imports []schema.Import
}

// NewLocal parses a schema. message names a Protobuf message, and may be empty if there is only one:
// nothing in a payload would reveal a wrong guess.
func NewLocal(source schema.Source, message string) (*Local, error) {
	parsed, err := format.Parse(source)
	if err != nil {
		return nil, err
	}
	l := &Local{Schema: parsed, imports: source.Imports}
	file, isProtobuf := parsed.(*protobuf.Schema)
	switch {
	case !isProtobuf && message != "":
		return nil, fmt.Errorf("a schema of type %s has no messages to choose from", parsed.Type())
	case !isProtobuf:
		return l, nil
	case message == "" && len(file.Messages()) > 1:
		return nil, fmt.Errorf("%w: %s", ErrWhichMessage, schema.Abbreviate(strings.Join(file.Messages(), ", ")))
	}
	name, indexes, err := file.Message(message)
	if err != nil {
		return nil, err
	}
	l.message = name
	l.indexes = schemawire.AppendIndexes(nil, indexes)
	l.empty, _ = l.Decode(nil) // fails if a field is required
	return l, nil
}

// lacksAllFields reports whether data, which Decode has turned into document, has only fields that the
// Protobuf message lacks. Decoding skips those, so the data looks like an empty message.
func (l *Local) lacksAllFields(data, document []byte) bool {
	return bytes.Equal(document, l.empty) && l.Validate(data) != nil
}

// payload returns a key or value in the form that the embedded schema reads.
func (l *Local) payload(data []byte) []byte {
	bare := append(bytes.Clone(l.indexes), data...)
	if ref, framed, err := schemawire.Split(data, nil); err == nil && ref.ID > 0 && l.Schema.Validate(bare) != nil {
		return framed
	}
	return bare
}

// readsWhole reports whether data is a payload from its first byte, without a schema id.
func (l *Local) readsWhole(data []byte) bool {
	return l.Schema.Validate(append(bytes.Clone(l.indexes), data...)) == nil
}

// Validate implements schema.Schema.
func (l *Local) Validate(data []byte) error { return l.Schema.Validate(l.payload(data)) }

// Decode implements schema.Schema.
func (l *Local) Decode(data []byte) ([]byte, error) { return l.Schema.Decode(l.payload(data)) }

// RecordName implements schema.Schema.
func (l *Local) RecordName(data []byte) (string, error) { return l.Schema.RecordName(l.payload(data)) }

// Encode implements schema.Schema. It refuses another message than the chosen one.
func (l *Local) Encode(document []byte, message string) ([]byte, error) {
	if message != "" && message != l.message {
		return nil, fmt.Errorf("it is a %s, not a %s", schema.Abbreviate(message), l.message)
	}
	payload, err := l.Schema.Encode(document, l.message)
	if err != nil {
		return nil, err
	}
	return payload[len(l.indexes):], nil
}

// Encoder returns an encoder that writes no schema id.
func (l *Local) Encoder() *Encoder { return &Encoder{Origin{Type: l.Type(), Message: l.message}, l} }
