package protobuf

import (
	"encoding/base64"
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

// ImportsOf returns the paths that a .proto file imports, except those of built-in files.
func ImportsOf(text string) (_ []string, err error) {
	defer recoverLibrary(&err)
	parsed, err := newCompiler(nil).parseText(rootPath, text)
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(parsed.FileDescriptorProto().GetDependency(), isBuiltIn), nil
}

func isBuiltIn(path string) bool { return wellKnownFile(path) != nil || builtInText(path) != "" }

// FilesOfSet returns the files of a FileDescriptorSet in its order, except those of the library.
// Their texts are in the form that Parse accepts for a descriptor.
func FilesOfSet(data []byte) ([]schema.Import, error) {
	var set descriptorpb.FileDescriptorSet
	if err := (proto.UnmarshalOptions{RecursionLimit: schema.MaxNesting}).Unmarshal(data, &set); err != nil {
		return nil, fmt.Errorf("not a descriptor set: %w", libraryError(err))
	}
	var files []schema.Import
	for _, file := range set.GetFile() {
		if wellKnownFile(file.GetName()) != nil {
			continue
		}
		file.SourceCodeInfo = nil
		serialized, err := proto.MarshalOptions{Deterministic: true}.Marshal(file)
		if err != nil {
			return nil, libraryError(err)
		}
		files = append(files, schema.Import{Name: file.GetName(), Text: base64.StdEncoding.EncodeToString(serialized)})
	}
	if len(files) == 0 {
		return nil, errors.New("the descriptor set has no files")
	}
	return files, nil
}

// Message returns the full name and the indexes of one of the file's messages. The name may omit the
// package, and is empty for the first message.
func (s *Schema) Message(name string) (fullName string, indexes []int, err error) {
	message, indexes, err := s.findType(name)
	if err != nil {
		return "", nil, err
	}
	return string(message.FullName()), indexes, nil
}

// Messages returns the full names of the file's top-level messages.
func (s *Schema) Messages() (names []string) {
	for i := range s.file.Messages().Len() {
		names = append(names, string(s.file.Messages().Get(i).FullName()))
	}
	return names
}

// Defines reports whether a file of FilesOfSet has the top-level message that a name begins with.
func Defines(file schema.Import, name string) bool {
	data, _ := decodeDescriptor(file.Text)
	var described descriptorpb.FileDescriptorProto
	if proto.Unmarshal(data, &described) != nil {
		return false
	}
	top, _, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(name, "."), described.GetPackage()+"."), ".")
	return slices.ContainsFunc(described.GetMessageType(), func(m *descriptorpb.DescriptorProto) bool { return m.GetName() == top })
}
