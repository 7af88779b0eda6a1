package protobuf

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

// printFile returns the text that a registry stores for a file. source is the file's syntax tree,
// or nil if the file came as a descriptor. To be normalized, a file must be linked and its options
// interpreted. The layout is that of Confluent's registry, since a schema's GUID is a hash of it.
func printFile(file *descriptorpb.FileDescriptorProto, source parser.Result, normalize bool) string {
	return newPrinter(file, source, normalize).file(file)
}

func newPrinter(file *descriptorpb.FileDescriptorProto, source parser.Result, normalize bool) *printer {
	return &printer{source: source, normalize: normalize, proto3: file.GetSyntax() == "proto3", editions: file.GetSyntax() == "editions"}
}

// file may be called once.
func (p *printer) file(file *descriptorpb.FileDescriptorProto) string {
	switch {
	case p.editions:
		p.line("edition = " + quote(strings.TrimPrefix(file.GetEdition().String(), "EDITION_")) + ";")
	case p.proto3:
		p.line(`syntax = "proto3";`)
	case !p.normalize && (p.source == nil || p.source.AST().Syntax != nil):
		p.line(`syntax = "proto2";`)
	}
	if file.GetPackage() != "" {
		p.line("package " + file.GetPackage() + ";")
	}
	types := p.newScope(file.GetMessageType(), file.GetExtension())
	p.section(func() { p.imports(file) })
	p.section(func() { p.optionStatements(file.GetOptions()) })
	p.section(func() { p.types(types, file.GetEnumType()) })
	p.section(func() { p.extensions(file.GetExtension(), types) })
	p.section(func() {
		for _, service := range file.GetService() {
			p.service(service)
		}
	})
	if p.out.Len() == 0 { // a registry cannot store an empty text
		p.line(`syntax = "proto2";`)
	}
	return p.out.String()
}

type printer struct {
	source    parser.Result
	normalize bool
	proto3    bool
	editions  bool
	// edited has the options to print in place of a declaration's own. Only a change of tags sets any.
	edited map[optionsMessage][]option

	out    strings.Builder
	indent int
	// breakDue is set when a section begins, and cleared by its first line or its end. The line break
	// ends the line of an opening brace, or else leaves an empty line.
	breakDue bool
}

// line prints text, which may have several lines, at the current indentation.
func (p *printer) line(text string) {
	p.begin(text)
	p.out.WriteByte('\n')
}

func (p *printer) begin(text string) {
	if p.out.Len() > schema.MaxSourceBytes {
		return // the caller refuses a text of this size
	}
	if p.breakDue {
		p.breakLine()
	}
	margin := strings.Repeat("  ", p.indent)
	p.out.WriteString(margin + strings.ReplaceAll(text, "\n", "\n"+margin))
}

// breakLine ends the current line. An empty line has the indentation of the block that it is in.
func (p *printer) breakLine() {
	if strings.HasSuffix(p.out.String(), "\n") {
		p.out.WriteString(strings.Repeat("  ", max(p.indent-1, 0)))
	}
	p.out.WriteByte('\n')
	p.breakDue = false
}

func (p *printer) section(printLines func()) {
	p.breakDue = true
	printLines()
	p.breakDue = false
}

// block prints "head {", the sections and "}". Without contents, that takes one line.
func (p *printer) block(head string, sections ...func()) {
	p.begin(head + " {")
	opened := p.out.Len()
	p.indent++
	for _, printLines := range sections {
		p.section(printLines)
	}
	p.indent--
	if p.out.Len() == opened {
		p.out.WriteString("}\n")
	} else {
		p.line("}")
	}
}

func (p *printer) imports(file *descriptorpb.FileDescriptorProto) {
	public := map[int]bool{}
	for _, i := range file.GetPublicDependency() {
		public[int(i)] = true
	}
	for _, keyword := range []string{"import ", "import public "} {
		var lines []string
		for i, path := range file.GetDependency() {
			if public[i] == (keyword != "import ") {
				lines = append(lines, keyword+quote(path)+";")
			}
		}
		if p.normalize {
			slices.Sort(lines)
		}
		for _, line := range lines {
			p.line(line)
		}
	}
}

