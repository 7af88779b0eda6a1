package protobuf

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/bufbuild/protocompile/ast"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

// An option is an option of a declaration, or a field inside the value of one.
type option struct {
	name  string
	value optionValue
}

// An optionValue is a scalar's text, or else a message or list.
type optionValue struct {
	text    string
	literal string // the contents of a string in the syntax tree
	isList  bool
	items   []option // a list's items have no names
}

// optionsMessage is any of the descriptor's Options types.
type optionsMessage interface {
	proto.Message
	GetUninterpretedOption() []*descriptorpb.UninterpretedOption
}

// options returns the options of a declaration. Interpreted ones are fields of the message. The others
// are taken from the syntax tree.
func (p *printer) options(message optionsMessage) []option {
	if edited, found := p.edited[message]; found {
		return edited
	}
	var all []option
	if p.source == nil || p.normalize {
		all = p.fieldsAsOptions(message.ProtoReflect(), "(%s)")
	}
	if p.source == nil {
		return all
	}
	for _, uninterpreted := range message.GetUninterpretedOption() {
		var parts []string
		for _, part := range uninterpreted.GetName() {
			if part.GetIsExtension() {
				parts = append(parts, "("+strings.TrimPrefix(part.GetNamePart(), ".")+")")
			} else {
				parts = append(parts, part.GetNamePart())
			}
		}
		all = append(all, option{strings.Join(parts, "."), p.writtenValue(p.source.OptionNode(uninterpreted).GetValue())})
	}
	return p.sorted(all)
}

// sorted orders options by name, if the text is normalized. The values of one name keep their order.
func (p *printer) sorted(all []option) []option {
	if p.normalize {
		key := func(o option) string {
			name, _, _ := strings.Cut(strings.TrimPrefix(o.name, "("), ")")
			return name
		}
		slices.SortStableFunc(all, func(a, b option) int { return strings.Compare(key(a), key(b)) })
	}
	return all
}

// list returns a list of values. Normalized text has no brackets around a single one.
func (p *printer) list(items []option) optionValue {
	if p.normalize && len(items) == 1 {
		return items[0].value
	}
	return optionValue{isList: true, items: items}
}

func (p *printer) writtenValue(node ast.ValueNode) optionValue {
	switch value := node.Value().(type) {
	case string:
		return optionValue{text: quote(value), literal: value}
	case float64:
		return optionValue{text: p.formatFloat(value, 64)}
	case []ast.ValueNode:
		var items []option
		for _, item := range value {
			items = append(items, option{value: p.writtenValue(item)})
		}
		return p.list(items)
	case []*ast.MessageFieldNode:
		var fields []option
		for _, field := range value {
			fields = append(fields, option{field.Name.Value(), p.writtenValue(field.Val)})
		}
		return optionValue{items: p.sorted(fields)}
	default:
		return optionValue{text: fmt.Sprint(value)}
	}
}

// fieldsAsOptions returns the fields that are set, by number. extensionFormat brackets the name of
// an extension.
func (p *printer) fieldsAsOptions(message protoreflect.Message, extensionFormat string) []option {
	var fields []protoreflect.FieldDescriptor
	message.Range(func(field protoreflect.FieldDescriptor, _ protoreflect.Value) bool {
		if field.Name() != "uninterpreted_option" {
			fields = append(fields, field)
		}
		return true
	})
	slices.SortFunc(fields, func(a, b protoreflect.FieldDescriptor) int { return cmp.Compare(a.Number(), b.Number()) })
	var all []option
	for _, field := range fields {
		name := field.TextName()
		if field.IsExtension() {
			name = fmt.Sprintf(extensionFormat, field.FullName())
		}
		values := p.storedValues(field, message.Get(field))
		// A list is valid only inside a message. At the top, the option is repeated instead.
		if extensionFormat == "[%s]" && field.Cardinality() == protoreflect.Repeated {
			all = append(all, option{name, p.list(values)})
			continue
		}
		for _, item := range values {
			all = append(all, option{name, item.value})
		}
	}
	return all
}

func (p *printer) storedValues(field protoreflect.FieldDescriptor, value protoreflect.Value) []option {
	var items []option
	switch {
	case field.IsMap():
		value.Map().Range(func(key protoreflect.MapKey, value protoreflect.Value) bool {
			entry := []option{{"key", p.storedValue(field.MapKey(), key.Value())}, {"value", p.storedValue(field.MapValue(), value)}}
			items = append(items, option{value: optionValue{items: entry}})
			return true
		})
		slices.SortFunc(items, func(a, b option) int {
			return strings.Compare(a.value.items[0].value.text, b.value.items[0].value.text)
		})
	case field.IsList():
		for i := range value.List().Len() {
			items = append(items, option{value: p.storedValue(field, value.List().Get(i))})
		}
	default:
		items = append(items, option{value: p.storedValue(field, value)})
	}
	return items
}

