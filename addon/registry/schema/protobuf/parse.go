package protobuf

import (
	"encoding/base64"
	"fmt"
	"strings"

	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"
	"google.golang.org/protobuf/types/dynamicpb"

	"sluice/addon/registry/schema"
)

// parseText parses a .proto file without resolving its names.
func (c *compiler) parseText(path, text string) (parser.Result, error) {
	if err := checkNesting(text); err != nil {
		return nil, err
	}
	tree, err := parser.Parse(path, strings.NewReader(text), reporter.NewHandler(nil))
	if err != nil {
		return nil, positioned(err)
	}
	if err := c.size.add(tree, tree); err != nil {
		return nil, err
	}
	parsed, err := parser.ResultFromAST(tree, false, reporter.NewHandler(nil))
	if err != nil {
		return nil, positioned(err)
	}
	file := parsed.FileDescriptorProto()
	if err := checkFullNames(file); err != nil {
		return nil, err
	}
	// The text does not show the entry type of a map<,>, and serializers that work from the text do
	// not count it in message indexes. At the end of the list it displaces no other type.
	eachMessage(file.GetMessageType(), func(message *descriptorpb.DescriptorProto) {
		entries, others := split(message.NestedType, func(nested *descriptorpb.DescriptorProto) bool { return nested.GetOptions().GetMapEntry() })
		message.NestedType = append(others, entries...)
	})
	return parsed, nil
}

// decodeDescriptor returns the bytes of a text that is base64. No .proto file is, since each
// statement has a semicolon or a brace.
func decodeDescriptor(text string) ([]byte, bool) {
	data, err := base64.StdEncoding.DecodeString(strings.TrimSpace(text))
	return data, err == nil && len(data) > 0
}

// descriptorText returns a serialized FileDescriptorProto as a .proto file.
func (c *compiler) descriptorText(path string, data []byte) (string, error) {
	file := &descriptorpb.FileDescriptorProto{}
	decoder := proto.UnmarshalOptions{RecursionLimit: schema.MaxNesting}
	if err := decoder.Unmarshal(data, file); err != nil {
		return "", fmt.Errorf("the text is neither a .proto file nor a FileDescriptorProto in base64: %w", libraryError(err))
	}
	if err := checkFullNames(file); err != nil {
		return "", err
	}
	// Custom options are unknown fields until they are decoded with the extensions of the imports,
	// and of the file itself.
	if _, err := c.loadAll(c.withPool(path, file.GetDependency())); err != nil {
		return "", err
	}
	decoder.Resolver = dynamicpb.NewTypes(c.registry)
	if len(file.GetExtension()) > 0 {
		file.Name = new(rootPath)
		if own, err := protodesc.NewFile(file, c.registry); err == nil {
			decoder.Resolver = typesOf(own)
		}
	}
	if err := decoder.Unmarshal(data, file); err != nil {
		return "", fmt.Errorf("the options of the FileDescriptorProto are damaged: %w", libraryError(err))
	}
	text := printFile(file, nil, false)
	if len(text) > schema.MaxSourceBytes {
		return "", schema.Exceeded("the descriptor's text is larger than %d bytes", schema.MaxSourceBytes)
	}
	return text, nil
}

// typesOf returns the types of a file and of all that it imports.
func typesOf(file protoreflect.FileDescriptor) *dynamicpb.Types {
	files := &protoregistry.Files{}
	var add func(protoreflect.FileDescriptor)
	add = func(file protoreflect.FileDescriptor) {
		if files.RegisterFile(file) != nil {
			return // already added
		}
		for i := range file.Imports().Len() {
			add(file.Imports().Get(i).FileDescriptor)
		}
	}
	add(file)
	return dynamicpb.NewTypes(files)
}
