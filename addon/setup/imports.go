package setup

// The files that a schema imports become entries of their own, under the subjects that `sluice schema register`
// gives them.

import (
	"errors"
	"path"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/schemas"
)

// An importer builds the list of schemas with their imports.
type importer struct {
	entries  []Schema
	last     map[[2]string]string // the text of the last entry so far, by file and subject
	declared map[string]bool      // the subjects that a file lists itself
}

func (c *checker) withImports(all []Schema) []Schema {
	i := importer{last: map[[2]string]string{}, declared: map[string]bool{}}
	for _, s := range all {
		i.declared[s.Subject] = true
	}
	for _, s := range all {
		if unit := c.importsOf(&s); unit != nil {
			s.References = i.referencesOf(&s, unit)
		}
		i.add(s)
	}
	return i.entries
}

// importsOf returns nil unless the entry needs other files. One that imports a file only for its options
// stays as it is, and so keeps its ID.
func (c *checker) importsOf(s *Schema) *schemas.Unit {
	if s.File == "" || s.ID != 0 || s.References != nil || s.Loaded.Type == "" {
		return nil
	}
	if _, err := format.Parse(schema.Source{Type: s.Loaded.Type, Text: s.Loaded.Text}); err == nil {
		return nil
	}
	unit, err := schemas.ReadImports(s.Loaded.Type, s.Resolve(s.File), s.Loaded.Text, nil, nil)
	if errors.As(err, new(*schemas.ImportError)) {
		c.problems.add(s.Place, "%s: %v", s.File, err)
	}
	if err != nil { // the plan reports any other fault
		return nil
	}
	return unit
}

func (i *importer) add(s Schema) {
	i.entries = append(i.entries, s)
	i.last[[2]string{s.Path, s.Subject}] = s.Loaded.Text
}

func (i *importer) referencesOf(s *Schema, u *schemas.Unit) (references []Reference) {
	for _, imported := range u.Imports {
		name := strings.TrimPrefix(path.Clean("/"+imported.Name), "/") // without the dots of a relative $ref
		r := Reference{Place: s.Place, Name: imported.Name, Subject: name}
		subject := schemas.Imported(s.Subject, name)
		// Each import is added once. Its subject's own entries, if it has any, say what its versions are.
		if !i.declared[subject] && i.last[[2]string{s.Path, subject}] != imported.Text {
			i.add(Schema{
				Place: s.Place, Subject: subject, File: imported.Path, References: i.referencesOf(s, imported.Unit),
				Loaded: schemas.Definition{Type: s.Loaded.Type, Text: imported.Text}, Imported: true,
			})
		}
		references = append(references, r)
	}
	return references
}
