package protobuf

import (
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"sluice/addon/registry/schema/jsontree"
)

// WithNumbers returns a document of Decode with its 64-bit integers as numbers. Protobuf's JSON
// mapping quotes them, and a filter would compare them as text.
func (s *Schema) WithNumbers(document []byte, messageName string) []byte {
	message, _, err := s.findType(messageName)
	if err != nil {
		return document
	}
	root, err := jsontree.ParseDocument(document)
	if err != nil {
		return document
	}
	s.unquoteMessage(message, root)
	return jsontree.Style{}.Append(nil, root)
}

func (s *Schema) unquoteMessage(message protoreflect.MessageDescriptor, v *jsontree.Value) {
	switch message.FullName() {
	case "google.protobuf.Int64Value", "google.protobuf.UInt64Value":
		unquote(v)
		return
	case "google.protobuf.Struct", "google.protobuf.Value", "google.protobuf.ListValue":
		return // their members are the user's, not fields
	case anyName:
		s.unquoteAny(v)
		return
	}
	for i := range v.Items {
		member := &v.Items[i]
		switch field := s.fieldNamed(message, member.Key); {
		case field == nil:
		case field.IsMap():
			s.unquoteEach(field.MapValue(), member.Items)
		case field.IsList():
			s.unquoteEach(field, member.Items)
		default:
			s.unquoteEach(field, v.Items[i:i+1])
		}
	}
}

func (s *Schema) unquoteAny(v *jsontree.Value) {
	url := v.Get("@type")
	if url == nil {
		return
	}
	inner, err := s.types.FindMessageByURL(url.Text)
	if err != nil {
		return
	}
	if wrapped := v.Get("value"); wrapped != nil && inner.Descriptor().FullName().Parent() == "google.protobuf" {
		v = wrapped
	}
	s.unquoteMessage(inner.Descriptor(), v)
}

// fieldNamed returns the field or the extension that a member stands for, or nil.
func (s *Schema) fieldNamed(message protoreflect.MessageDescriptor, key string) protoreflect.FieldDescriptor {
	if !strings.HasPrefix(key, "[") {
		return message.Fields().ByTextName(key)
	}
	extension, err := s.types.FindExtensionByName(protoreflect.FullName(strings.Trim(key, "[]")))
	if err != nil {
		return nil
	}
	return extension.TypeDescriptor()
}

func (s *Schema) unquoteEach(field protoreflect.FieldDescriptor, values []jsontree.Value) {
	for i := range values {
		switch field.Kind() {
		case protoreflect.Int64Kind, protoreflect.Sint64Kind, protoreflect.Sfixed64Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
			unquote(&values[i])
		case protoreflect.MessageKind, protoreflect.GroupKind:
			s.unquoteMessage(field.Message(), &values[i])
		}
	}
}

func unquote(v *jsontree.Value) {
	if v.Kind == jsontree.String {
		v.Kind = jsontree.Number
	}
}
