package protobuf

// Confluent's registry stores files that parse but do not link, such as one that uses a type without its
// import. A new version must still be compared with them. A comparison needs only the messages and their
// fields, so this file links a copy from which everything else is removed.

import (
	"fmt"
	"maps"
	"slices"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

// parseUnlinked returns a schema that refuses every payload with the linker's error, fault.
func parseUnlinked(source schema.Source, fault error) (*Schema, error) {
	c := newCompiler(nil)
	provided := map[string]bool{}
	for _, imported := range source.Imports {
		provided[imported.Name] = wellKnownFile(imported.Name) == nil
	}
	for _, path := range builtInPaths() {
		if provided[path] {
			continue
		}
		if _, err := c.load(path); err != nil {
			return nil, err
		}
	}
	visible := slices.Sorted(maps.Keys(c.files))
	for _, imported := range source.Imports {
		// The types of an import that is unusable stay unresolved, and are compared by their names.
		file, err := c.linkMessages(imported.Name, imported.Text, visible, &Schema{})
		if err == nil && c.registry.RegisterFile(file) == nil {
			visible = append(visible, imported.Name)
		}
	}
	s := &Schema{strictFault: fault, linkFault: fmt.Errorf("the schema does not link: %w", fault)}
	var err error
	s.file, err = c.linkMessages(rootPath, source.Text, visible, s)
	s.descriptors = c.size.descriptors()
	return s, err
}

// linkMessages links the messages of a file against all visible files, and gives texts its printed forms.
func (c *compiler) linkMessages(path, text string, visible []string, texts *Schema) (protoreflect.FileDescriptor, error) {
	if descriptor, ok := decodeDescriptor(text); ok {
		var err error
		text, err = newCompiler(nil).descriptorText(path, descriptor)
		if err != nil {
			return nil, err
		}
	}
	parsed, err := c.parseText(path, text)
	if err != nil {
		return nil, err
	}
	file := parsed.FileDescriptorProto()
	texts.canonical = printFile(file, parsed, false)
	texts.normalized = texts.canonical
	if len(texts.canonical) > schema.MaxSourceBytes {
		return nil, errLongCanonical
	}
	texts.serialized, err = serialize(proto.CloneOf(file))
	if err != nil {
		return nil, err
	}
	reduced := &descriptorpb.FileDescriptorProto{Name: &path, Package: file.Package, Syntax: file.Syntax, Edition: file.Edition, Dependency: visible}
	reduced.MessageType, reduced.EnumType = reduceTypes(file.GetMessageType(), file.GetEnumType(), map[string]bool{})
	return protodesc.FileOptions{AllowUnresolvable: true}.New(forRuntime(reduced), c.registry)
}

// reduceTypes keeps the first type of each name, and gives each enum one value. taken has the names that
// the scope already uses.
func reduceTypes(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto, taken map[string]bool) (
	keptMessages []*descriptorpb.DescriptorProto, keptEnums []*descriptorpb.EnumDescriptorProto,
) {
	for _, message := range messages {
		if !taken[message.GetName()] {
			keptMessages = append(keptMessages, reduceMessage(message))
		}
		taken[message.GetName()] = true
	}
	for _, enum := range enums {
		if !taken[enum.GetName()] {
			value := &descriptorpb.EnumValueDescriptorProto{Name: new("__" + enum.GetName()), Number: new(int32(0))}
			keptEnums = append(keptEnums, &descriptorpb.EnumDescriptorProto{Name: enum.Name, Value: []*descriptorpb.EnumValueDescriptorProto{value}})
		}
		taken[enum.GetName()] = true
	}
	return keptMessages, keptEnums
}

func reduceMessage(message *descriptorpb.DescriptorProto) *descriptorpb.DescriptorProto {
	reduced := &descriptorpb.DescriptorProto{Name: message.Name}
	if message.GetOptions().GetMapEntry() {
		reduced.Options = &descriptorpb.MessageOptions{MapEntry: new(true)}
	}
	taken := map[string]bool{}
	reduced.NestedType, reduced.EnumType = reduceTypes(message.GetNestedType(), message.GetEnumType(), taken)
	unique := func(name string) *string {
		for taken[name] {
			name = fmt.Sprint(name, "_", len(taken))
		}
		taken[name] = true
		return &name
	}
	for _, oneof := range message.GetOneofDecl() {
		reduced.OneofDecl = append(reduced.OneofDecl, &descriptorpb.OneofDescriptorProto{Name: unique(oneof.GetName())})
	}
	for _, field := range message.GetField() {
		reduced.Field = append(reduced.Field, &descriptorpb.FieldDescriptorProto{
			Name: unique(field.GetName()), Number: field.Number, Label: field.Label, Type: field.Type, TypeName: field.TypeName,
			OneofIndex: field.OneofIndex, Proto3Optional: field.Proto3Optional,
		})
	}
	return reduced
}
