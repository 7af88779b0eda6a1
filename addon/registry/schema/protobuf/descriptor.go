package protobuf

// Functions that inspect and adjust a file's descriptor.

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"
)

// isOrderly reports whether an unlinked file names the types of its fields in full, and has the fields
// outside oneofs in the order of their numbers. Maps and groups name their own types.
func isOrderly(file *descriptorpb.FileDescriptorProto) bool {
	orderly := true
	eachMessage(file.GetMessageType(), func(message *descriptorpb.DescriptorProto) {
		var numbers []int32
		for _, field := range message.GetField() {
			name := field.GetTypeName()
			orderly = orderly && (name == "" || name[0] == '.' || isGroup(field) || strings.HasSuffix(name, "Entry"))
			if !inOneof(field) && !isGroup(field) {
				numbers = append(numbers, field.GetNumber())
			}
		}
		orderly = orderly && slices.IsSorted(numbers)
	})
	return orderly
}

// withImports returns a file with other imports. It shares its declarations with the original.
func withImports(file *descriptorpb.FileDescriptorProto, paths []string) *descriptorpb.FileDescriptorProto {
	shallow := &descriptorpb.FileDescriptorProto{}
	file.ProtoReflect().Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		shallow.ProtoReflect().Set(field, value)
		return true
	})
	shallow.Dependency = paths
	return shallow
}

func dropUninterpretedOptions(descriptor protoreflect.Message) {
	descriptor.Range(func(field protoreflect.FieldDescriptor, value protoreflect.Value) bool {
		switch {
		case field.Name() == "uninterpreted_option":
			descriptor.Clear(field)
		case field.Message() == nil || field.IsExtension():
		case field.IsList():
			for i := range value.List().Len() {
				dropUninterpretedOptions(value.List().Get(i).Message())
			}
		default:
			dropUninterpretedOptions(value.Message())
		}
		return true
	})
}

// forRuntime returns a copy without the faults that Confluent's registry lets pass, and so may have
// stored. The first field with a number hides the others, and an enum's zero precedes its negative values,
// as proto3 and maps require.
func forRuntime(file *descriptorpb.FileDescriptorProto) *descriptorpb.FileDescriptorProto {
	file = proto.CloneOf(file)
	enums := slices.Clone(file.GetEnumType())
	eachMessage(file.GetMessageType(), func(message *descriptorpb.DescriptorProto) {
		enums = append(enums, message.GetEnumType()...)
		taken := map[int32]bool{}
		message.Field = slices.DeleteFunc(message.Field, func(field *descriptorpb.FieldDescriptorProto) bool {
			repeated := taken[field.GetNumber()]
			taken[field.GetNumber()] = true
			return repeated
		})
	})
	for _, enum := range enums {
		if file.GetSyntax() == "proto3" || len(enum.Value) > 0 && enum.Value[0].GetNumber() < 0 {
			enum.Value = zeroFirst(enum.Value)
		}
	}
	return file
}

func zeroFirst(values []*descriptorpb.EnumValueDescriptorProto) []*descriptorpb.EnumValueDescriptorProto {
	return slices.Concat(split(values, func(value *descriptorpb.EnumValueDescriptorProto) bool { return value.GetNumber() == 0 }))
}

// split returns the items that pass a test, and the others.
func split[T any](items []T, test func(T) bool) (passed, others []T) {
	for _, item := range items {
		if test(item) {
			passed = append(passed, item)
		} else {
			others = append(others, item)
		}
	}
	return passed, others
}

func eachMessage(messages []*descriptorpb.DescriptorProto, visit func(*descriptorpb.DescriptorProto)) {
	for _, message := range messages {
		visit(message)
		eachMessage(message.GetNestedType(), visit)
	}
}
