package protobuf

import (
	"fmt"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"sluice/addon/registry/schema"
)

// Reads implements schema.Schema with the rules of Confluent's registry. Messages are matched by
// name and fields by number. Like that registry, it does not compare the type of a field that moves
// into or out of a oneof.
func (s *Schema) Reads(writer schema.Schema, rules schema.Rules) ([]schema.Difference, error) {
	other, ok := writer.(*Schema)
	if !ok {
		return nil, fmt.Errorf("cannot compare a Protobuf schema with one of type %s", writer.Type())
	}
	c := comparer{schema.NewWalk[protoreflect.MessageDescriptor](rules), s.file, other.file}
	if s.file.Package() != other.file.Package() {
		c.Report("PACKAGE_CHANGED", "the package is %q in {reader} and %q in {writer}", s.file.Package(), other.file.Package())
	}
	c.compareDeclared(s.file.Messages(), other.file.Messages())
	return c.Result()
}

type comparer struct {
	*schema.Walk[protoreflect.MessageDescriptor]
	readerFile, writerFile protoreflect.FileDescriptor
}

// compareDeclared compares the messages of a file, or those nested in a message.
func (c comparer) compareDeclared(readers, writers protoreflect.MessageDescriptors) {
	for i := range writers.Len() {
		writer := writers.Get(i)
		if writer.IsMapEntry() {
			continue // compared as the type of its field
		}
		c.In(string(writer.Name()), func() {
			reader := readers.ByName(writer.Name())
			if reader == nil {
				c.Report("MESSAGE_REMOVED", "the message is in {writer} but not in {reader}")
				return
			}
			c.compareMessages(reader, writer)
		})
	}
}

// oneofOf returns the field's oneof, or nil. Proto3's "optional" does not count as one.
func oneofOf(field protoreflect.FieldDescriptor) protoreflect.OneofDescriptor {
	if oneof := field.ContainingOneof(); oneof != nil && !oneof.IsSynthetic() {
		return oneof
	}
	return nil
}

// compareMessages reports whether a message, with those nested in it, is compatible.
func (c comparer) compareMessages(reader, writer protoreflect.MessageDescriptor) bool {
	return c.Visit(reader, writer, func() {
		if !c.Spend(reader.Fields().Len() + writer.Fields().Len()) {
			return
		}
		for i := range writer.Fields().Len() {
			written := writer.Fields().Get(i)
			c.In(string(written.Name()), func() { c.compareWritten(reader, written) })
		}
		for i := range reader.Fields().Len() {
			read := reader.Fields().Get(i)
			if read.Cardinality() != protoreflect.Required {
				continue
			}
			if written := writer.Fields().ByNumber(read.Number()); written == nil || oneofOf(written) != nil {
				c.In(string(read.Name()), func() {
					c.Report("REQUIRED_FIELD_ADDED", "field %d is required in {reader}, and data of {writer} may lack it", read.Number())
				})
			}
		}
		for i := range reader.Oneofs().Len() {
			if oneof := reader.Oneofs().Get(i); !oneof.IsSynthetic() {
				c.In(string(oneof.Name()), func() { c.compareOneof(oneof, writer) })
			}
		}
		c.compareDeclared(reader.Messages(), writer.Messages())
	})
}

// compareWritten looks for a field of the writer in the reader's message.
func (c comparer) compareWritten(reader protoreflect.MessageDescriptor, written protoreflect.FieldDescriptor) {
	read := reader.Fields().ByNumber(written.Number())
	if oneof := oneofOf(written); oneof != nil {
		switch kept := reader.Oneofs().ByName(oneof.Name()); {
		case kept == nil:
		case read == nil || oneofOf(read) != kept:
			c.Report("ONEOF_FIELD_REMOVED", "field %d is in oneof %s in {writer} but not in {reader}", written.Number(), oneof.Name())
		default:
			c.compareFields(read, written)
		}
		return
	}
	switch {
	case read == nil && written.Cardinality() == protoreflect.Required:
		c.Report("REQUIRED_FIELD_REMOVED", "field %d is required in {writer} and missing from {reader}", written.Number())
	case read != nil && oneofOf(read) == nil:
		c.compareFields(read, written)
	}
}

