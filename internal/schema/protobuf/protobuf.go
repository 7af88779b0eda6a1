// Package protobuf implements schema.Schema for Protocol Buffers, syntaxes proto2 and proto3.
//
// A payload begins with message indexes (see package wire). JSON is Protobuf's standard mapping,
// with the field names of the schema and with fields at their default values shown.
package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"sluice/internal/schema"
	"sluice/internal/schema/wire"
)

// rootPath is the file name of the schema itself, which clients see in the serialized form.
const rootPath = "default"

// Schema is a parsed .proto file.
type Schema struct {
	file  protoreflect.FileDescriptor
	types *dynamicpb.Types // of the file and all that it imports

	canonical, normalized string
	serialized            []byte // a FileDescriptorProto
	// orderly means that the text has its fields in order and their types in full, as every registry's
	// normalization leaves them.
	orderly bool
}

// Parse parses a .proto file, or a FileDescriptorProto in base64. An import is looked up among the
// source's imports by name, and then among the built-in files. An import that is found nowhere is
// an error only if the file uses a type that no other import has.
func Parse(source schema.Source) (_ *Schema, err error) {
	defer recoverLibrary(&err)
	if err := source.Check(); err != nil {
		return nil, err
	}
	if strings.TrimSpace(source.Text) == "" {
		return nil, errors.New("the schema is empty")
	}
	s, err := newCompiler(source.Imports).compileSchema(source.Text)
	if err == nil || len(source.Imports) == 0 || errors.Is(err, schema.ErrTooComplex) {
		return s, err
	}
	c := newCompiler(source.Imports)
	c.pooled = true
	if s, again := c.compileSchema(source.Text); again == nil {
		return s, nil
	}
	return nil, err
}

func (c *compiler) compileSchema(text string) (*Schema, error) {
	s := &Schema{}
	root, err := c.compile(rootPath, text, s)
	if err != nil {
		return nil, err
	}
	if max(len(s.canonical), len(s.normalized)) > schema.MaxSourceBytes {
		return nil, schema.Exceeded("the schema's canonical text is larger than %d bytes", schema.MaxSourceBytes)
	}
	s.file, s.types = root.runtime, dynamicpb.NewTypes(c.registry)
	s.serialized, err = proto.MarshalOptions{Deterministic: true}.Marshal(root.described)
	return s, err
}

// recoverLibrary turns a panic into an error. The Protobuf libraries trust their descriptors: for
// one, they panic on a google.protobuf.Timestamp that a schema has defined with other fields.
func recoverLibrary(err *error) {
	if cause := recover(); cause != nil {
		*err = fmt.Errorf("the Protobuf library cannot handle the schema: %v", cause)
	}
}

// Type implements schema.Schema.
func (s *Schema) Type() schema.Type { return schema.Protobuf }

// Canonical implements schema.Schema.
func (s *Schema) Canonical() string { return s.canonical }

// Normalized implements schema.Schema.
func (s *Schema) Normalized() string { return s.normalized }

// Finds implements schema.Finder. The rules of normalization differ between registries and their
// releases, so a text that any of them has normalized is normalized again.
func (s *Schema) Finds(stored schema.Schema, normalize bool) bool {
	other, ok := stored.(*Schema)
	return normalize && ok && other.orderly && other.normalized == s.normalized
}

// Weight implements schema.Weigher. Indentation and full names can make the texts far longer than the source.
func (s *Schema) Weight() int {
	return (len(s.canonical) + len(s.normalized) + len(s.serialized)) / schema.MemoryPerTextByte
}

// Serialized implements schema.Serializer.
func (s *Schema) Serialized() string { return base64.StdEncoding.EncodeToString(s.serialized) }

// RecordName implements schema.Schema.
func (s *Schema) RecordName(payload []byte) (string, error) {
	message, _, err := s.cutType(payload)
	if err != nil {
		return "", err
	}
	return string(message.FullName()), nil
}

// cutType returns the message type that a payload's indexes select, and the bytes after them.
func (s *Schema) cutType(payload []byte) (protoreflect.MessageDescriptor, []byte, error) {
	var buffer [wire.MaxIndexes]int
	indexes, data, err := wire.CutIndexes(buffer[:0], payload)
	if err != nil {
		return nil, nil, err
	}
	var message protoreflect.MessageDescriptor
	candidates := s.file.Messages()
	for _, index := range indexes {
		if index >= candidates.Len() {
			return nil, nil, fmt.Errorf("the payload's message index %d selects no message of the schema", index)
		}
		message = candidates.Get(index)
		candidates = message.Messages()
	}
	return message, data, nil
}

// findType returns a message of the file and its indexes. The name may omit the package, and is
// empty for the first message.
func (s *Schema) findType(name string) (protoreflect.MessageDescriptor, []int, error) {
	if s.file.Messages().Len() == 0 {
		return nil, nil, errors.New("the schema defines no message")
	}
	if name == "" {
		return s.file.Messages().Get(0), []int{0}, nil
	}
	var message protoreflect.MessageDescriptor
	var indexes []int
	candidates := s.file.Messages()
	for part := range strings.SplitSeq(localName(s.file, strings.TrimPrefix(name, ".")), ".") {
		if message = candidates.ByName(protoreflect.Name(part)); message == nil {
			return nil, nil, fmt.Errorf("the schema defines no message %q; its first is %s", name, s.file.Messages().Get(0).FullName())
		}
		indexes = append(indexes, message.Index())
		candidates = message.Messages()
	}
	return message, indexes, nil
}

// localName returns a full name without the file's package.
func localName(file protoreflect.FileDescriptor, fullName string) string {
	return strings.TrimPrefix(fullName, string(file.Package())+".")
}
