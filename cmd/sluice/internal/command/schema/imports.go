package schema

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schemas"
)

// A placer returns the version of a subject that has an imported file.
type placer func(subject string, d schemas.Definition) (schemas.Version, error)

// A linker turns the files that a schema imports into references.
type linker struct {
	kind    schema.Type
	subject string // of the schema, whose context the imports share
	place   placer
	// known has the references of --reference, and of each file that has been placed, by name.
	known map[string]schemas.Reference
}

// withImports returns a definition with references to the files that it imports. Callers use it only for
// one that the registry has refused, so a schema that needs an import just for its options keeps its ID.
// ok is false if no file adds a reference.
func (f *fileFlags) withImports(ctx context.Context, c *schemas.Client, subject, file string, d schemas.Definition, place placer) (_ schemas.Definition, ok bool, _ error) {
	if file == "-" {
		return d, false, nil
	}
	provided, err := c.Source(ctx, schemas.Version{Subject: subject, Definition: d})
	if err != nil {
		return d, false, err
	}
	root, err := schemas.ReadImports(d.Type, file, d.Text, f.importDirs, provided.Imports)
	if err != nil && !errors.As(err, new(*schemas.ImportError)) {
		return d, false, nil // the registry's own refusal says the same
	}
	if err != nil {
		return d, false, fmt.Errorf("%s: %w", file, err)
	}
	l := linker{d.Type, subject, place, map[string]schemas.Reference{}}
	for _, r := range d.References {
		l.known[r.Name] = r
	}
	references, err := l.referencesOf(root)
	given := len(d.References)
	for _, r := range references {
		if !slices.Contains(d.References, r) {
			d.References = append(d.References, r)
		}
	}
	return d, len(d.References) > given, err
}

func (l linker) referencesOf(u *schemas.Unit) (references []schemas.Reference, _ error) {
	for _, imported := range u.Imports {
		if _, known := l.known[imported.Name]; !known && imported.Path != "" {
			if err := l.add(imported); err != nil {
				return nil, err
			}
		}
		if r, known := l.known[imported.Name]; known { // else a --reference imports it in turn
			references = append(references, r)
		}
	}
	return references, nil
}

func (l linker) add(imported schemas.UnitImport) error {
	references, err := l.referencesOf(imported.Unit)
	if err != nil {
		return err
	}
	name := strings.TrimPrefix(path.Clean("/"+imported.Name), "/") // without the dots of a relative $ref
	v, err := l.place(schemas.Imported(l.subject, name), schemas.Definition{Type: l.kind, Text: imported.Text, References: references})
	if err != nil {
		return fmt.Errorf("the import %s: %w", imported.Path, err)
	}
	l.known[imported.Name] = schemas.Reference{Name: imported.Name, Subject: name, Version: v.Version}
	return nil
}