// compareOneof looks for fields that the writer can set together, and of which the reader keeps one.
func (c comparer) compareOneof(oneof protoreflect.OneofDescriptor, writer protoreflect.MessageDescriptor) {
	var moved []string
	existed := false // under any name
	for i := range oneof.Fields().Len() {
		switch written := writer.Fields().ByNumber(oneof.Fields().Get(i).Number()); {
		case written == nil:
		case oneofOf(written) == nil:
			moved = append(moved, string(written.Name()))
		default:
			existed = true
		}
	}
	switch names := strings.Join(moved, ", "); {
	case len(moved) > 1:
		c.Report("MULTIPLE_FIELDS_MOVED_TO_ONEOF", "the fields %s are in this oneof in {reader}, but separate in {writer}", names)
	case len(moved) == 1 && existed:
		c.Report("FIELD_MOVED_TO_EXISTING_ONEOF", "the field %s is in this oneof in {reader}, but beside it in {writer}", names)
	}
}

func (c comparer) compareFields(read, written protoreflect.FieldDescriptor) {
	changed := func(kind string) {
		c.Report(kind, "field %d has the type %s in {reader} and %s in {writer}", read.Number(), describeType(read), describeType(written))
	}
	switch {
	case isUnresolved(read) || isUnresolved(written):
		if shortTypeName(read) != shortTypeName(written) {
			changed("FIELD_NAMED_TYPE_CHANGED")
		}
	case read.IsMap() != written.IsMap() || (read.Message() == nil) != (written.Message() == nil):
		changed("FIELD_KIND_CHANGED")
	case read.IsMap():
		c.In("key", func() { c.compareFields(read.MapKey(), written.MapKey()) })
		c.In("value", func() { c.compareFields(read.MapValue(), written.MapValue()) })
	case read.Message() != nil:
		reader, writer := read.Message(), written.Message()
		declaredInBoth := reader.ParentFile() == c.readerFile && writer.ParentFile() == c.writerFile // compareDeclared reaches those
		if read.Kind() != written.Kind() || nameInPackage(reader) != nameInPackage(writer) {
			changed("FIELD_NAMED_TYPE_CHANGED")
		} else if !declaredInBoth && !c.compareMessages(reader, writer) {
			c.Report("FIELD_NAMED_TYPE_CHANGED", "field %d has the type %s, which has changed", read.Number(), describeType(read))
		}
	case encodingOf(read.Kind()) != encodingOf(written.Kind()):
		changed("FIELD_SCALAR_KIND_CHANGED")
	case encodingOf(read.Kind()) != protoreflect.BytesKind && hasLabel(read) && hasLabel(written) && read.Cardinality() != written.Cardinality():
		c.Report("FIELD_NUMERIC_LABEL_CHANGED", "field %d is %s in {reader} and %s in {writer}", read.Number(), read.Cardinality(), written.Cardinality())
	}
}

// isUnresolved reports whether a field of a file that does not link has a type that no file defines. Only
// its name is known, and not even whether it is a message or an enum.
func isUnresolved(field protoreflect.FieldDescriptor) bool {
	return field.Message() != nil && field.Message().IsPlaceholder()
}

func shortTypeName(field protoreflect.FieldDescriptor) protoreflect.Name {
	return protoreflect.FullName(describeType(field)).Name()
}

// nameInPackage identifies a message type, which may move to another package or file.
func nameInPackage(message protoreflect.MessageDescriptor) string {
	return localName(message.ParentFile(), string(message.FullName()))
}

func hasLabel(field protoreflect.FieldDescriptor) bool {
	return field.Cardinality() != protoreflect.Optional || field.HasOptionalKeyword()
}

// encodingOf returns one kind for all those that can read each other's values.
func encodingOf(kind protoreflect.Kind) protoreflect.Kind {
	switch kind {
	case protoreflect.Int32Kind, protoreflect.Uint32Kind, protoreflect.Uint64Kind, protoreflect.BoolKind, protoreflect.EnumKind:
		return protoreflect.Int64Kind
	case protoreflect.Sint32Kind:
		return protoreflect.Sint64Kind
	case protoreflect.Sfixed32Kind:
		return protoreflect.Fixed32Kind
	case protoreflect.Sfixed64Kind:
		return protoreflect.Fixed64Kind
	case protoreflect.StringKind:
		return protoreflect.BytesKind
	default:
		return kind
	}
}

func describeType(field protoreflect.FieldDescriptor) string {
	switch {
	case field.IsMap():
		return "map<" + describeType(field.MapKey()) + ", " + describeType(field.MapValue()) + ">"
	case field.Kind() == protoreflect.GroupKind:
		return "group " + string(field.Message().FullName())
	case field.Message() != nil:
		return string(field.Message().FullName())
	case field.Enum() != nil:
		return string(field.Enum().FullName())
	default:
		return field.Kind().String()
	}
}
