package schemas

// Schemas in several files.

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"path/filepath"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/avro"
	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/schema/jsontree"
	"sluice/addon/registry/schema/protobuf"
)

// A Unit is the text of a schema, with the units that it imports directly. They form no cycle.
type Unit struct {
	Path    string // empty for a text that the caller has provided
	Text    string
	Imports []UnitImport
}

// UnitImport is a unit under the name by which another imports it.
type UnitImport struct {
	Name string
	*Unit
}

// ImportError is a fault of an imported file, or of the way in which files import each other.
type ImportError struct{ Err error }

func (e *ImportError) Error() string { return e.Err.Error() }
func (e *ImportError) Unwrap() error { return e.Err }

// ReadImports finds the files that a schema file imports, except for the provided texts:
//   - a Protobuf import in importDirs, and then in the file's directory and those above it
//   - an Avro type in the .avsc files of importDirs and of the file's directory
//   - the target of a relative $ref, from the file that has it
func ReadImports(t schema.Type, path, text string, importDirs []string, provided []schema.Import) (*Unit, error) {
	root, err := findImports(t, path, text, disk{path, importDirs}, provided)
	if err == nil {
		_, err = format.Parse(schema.Source{Type: t, Text: text, Imports: append(slices.Clone(provided), root.allBut(provided)...)})
	}
	return root, err
}

// all returns the direct and indirect imports, in the order of schema.Source.
func (u *Unit) all() []schema.Import { return u.allBut(nil) }

func (u *Unit) allBut(known []schema.Import) (imports []schema.Import) {
	named := map[string]bool{}
	for _, i := range known {
		named[i.Name] = true
	}
	var visit func(*Unit)
	visit = func(u *Unit) {
		for _, i := range u.Imports {
			if !named[i.Name] {
				named[i.Name] = true
				visit(i.Unit)
				imports = append(imports, schema.Import{Name: i.Name, Text: i.Text})
			}
		}
	}
	visit(u)
	return imports
}

// A finder finds the imports of one schema.
type finder struct {
	folder
	kind     schema.Type
	provided []schema.Import

	named map[string]*Unit // by the name of an import, which means one file throughout the schema
	open  []string         // the paths of the units whose imports are being found
	bytes int              // of the texts in named
	// outer and nested have the paths of the files that define each Avro type, and invalid those of the
	// files that define none, by their names without the extension. The first use sets them.
	outer, nested, invalid map[string][]string
}

func findImports(t schema.Type, path, text string, others folder, provided []schema.Import) (*Unit, error) {
	f := &finder{folder: others, kind: t, provided: provided, named: map[string]*Unit{}}
	for _, i := range provided {
		f.named[i.Name] = &Unit{Text: i.Text}
	}
	root := &Unit{Path: filepath.Clean(path), Text: text}
	return root, f.complete(root)
}

func (f *finder) complete(u *Unit) error {
	f.open = append(f.open, u.Path)
	defer func() { f.open = f.open[:len(f.open)-1] }()
	if f.kind == schema.Protobuf {
		return f.completeProtobuf(u)
	}
	if strings.TrimSpace(u.Text) == "" {
		return errors.New("the schema is empty")
	}
	// Each attempt to parse reveals one import that is missing.
	tried := map[schema.MissingError]bool{}
	for {
		_, fault := format.Parse(schema.Source{Type: f.kind, Text: u.Text, Imports: f.importsOf(u), Stored: true})
		missing, ok := errors.AsType[*schema.MissingError](fault)
		if !ok {
			return cmp.Or(fault, f.checkRefs(u))
		}
		importer := u
		if missing.In != "" { // in a definition that only this unit reaches
			importer = f.named[missing.In]
		}
		path, err := f.pathOf(importer, missing.Name)
		if tried[*missing] { // the file that was added has not helped
			err = fs.ErrNotExist
		}
		tried[*missing] = true
		if err == nil {
			err = f.add(importer, missing.Name, path)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("%w, and no file beside the schema has it", fault)
		}
		if err != nil {
			return err
		}
	}
}

// checkRefs refuses a $ref that parsing has resolved to the file that an import in another directory knows
// by that name.
func (f *finder) checkRefs(u *Unit) error {
	if f.kind != schema.JSON {
		return nil
	}
	paths := map[string]string{}
	for _, i := range u.all() {
		paths[filepath.Clean(i.Name)] = f.named[i.Name].Path
	}
	tree, err := jsontree.ParseSchema(u.Text)
	if err != nil {
		return err
	}
	for _, address := range refsIn(tree) {
		meant, err := f.pathOf(u, address)
		if taken := paths[filepath.Clean(address)]; err == nil && taken != "" && taken != meant {
			return ambiguousRef(address, taken, meant)
		}
	}
	return nil
}

// refsIn returns the address in each $ref below a value.
func refsIn(v *jsontree.Value) (addresses []string) {
	if address, _, _ := strings.Cut(v.Text, "#"); v.Key == "$ref" && address != "" {
		return []string{address}
	}
	for i := range v.Items {
		addresses = append(addresses, refsIn(&v.Items[i])...)
	}
	return addresses
}