func (p *printer) storedValue(field protoreflect.FieldDescriptor, value protoreflect.Value) optionValue {
	switch v := value.Interface().(type) {
	case protoreflect.Message:
		return optionValue{items: p.sorted(p.fieldsAsOptions(v, "[%s]"))}
	case string:
		return optionValue{text: quote(v)}
	case []byte:
		return optionValue{text: quote(string(v))}
	case float32:
		return optionValue{text: p.formatFloat(float64(v), 32)}
	case float64:
		return optionValue{text: p.formatFloat(v, 64)}
	case protoreflect.EnumNumber:
		if known := field.Enum().Values().ByNumber(v); known != nil {
			return optionValue{text: string(known.Name())}
		}
	}
	return optionValue{text: value.String()}
}

// fieldOptions adds the two options that a descriptor keeps in the field itself. They come last.
func (p *printer) fieldOptions(field *descriptorpb.FieldDescriptorProto) []option {
	all := p.options(field.GetOptions())
	if p.source != nil && !p.normalize {
		rank := func(o option) int { return slices.Index([]string{"default", "json_name"}, o.name) }
		slices.SortStableFunc(all, func(a, b option) int { return cmp.Compare(rank(a), rank(b)) })
		return all
	}
	if field.DefaultValue != nil {
		text := field.GetDefaultValue()
		switch field.GetType() {
		case descriptorpb.FieldDescriptorProto_TYPE_STRING:
			text = quote(text)
		case descriptorpb.FieldDescriptorProto_TYPE_BYTES:
			text = `"` + text + `"` // already escaped
		case descriptorpb.FieldDescriptorProto_TYPE_FLOAT, descriptorpb.FieldDescriptorProto_TYPE_DOUBLE:
			if number, err := strconv.ParseFloat(text, 64); err == nil && p.normalize {
				text = p.formatFloat(number, 64)
			}
		default:
		}
		all = append(all, option{"default", optionValue{text: text}})
	}
	if field.JsonName != nil && field.Extendee == nil && field.GetJsonName() != defaultJSONName(field.GetName()) {
		all = append(all, option{"json_name", optionValue{text: quote(field.GetJsonName())}})
	}
	return p.sorted(all)
}

func defaultJSONName(name string) string {
	words := strings.Split(name, "_")
	for i, word := range words {
		if i > 0 && word != "" {
			words[i] = strings.ToUpper(word[:1]) + word[1:]
		}
	}
	return strings.Join(words, "")
}

func (p *printer) optionStatements(message optionsMessage) {
	for _, o := range p.options(message) {
		var text strings.Builder
		o.write(&text, " = ", 0)
		p.line("option " + text.String() + ";")
	}
}

// bracketed returns the options of a field or enum value, with a space before them.
func bracketed(all []option) string {
	var text strings.Builder
	switch len(all) {
	case 0:
		return ""
	case 1:
		all[0].write(&text, " = ", 0)
	default:
		writeItems(&text, all, " = ", 0)
	}
	return " [" + text.String() + "]"
}

func (o option) write(out *strings.Builder, separator string, depth int) {
	if o.name != "" {
		out.WriteString(o.name + separator)
	}
	if o.value.text != "" {
		out.WriteString(o.value.text)
		return
	}
	brackets := "{}"
	if o.value.isList {
		brackets = "[]"
	}
	out.WriteString(brackets[:1])
	writeItems(out, o.value.items, ": ", depth)
	out.WriteString(brackets[1:])
}

// writeItems writes each item on its own line, and begins the line of the closing bracket.
func writeItems(out *strings.Builder, items []option, separator string, depth int) {
	if out.Len() > schema.MaxSourceBytes {
		return
	}
	for i, item := range items {
		if i > 0 {
			out.WriteByte(',')
		}
		out.WriteString("\n" + strings.Repeat("  ", depth+1))
		item.write(out, separator, depth+1)
	}
	out.WriteString("\n" + strings.Repeat("  ", depth))
}

func (p *printer) formatFloat(number float64, bits int) string {
	text := strconv.FormatFloat(number, 'g', -1, bits)
	switch {
	case math.IsNaN(number) || math.IsInf(number, 0):
		return strings.ToLower(strings.TrimPrefix(text, "+"))
	case p.normalize && text != "-0" && math.Abs(number) < 1<<63: // a longer integer is not a valid literal everywhere
		return strconv.FormatFloat(number, 'f', -1, bits)
	case strings.ContainsAny(text, ".e"):
		return text
	default:
		return text + ".0"
	}
}

// quote returns a string literal. Text stays as it is; other bytes become octal escapes.
func quote(text string) string {
	isText := utf8.ValidString(text)
	out := []byte{'"'}
	for _, c := range []byte(text) {
		if short := strings.IndexByte("\"'\\\a\b\f\n\r\t\v", c); short >= 0 {
			out = append(out, '\\', `"'\abfnrtv`[short])
		} else if c < ' ' || c == 0x7f || c > 0x7f && !isText {
			out = fmt.Appendf(out, `\%03o`, c)
		} else {
			out = append(out, c)
		}
	}
	return string(append(out, '"'))
}