// A scope is the message types declared in a file or message.
type scope struct {
	messages []*descriptorpb.DescriptorProto
	// inline has the types that are printed as part of their fields: groups, and the entries of maps.
	inline map[*descriptorpb.FieldDescriptorProto]*descriptorpb.DescriptorProto
	hidden map[*descriptorpb.DescriptorProto]bool // the values of inline
}

func (p *printer) newScope(messages []*descriptorpb.DescriptorProto, fields []*descriptorpb.FieldDescriptorProto) scope {
	s := scope{messages, map[*descriptorpb.FieldDescriptorProto]*descriptorpb.DescriptorProto{}, map[*descriptorpb.DescriptorProto]bool{}}
	byName := map[string]*descriptorpb.DescriptorProto{}
	for _, message := range messages {
		byName[message.GetName()] = message
	}
	for _, field := range fields {
		typeName := field.GetTypeName()
		message := byName[typeName[strings.LastIndexByte(typeName, '.')+1:]]
		if message != nil && !s.hidden[message] && (isGroup(field) || p.foldsIntoMap(field, message)) {
			s.inline[field] = message
			s.hidden[message] = true
		}
	}
	return s
}

func isGroup(field *descriptorpb.FieldDescriptorProto) bool {
	return field.GetType() == descriptorpb.FieldDescriptorProto_TYPE_GROUP
}

// foldsIntoMap reports whether the field is printed as map<,>. It is if the text had it so. An entry
// type that is written out, as in a descriptor, is folded only once its options are interpreted.
func (p *printer) foldsIntoMap(field *descriptorpb.FieldDescriptorProto, entry *descriptorpb.DescriptorProto) bool {
	if p.source == nil || len(entry.GetField()) != 2 || field.GetLabel() != descriptorpb.FieldDescriptorProto_LABEL_REPEATED ||
		!strings.EqualFold(entry.GetName(), strings.ReplaceAll(field.GetName(), "_", "")+"Entry") {
		return false
	}
	return entry.GetOptions().GetMapEntry()
}

func (p *printer) types(s scope, enums []*descriptorpb.EnumDescriptorProto) {
	for _, message := range s.messages {
		if !s.hidden[message] {
			p.message("message "+message.GetName(), message)
		}
	}
	for _, enum := range enums {
		p.enum(enum)
	}
}

func (p *printer) message(head string, message *descriptorpb.DescriptorProto) {
	nested := p.newScope(message.GetNestedType(), slices.Concat(message.GetField(), message.GetExtension()))
	members, others := split(p.sortedFields(message.GetField()), inOneof)
	groups, plain := split(others, isGroup)
	p.block(head,
		func() { p.reservedInMessage(message) },
		func() { p.optionStatements(message.GetOptions()) },
		func() { p.fields(plain, nested) },
		func() { p.oneofs(message, members, nested) },
		func() { p.fields(groups, nested) },
		func() { p.extensionRanges(message) },
		func() { p.extensions(message.GetExtension(), nested) },
		func() { p.types(nested, message.GetEnumType()) },
	)
}

// oneofs prints each oneof at the place of its first member.
func (p *printer) oneofs(message *descriptorpb.DescriptorProto, members []*descriptorpb.FieldDescriptorProto, s scope) {
	for _, fields := range groupBy(members, (*descriptorpb.FieldDescriptorProto).GetOneofIndex) {
		index := int(fields[0].GetOneofIndex())
		if index < 0 || index >= len(message.GetOneofDecl()) {
			continue // only a damaged descriptor has such a member
		}
		oneof := message.GetOneofDecl()[index]
		groups, plain := split(fields, isGroup)
		p.block("oneof "+oneof.GetName(),
			func() { p.optionStatements(oneof.GetOptions()) },
			func() { p.fields(plain, s) },
			func() { p.fields(groups, s) },
		)
	}
}

// groupBy returns the items of each key, in the order in which the keys first occur.
func groupBy[T any, K comparable](items []T, keyOf func(T) K) (groups [][]T) {
	indexes := map[K]int{}
	for _, item := range items {
		key := keyOf(item)
		if _, seen := indexes[key]; !seen {
			indexes[key] = len(groups)
			groups = append(groups, nil)
		}
		groups[indexes[key]] = append(groups[indexes[key]], item)
	}
	return groups
}

