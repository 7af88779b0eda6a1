package schemas

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/protobuf"
	"sluice/internal/textfile"
)

// descriptorSetExtensions are the usual names for the output of protoc -o and buf build.
var descriptorSetExtensions = []string{".desc", ".pb", ".binpb", ".protoset", ".dsc", ".fds"}

// ReadLocal reads a .proto file, a descriptor set, an .avsc file or a JSON Schema. It finds the
// files that the schema imports as ReadImports does.
func ReadLocal(path, message string, importDirs []string) (*Local, error) {
	l, err := readLocal(path, message, importDirs)
	if err != nil && !errors.As(err, new(*fs.PathError)) {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return l, err
}

func readLocal(path, message string, importDirs []string) (*Local, error) {
	if isDescriptorSet(path) {
		f, err := os.Open(path)
		if err != nil {
			return nil, err
		}
		defer f.Close()
		data, err := io.ReadAll(io.LimitReader(f, schema.MaxSourceBytes+1))
		if err != nil {
			return nil, err
		}
		return localOfSet(data, message)
	}
	text, err := textfile.ReadFile(path, schema.MaxSourceBytes)
	if err != nil {
		return nil, err
	}
	return localOfText(path, text, message, disk{path, importDirs})
}

// A File is a schema file that a user has uploaded.
type File struct {
	Name string `json:"name"`
	Data []byte `json:"base64"`
}

// LocalOfFiles is ReadLocal for a file in memory. A browser gives no directories, so it finds an import
// by the last element of its path.
func LocalOfFiles(file File, message string, imports []File) (*Local, error) {
	if isDescriptorSet(file.Name) {
		return localOfSet(file.Data, message)
	}
	text, err := textfile.ReadAll(bytes.NewReader(file.Data), schema.MaxSourceBytes)
	if err != nil {
		return nil, err
	}
	return localOfText(file.Name, text, message, uploads(imports))
}

func localOfText(path string, text []byte, message string, others folder) (*Local, error) {
	source, err := sourceOf(path, text)
	if err != nil {
		return nil, err
	}
	root, err := findImports(source.Type, path, source.Text, others, nil)
	if err != nil {
		return nil, err
	}
	source.Imports = root.all()
	return NewLocal(source, message)
}

func isDescriptorSet(path string) bool {
	return slices.Contains(descriptorSetExtensions, strings.ToLower(filepath.Ext(path)))
}

func sourceOf(path string, text []byte) (schema.Source, error) {
	source := schema.Source{Type: TypeOfFile(path, text), Text: withLineFeeds(text)}
	if source.Type == "" {
		return source, fmt.Errorf("want a file named .proto, .avsc or .json, or a descriptor set (%s)", strings.Join(descriptorSetExtensions, ", "))
	}
	return source, nil
}

// withLineFeeds replaces a lone CR, which does not end a comment and would hide the rest of the file.
func withLineFeeds(text []byte) string { return strings.ReplaceAll(string(text), "\r", "\n") }

// localOfSet takes the message from whichever file defines it. Without a name, that is the last file,
// since compilers put imports first.
func localOfSet(data []byte, message string) (*Local, error) {
	if len(data) > schema.MaxSourceBytes {
		return nil, schema.Exceeded("the descriptor set is larger than %d bytes", schema.MaxSourceBytes)
	}
	files, err := protobuf.FilesOfSet(data)
	if err != nil {
		return nil, err
	}
	root := len(files) - 1
	if message != "" {
		root = slices.IndexFunc(files, func(file schema.Import) bool { return protobuf.Defines(file, message) })
	}
	if root < 0 {
		return nil, fmt.Errorf("the descriptor set has no message %q", schema.Abbreviate(message))
	}
	imports := slices.Delete(slices.Clone(files), root, root+1)
	return NewLocal(schema.Source{Type: schema.Protobuf, Text: files[root].Text, Imports: imports}, message)
}
