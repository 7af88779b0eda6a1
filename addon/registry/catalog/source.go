package catalog

import (
	"errors"
	"fmt"
	"slices"

	"sluice/addon/registry/schema"
)

// A Parser parses a schema. An *Error from it, such as a timeout, ends the operation. Any other error
// means that the text is invalid.
type Parser func(schema.Source) (schema.Schema, error)

// Parse parses a stored version with its references.
func (c *Catalog) Parse(parse Parser, v *Version) (schema.Schema, error) {
	parsed, err := c.parse(parse, v.Subject, v.Whole(), true)
	if refusal, ok := errors.AsType[*Error](err); ok && refusal.Code == InvalidSchema {
		return nil, Errorf(InvalidSchema, "Cannot parse the stored version %d of subject '%s'. %s", v.Number, v.Subject, refusal.Message)
	}
	return parsed, err
}

// isInvalid reports whether parsing failed because of the text, and not of the request's time.
func isInvalid(err error) bool {
	refusal, ok := errors.AsType[*Error](err)
	return ok && refusal.Code == InvalidSchema
}

func (c *Catalog) parse(parse Parser, subject string, d *Definition, stored bool) (schema.Schema, error) {
	imports := importer{catalog: c, named: map[string]*Version{}}
	err := imports.visit(subject, d)
	var parsed schema.Schema
	if err == nil {
		parsed, err = parse(schema.Source{Type: d.Type, Text: d.Text, Imports: imports.list, Stored: stored})
	}
	if _, isRefusal := errors.AsType[*Error](err); err == nil || isRefusal {
		return parsed, err
	}
	return nil, Errorf(InvalidSchema, "Invalid schema: %v", err)
}

// An importer collects the direct and indirect references of a schema.
type importer struct {
	catalog *Catalog
	named   map[string]*Version // includes the references being visited, which ends a cycle
	list    []schema.Import     // each after its own references
	bytes   int                 // of the texts in named
}

func (m *importer) visit(subject string, d *Definition) error {
	for _, r := range d.References {
		p := r.place(ContextOf(subject))
		v := m.catalog.at(p)
		switch {
		case v == nil:
			return fmt.Errorf("reference %q: subject %q has no version %d", r.Name, p.subject, p.version)
		case v.Type != d.Type:
			return fmt.Errorf("reference %q: its type is %s, not %s", r.Name, v.Type, d.Type)
		case m.named[r.Name] != nil:
			continue
		}
		m.named[r.Name] = v
		imported := v.Whole()
		m.bytes += len(imported.Text)
		if len(m.named) > MaxImports || m.bytes > schema.MaxSourceBytes {
			return fmt.Errorf("its direct and indirect references exceed %d schemas or %d MiB", MaxImports, schema.MaxSourceBytes>>20)
		}
		if err := m.visit(v.Subject, imported); err != nil {
			return err
		}
		m.list = append(m.list, schema.Import{Name: r.Name, Text: imported.Text})
	}
	return nil
}

// pin returns the references of a request with Latest replaced by a number. They must all exist, and
// pass the filter.
func (c *Catalog) pin(subject string, references []Reference, f Filter) ([]Reference, error) {
	if len(references) > MaxImports {
		return nil, Errorf(InvalidSchema, "Invalid schema: it has %d references, and the limit is %d", len(references), MaxImports)
	}
	pinned := slices.Clone(references)
	for i, r := range pinned {
		p := r.place(ContextOf(subject))
		v, err := c.Version(p.subject, p.version, f)
		if err != nil || r.Name == "" {
			return nil, Errorf(InvalidSchema, "Invalid schema: No schema reference found for name %q, subject %q and version %d", r.Name, r.Subject, r.Version)
		}
		pinned[i].Version = v.Number
	}
	return pinned, nil
}