func ambiguousRef(address, one, other string) error {
	return &ImportError{fmt.Errorf("the $ref %q means both %s and %s: rename one", address, one, other)}
}

// importsOf includes what a provided text may need: the provided ones before it.
func (f *finder) importsOf(u *Unit) []schema.Import {
	own := u.all()
	if slices.ContainsFunc(own, func(i schema.Import) bool { return f.named[i.Name].Path == "" }) {
		return append(slices.Clone(f.provided), u.allBut(f.provided)...)
	}
	return own
}

// completeProtobuf leaves out an import that it cannot find. The compiler complains if the file is needed
// for more than options.
func (f *finder) completeProtobuf(u *Unit) error {
	names, err := protobuf.ImportsOf(u.Text)
	if err != nil {
		return err
	}
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return !filepath.IsLocal(name) }) {
		for _, root := range f.roots() {
			err := f.add(u, name, filepath.Join(root, name))
			if err == nil {
				break
			}
			if !errors.Is(err, fs.ErrNotExist) {
				return err
			}
		}
	}
	return nil
}

// add makes a file an import of a unit. The error is fs.ErrNotExist only if that very file is missing.
func (f *finder) add(to *Unit, name, path string) error {
	if f.kind == schema.Avro { // a file that was imported under the names of two of its types would define them twice
		for other, u := range f.named {
			if u.Path == path && path != "" {
				name = other
			}
		}
	}
	u := f.named[name]
	switch {
	case slices.Contains(f.open, path), u != nil && (slices.Contains(f.open, u.Path) || u.reaches(to)):
		return &ImportError{fmt.Errorf("%s imports itself, directly or not: put the types that refer to each other into one file", filepath.Base(path))}
	case u != nil && f.kind == schema.JSON && u.Path != "" && u.Path != path:
		return ambiguousRef(name, u.Path, path)
	case u == nil:
		text, err := f.read(path)
		if err != nil {
			return err
		}
		u = &Unit{Path: path, Text: withLineFeeds(text)}
		f.named[name] = u
		f.bytes += len(text)
		if len(f.named) > schema.MaxImports || f.bytes > schema.MaxSourceBytes {
			return schema.Exceeded("the schema's imports exceed %d files or %d bytes", schema.MaxImports, schema.MaxSourceBytes)
		}
		if err := f.complete(u); err != nil {
			return &ImportError{fmt.Errorf("%s: %w", filepath.Base(path), err)}
		}
	}
	to.Imports = append(to.Imports, UnitImport{name, u})
	return nil
}

// pathOf returns the file that provides an Avro type or the target of a $ref, or fs.ErrNotExist.
func (f *finder) pathOf(importer *Unit, name string) (string, error) {
	if u := f.named[name]; u != nil && u.Path == "" {
		return "", nil
	}
	if f.kind == schema.Avro {
		return f.pathOfType(name)
	}
	address, err := url.Parse(name)
	if err != nil || address.IsAbs() || strings.HasPrefix(name, "/") || importer.Path == "" {
		return "", fs.ErrNotExist
	}
	return filepath.Join(filepath.Dir(importer.Path), filepath.FromSlash(address.Path)), nil
}

// pathOfType prefers a file that is about the type to one that only encloses it.
func (f *finder) pathOfType(name string) (string, error) {
	if f.outer == nil {
		f.indexTypes()
	}
	paths := f.outer[name]
	if paths == nil {
		paths = f.nested[name]
	}
	if paths == nil { // its error says more than that the type is missing
		paths = f.invalid[name[strings.LastIndexByte(name, '.')+1:]]
	}
	switch len(paths) {
	case 0:
		return "", fs.ErrNotExist
	case 1:
		return paths[0], nil
	}
	// They may be versions of the type, and data is readable only with the right one.
	return "", &ImportError{fmt.Errorf("several files define the type %s, so move all but one: %s", name, strings.Join(paths, ", "))}
}

func (f *finder) indexTypes() {
	f.outer, f.nested, f.invalid = map[string][]string{}, map[string][]string{}, map[string][]string{}
	seen := map[string]bool{} // texts, since a directory may be named twice
	for _, path := range f.neighbours() {
		if !strings.EqualFold(filepath.Ext(path), ".avsc") {
			continue
		}
		text, err := f.read(path)
		if err != nil || seen[string(text)] { // the error of the schema then names the missing type
			continue
		}
		seen[string(text)] = true
		all, outer := avro.Defines(withLineFeeds(text))
		if len(all) == 0 {
			f.invalid[strings.TrimSuffix(filepath.Base(path), filepath.Ext(path))] = []string{path}
		}
		for _, name := range all {
			f.nested[name] = append(f.nested[name], path)
		}
		for _, name := range outer {
			f.outer[name] = append(f.outer[name], path)
		}
	}
}

// reaches reports whether u is another unit or imports it, directly or not.
func (u *Unit) reaches(other *Unit) bool {
	visited := map[*Unit]bool{}
	var visit func(*Unit) bool
	visit = func(u *Unit) bool {
		if visited[u] {
			return false
		}
		visited[u] = true
		return u == other || slices.ContainsFunc(u.Imports, func(i UnitImport) bool { return visit(i.Unit) })
	}
	return visit(u)
}
