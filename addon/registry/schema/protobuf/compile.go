package protobuf

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/bufbuild/protocompile/linker"
	"github.com/bufbuild/protocompile/options"
	"github.com/bufbuild/protocompile/parser"
	"github.com/bufbuild/protocompile/reporter"
	"google.golang.org/protobuf/reflect/protodesc"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/reflect/protoregistry"
	"google.golang.org/protobuf/types/descriptorpb"

	"sluice/addon/registry/schema"
)

// maxLookupWork bounds a file's size times the files that each of its names is looked up in. The
// linker follows every path of public imports, and their number can be exponential.
const maxLookupWork = 64 * schema.MaxTextBytes

// A compiler turns a file and those that it imports into descriptors. It uses the steps of
// protocompile one by one, because a registry accepts some files that protoc refuses.
type compiler struct {
	imports []schema.Import
	// pooled lets a file use the types of every reference that precedes it, whether it imports that
	// path or not. Confluent's registry finds types so, and stores references with any name.
	pooled   bool
	files    map[string]*compiledFile // by path; nil while the file's imports are being compiled
	symbols  *linker.Symbols
	registry *protoregistry.Files // the runtime descriptors of files
	missing  []string             // the imported paths that were found nowhere
	size     size                 // of the texts parsed so far
}

type compiledFile struct {
	linked    linker.File                       // for linking the files that import this one
	described *descriptorpb.FileDescriptorProto // nil for a file that is built into the library
	runtime   protoreflect.FileDescriptor       // for payloads and comparisons
	exposed   int                               // this file, and one for each path of public imports from it
}

func newCompiler(imports []schema.Import) *compiler {
	return &compiler{
		imports: imports, files: map[string]*compiledFile{},
		symbols: &linker.Symbols{}, registry: &protoregistry.Files{},
	}
}

// load returns an imported file, and compiles it on first use.
func (c *compiler) load(path string) (*compiledFile, error) {
	if file, begun := c.files[path]; begun {
		if file == nil {
			return nil, fmt.Errorf("%q imports itself", path)
		}
		return file, nil
	}
	if len(c.files) > 2*schema.MaxImports {
		return nil, schema.Exceeded("the schema imports more than %d files", 2*schema.MaxImports)
	}
	if known := wellKnownFile(path); known != nil {
		return c.adopt(known)
	}
	text := builtInText(path) // empty, like an empty file, for a path that is found nowhere
	if i := slices.IndexFunc(c.imports, func(i schema.Import) bool { return i.Name == path }); i >= 0 {
		text = c.imports[i].Text
	} else if text == "" {
		c.missing = append(c.missing, path)
	}
	file, err := c.compile(path, text, nil)
	if err != nil {
		return nil, fmt.Errorf("reference %q: %w", schema.Abbreviate(path), err)
	}
	return file, nil
}

// adopt adds a file that is built into the library.
func (c *compiler) adopt(known protoreflect.FileDescriptor) (*compiledFile, error) {
	var paths []string
	for i := range known.Imports().Len() {
		paths = append(paths, known.Imports().Get(i).Path())
	}
	dependencies, err := c.loadAll(paths)
	if err != nil {
		return nil, err
	}
	linked, err := linker.NewFile(known, dependencies)
	if err != nil {
		return nil, err
	}
	file := &compiledFile{linked: linked, runtime: known, exposed: 1}
	c.files[known.Path()] = file
	return file, c.registry.RegisterFile(known)
}

func (c *compiler) loadAll(paths []string) (linker.Files, error) {
	var files linker.Files
	for _, path := range paths {
		file, err := c.load(path)
		if err != nil {
			return nil, err
		}
		files = append(files, file.linked)
	}
	return files, nil
}

