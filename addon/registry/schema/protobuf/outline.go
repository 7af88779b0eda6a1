package protobuf

import (
	"math"
	"strconv"
	"strings"
	"time"

	"google.golang.org/protobuf/reflect/protoreflect"

	"sluice/addon/registry/schema"
)

// Outline implements schema.Outliner.
func (s *Schema) Outline(messageName string) (schema.Outline, error) {
	message, _, err := s.findType(messageName)
	if err != nil {
		return schema.Outline{}, err
	}
	return messageOutline(message), nil
}

func messageOutline(message protoreflect.MessageDescriptor) schema.Outline {
	if o, special := wellKnownOutline(message); special {
		return o
	}
	o := schema.Outline{Kind: schema.KindObject}
	for i := range message.Fields().Len() {
		field := message.Fields().Get(i)
		f := schema.Field{Name: field.TextName(), Optional: field.Cardinality() != protoreflect.Required}
		f.Outline = func() schema.Outline { return fieldOutline(field) }
		if oneof := field.ContainingOneof(); oneof != nil {
			f.Group = string(oneof.Name())
		}
		o.Fields = append(o.Fields, f)
	}
	return o
}

// wellKnownOutline describes the messages whose JSON is not an object of their fields.
func wellKnownOutline(message protoreflect.MessageDescriptor) (_ schema.Outline, special bool) {
	switch name, _ := strings.CutPrefix(string(message.FullName()), "google.protobuf."); {
	case message.FullName().Parent() != "google.protobuf":
	case name == "Timestamp":
		return schema.Outline{Kind: schema.KindString, Layout: time.RFC3339Nano}, true
	case name == "Duration":
		return schema.Outline{Kind: schema.KindString, Pattern: "[1-9][0-9]{0,2}s"}, true
	case name == "FieldMask", name == "Value":
		return schema.Outline{Kind: schema.KindString, Pattern: "[a-z]{5}"}, true
	case name == "Any", name == "Struct":
		return schema.Outline{Kind: schema.KindObject}, true
	case name == "ListValue":
		return schema.Outline{Kind: schema.KindArray, Element: func(int) schema.Outline { return schema.Outline{Kind: schema.KindString} }}, true
	case strings.HasSuffix(name, "Value") && message.Fields().Len() == 1: // a wrapper
		return elementOutline(message.Fields().Get(0)), true
	}
	return schema.Outline{}, false
}

func fieldOutline(field protoreflect.FieldDescriptor) schema.Outline {
	switch {
	case field.IsMap():
		return schema.Outline{Kind: schema.KindMap, Key: new(elementOutline(field.MapKey())), Element: func(int) schema.Outline { return elementOutline(field.MapValue()) }}
	case field.IsList():
		return schema.Outline{Kind: schema.KindArray, Element: func(int) schema.Outline { return elementOutline(field) }}
	}
	return elementOutline(field)
}

func elementOutline(field protoreflect.FieldDescriptor) schema.Outline {
	switch field.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return messageOutline(field.Message())
	case protoreflect.BoolKind:
		return schema.Outline{Kind: schema.KindBoolean}
	case protoreflect.StringKind:
		return schema.Outline{Kind: schema.KindString}
	case protoreflect.BytesKind:
		return schema.Outline{Kind: schema.KindString, Format: "base64"}
	case protoreflect.FloatKind, protoreflect.DoubleKind:
		return schema.Outline{Kind: schema.KindNumber}
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind, protoreflect.Uint32Kind, protoreflect.Fixed32Kind:
		return schema.Outline{Kind: schema.KindInteger, Max: new(float64(math.MaxInt32))}
	case protoreflect.EnumKind:
		o, values := schema.Outline{Kind: schema.KindString}, field.Enum().Values()
		for i := range values.Len() {
			if name := string(values.Get(i).Name()); values.Len() == 1 || i > 0 || !strings.HasSuffix(name, "UNSPECIFIED") {
				o.Literals = append(o.Literals, strconv.Quote(name))
			}
		}
		return o
	}
	return schema.Outline{Kind: schema.KindInteger}
}