// inOneof is false for the oneof that stands for proto3's "optional".
func inOneof(field *descriptorpb.FieldDescriptorProto) bool {
	return field.OneofIndex != nil && !field.GetProto3Optional()
}

func (p *printer) sortedFields(fields []*descriptorpb.FieldDescriptorProto) []*descriptorpb.FieldDescriptorProto {
	if !p.normalize {
		return fields
	}
	return slices.SortedStableFunc(slices.Values(fields), func(a, b *descriptorpb.FieldDescriptorProto) int {
		return cmp.Compare(a.GetNumber(), b.GetNumber())
	})
}

func (p *printer) fields(fields []*descriptorpb.FieldDescriptorProto, s scope) {
	for _, field := range fields {
		number := fmt.Sprintf(" = %d%s", field.GetNumber(), bracketed(p.fieldOptions(field)))
		switch inline := s.inline[field]; {
		case inline == nil:
			p.line(p.label(field) + typeName(field) + " " + field.GetName() + number + ";")
		case isGroup(field):
			p.message(p.label(field)+"group "+inline.GetName()+number, inline)
		default:
			p.line(fmt.Sprintf("map<%s, %s> %s%s;", typeName(inline.GetField()[0]), typeName(inline.GetField()[1]), field.GetName(), number))
		}
	}
}

func (p *printer) label(field *descriptorpb.FieldDescriptorProto) string {
	switch {
	case field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REPEATED:
		return "repeated "
	case field.GetLabel() == descriptorpb.FieldDescriptorProto_LABEL_REQUIRED:
		return "required "
	case inOneof(field) || p.editions || p.proto3 && !field.GetProto3Optional():
		return ""
	default:
		return "optional "
	}
}

func typeName(field *descriptorpb.FieldDescriptorProto) string {
	if field.GetTypeName() != "" {
		return field.GetTypeName()
	}
	return strings.ToLower(strings.TrimPrefix(field.GetType().String(), "TYPE_"))
}

// extensions prints one block for each run of fields that extend the same message.
// Normalization leaves one run for each.
func (p *printer) extensions(fields []*descriptorpb.FieldDescriptorProto, s scope) {
	if p.normalize {
		fields = slices.Concat(groupBy(fields, (*descriptorpb.FieldDescriptorProto).GetExtendee)...)
	}
	for len(fields) > 0 {
		run := 1
		for run < len(fields) && fields[run].GetExtendee() == fields[0].GetExtendee() {
			run++
		}
		p.block("extend "+fields[0].GetExtendee(), func() { p.fields(p.sortedFields(fields[:run]), s) })
		fields = fields[run:]
	}
}

func (p *printer) enum(enum *descriptorpb.EnumDescriptorProto) {
	values := enum.GetValue()
	if p.normalize {
		values = slices.SortedFunc(slices.Values(values), func(a, b *descriptorpb.EnumValueDescriptorProto) int {
			return cmp.Or(cmp.Compare(a.GetNumber(), b.GetNumber()), cmp.Compare(a.GetName(), b.GetName()))
		})
	}
	if p.normalize && p.proto3 { // Confluent's registry puts negative values first, which protoc refuses
		values = zeroFirst(values)
	}
	p.block("enum "+enum.GetName(), func() {
		p.reservedInEnum(enum)
		p.optionStatements(enum.GetOptions())
		for _, value := range values {
			p.line(fmt.Sprintf("%s = %d%s;", value.GetName(), value.GetNumber(), bracketed(p.options(value.GetOptions()))))
		}
	})
}

func (p *printer) service(service *descriptorpb.ServiceDescriptorProto) {
	argument := func(typeName string, streaming bool) string {
		if streaming {
			return "(stream " + typeName + ")"
		}
		return "(" + typeName + ")"
	}
	p.block("service "+service.GetName(), func() { p.optionStatements(service.GetOptions()) }, func() {
		for _, method := range service.GetMethod() {
			head := "rpc " + method.GetName() + " " + argument(method.GetInputType(), method.GetClientStreaming()) +
				" returns " + argument(method.GetOutputType(), method.GetServerStreaming())
			if len(p.options(method.GetOptions())) > 0 {
				p.line(head + " {")
				p.indent++
				p.optionStatements(method.GetOptions())
				p.indent--
				head = "}"
			}
			p.line(head + ";")
		}
	})
}
