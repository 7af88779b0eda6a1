// Package protobuf implements schema.Schema for Protocol Buffers, syntaxes proto2 and proto3 and
// edition 2023.
//
// A payload begins with message indexes (see package wire). JSON is Protobuf's standard mapping,
// with the field names of the schema and with fields at their default values shown.
package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"

	"sluice/addon/registry/schema"
	"sluice/protocol/schemawire"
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

	descriptors int // of the file and its imports
	// strictFault is why the file does not link with only the files that it imports, or nil.
	strictFault error
	// linkFault is set for a stored file that does not link at all. file then serves only comparisons,
	// and types is nil.
	linkFault error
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
	s, fault := newCompiler(source.Imports).compileSchema(source.Text)
	if fault == nil || errors.Is(fault, schema.ErrTooComplex) {
		return s, fault
	}
	if len(source.Imports) > 0 {
		c := newCompiler(source.Imports)
		c.pooled = true
		if s, err := c.compileSchema(source.Text); err == nil {
			s.strictFault = fault
			return s, nil
		}
	}
	if source.Stored {
		if s, err := parseUnlinked(source, fault); err == nil {
			return s, nil
		}
	}
	return nil, fault
}

var errLongCanonical = schema.Exceeded("the schema's canonical text is larger than %d bytes", schema.MaxSourceBytes)

func (c *compiler) compileSchema(text string) (*Schema, error) {
	s := &Schema{}
	root, err := c.compile(rootPath, text, s)
	if err != nil {
		return nil, err
	}
	if max(len(s.canonical), len(s.normalized)) > schema.MaxSourceBytes {
		return nil, errLongCanonical
	}
	if _, usesAny := c.files[anypb.File_google_protobuf_any_proto.Path()]; usesAny {
		for _, imported := range c.imports {
			_ = c.loadForAny(imported.Name) // an Any of its types then stays in base64
		}
	}
	s.file, s.types = root.runtime, dynamicpb.NewTypes(c.registry)
	s.descriptors = c.size.descriptors()
	s.serialized, err = serialize(root.described)
	return s, err
}

// loadForAny adds the types of a file that the schema may not import. An Any can hold them all the same.
func (c *compiler) loadForAny(path string) (err error) {
	defer recoverLibrary(&err)
	_, err = c.load(path)
	return err
}

// serialize removes from a file the JSON names that follow from the names of its fields, as Confluent's
// registry omits them, and returns its bytes.
func serialize(file *descriptorpb.FileDescriptorProto) ([]byte, error) {
	dropUninterpretedOptions(file.ProtoReflect())
	fields := slices.Clone(file.GetExtension())
	eachMessage(file.GetMessageType(), func(message *descriptorpb.DescriptorProto) {
		fields = append(append(fields, message.GetField()...), message.GetExtension()...)
	})
	for _, field := range fields {
		if field.GetJsonName() == defaultJSONName(field.GetName()) {
			field.JsonName = nil
		}
	}
	return proto.MarshalOptions{Deterministic: true}.Marshal(file)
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
	const bytesPerDescriptor = 1024
	return (len(s.canonical) + len(s.normalized) + len(s.serialized) + s.descriptors*bytesPerDescriptor) / schema.MemoryPerTextByte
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
	if s.linkFault != nil {
		return nil, nil, s.linkFault
	}
	var buffer [schemawire.MaxIndexes]int
	indexes, data, err := schemawire.CutIndexes(buffer[:0], payload)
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
	if s.linkFault != nil {
		return nil, nil, s.linkFault
	}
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