// compile compiles one file. If texts is not nil, it receives the canonical and normalized text.
//
// Each step rewrites the descriptor in place. Canonical text has the type names as written, so it
// is printed before linking. Normalized text depends only on the meaning, so it is printed once the
// options are interpreted, but before those that cannot be are dropped.
func (c *compiler) compile(path, text string, texts *Schema) (*compiledFile, error) {
	c.files[path] = nil
	if descriptor, ok := decodeDescriptor(text); ok {
		var err error
		text, err = c.descriptorText(path, descriptor)
		if err != nil {
			return nil, err
		}
	}
	parsed, err := c.parseText(path, text)
	if err != nil {
		return nil, err
	}
	file := &compiledFile{described: parsed.FileDescriptorProto(), exposed: 1}
	if texts != nil {
		texts.canonical = printFile(file.described, parsed, false)
		texts.orderly = isOrderly(file.described)
	}
	written := file.described.GetDependency()
	file.described.Dependency = c.withPool(path, written)
	linked, err := c.link(parsed, len(text))
	if err != nil {
		return nil, err
	}
	if _, err := options.InterpretOptionsLenient(linked); err != nil {
		return nil, positioned(err)
	}
	if texts != nil {
		texts.normalized = printFile(withImports(file.described, written), parsed, true)
	}
	dropUninterpretedOptions(file.described.ProtoReflect())
	file.runtime, err = protodesc.NewFile(forRuntime(file.described), c.registry)
	if err != nil {
		return nil, explain(parsed, err)
	}
	file.linked = linked
	file.described = withImports(file.described, written)
	for _, i := range file.described.GetPublicDependency() {
		file.exposed += c.files[file.described.GetDependency()[i]].exposed
	}
	c.files[path] = file
	return file, c.registry.RegisterFile(file.runtime)
}

// withPool returns the paths that a file imports, followed by those of the other references that it may use.
func (c *compiler) withPool(path string, written []string) []string {
	if !c.pooled {
		return written
	}
	preceding := slices.IndexFunc(c.imports, func(i schema.Import) bool { return i.Name == path })
	if path == rootPath {
		preceding = len(c.imports)
	}
	paths := slices.Clone(written)
	for _, reference := range c.imports[:max(preceding, 0)] {
		if !slices.Contains(written, reference.Name) {
			paths = append(paths, reference.Name)
		}
	}
	return paths
}

func (c *compiler) link(parsed parser.Result, textBytes int) (linker.Result, error) {
	paths := parsed.FileDescriptorProto().GetDependency()
	dependencies, err := c.loadAll(paths)
	if err != nil {
		return nil, err
	}
	visible := 0
	for _, path := range paths {
		visible += c.files[path].exposed
	}
	if visible > schema.MaxImports || visible*textBytes > maxLookupWork {
		return nil, schema.Exceeded("a file of %d bytes cannot see %d imported files", textBytes, visible)
	}
	// An option may come from an import that was found nowhere, such as a validation library's.
	tolerant := reporter.NewReporter(func(err reporter.ErrorWithPos) error {
		if strings.Contains(err.Unwrap().Error(), "unknown extension ") {
			return nil
		}
		return err
	}, nil)
	linked, err := linker.Link(parsed, dependencies, c.symbols, reporter.NewHandler(tolerant))
	if linked == nil || err != nil && !errors.Is(err, reporter.ErrInvalidSource) {
		return nil, c.blameMissing(positioned(err))
	}
	return linked, nil
}

// blameMissing adds the likely cause to the linker's error about an unknown type.
func (c *compiler) blameMissing(err error) error {
	if len(c.missing) == 0 || err == nil || !strings.Contains(err.Error(), ": unknown ") {
		return err
	}
	return fmt.Errorf("%w; %s %s", err, schema.MissingImport, schema.Abbreviate(strings.Join(c.missing, ", ")))
}

// explain returns the parser's account of a fault that the runtime found, since that has a position.
func explain(parsed parser.Result, fault error) error {
	if _, err := parser.ResultFromAST(parsed.AST(), true, reporter.NewHandler(nil)); err != nil {
		return positioned(err)
	}
	return libraryError(fault)
}

func positioned(err error) error {
	located, ok := errors.AsType[reporter.ErrorWithPos](err)
	if !ok || located.GetPosition().Line == 0 {
		return err
	}
	position := located.GetPosition()
	return fmt.Errorf("line %d, column %d: %w", position.Line, position.Col, located.Unwrap())
}

// libraryError removes the prefix of an error of the Protobuf runtime, whose space varies by build.
func libraryError(err error) error {
	return errors.New(schema.Abbreviate(strings.TrimSpace(strings.TrimPrefix(err.Error(), "proto:"))))
}
