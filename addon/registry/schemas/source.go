package schemas

import (
	"context"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"

	"sluice/addon/registry/schema"
)

// Source returns a registered schema with the texts of its direct and indirect references.
func (c *Client) Source(ctx context.Context, v Version) (schema.Source, error) {
	// A reference may have been deleted softly, together with the schema that uses it.
	r := resolver{c, schema.Source{Type: v.Type, Text: v.Text, Stored: true}, map[string]bool{}}
	err := r.addReferences(sr.WithParams(ctx, sr.ShowDeleted), v)
	return r.source, err
}

type resolver struct {
	client *Client
	source schema.Source
	begun  map[string]bool // the names that are in source.Imports or will be
}

func (r *resolver) addReferences(ctx context.Context, v Version) error {
	for _, reference := range v.References {
		if r.begun[reference.Name] {
			continue
		}
		r.begun[reference.Name] = true
		if len(r.begun) > schema.MaxImports {
			return schema.Exceeded("the schema has more than %d direct and indirect references", schema.MaxImports)
		}
		imported, err := r.client.Version(ctx, inContextOf(v.Subject, reference.Subject), reference.Version)
		if err != nil {
			return fmt.Errorf("reference %q: %w", reference.Name, err)
		}
		if err := r.addReferences(ctx, imported); err != nil {
			return err
		}
		r.source.Imports = append(r.source.Imports, schema.Import{Name: reference.Name, Text: imported.Text})
		if err := r.source.Check(); err != nil {
			return err
		}
	}
	return nil
}

// inContextOf qualifies a subject with the context of another, as in ":.context:subject", unless it
// has a context of its own.
func inContextOf(other, subject string) string {
	rest, qualified := strings.CutPrefix(other, ":.")
	if !qualified || strings.HasPrefix(subject, ":.") {
		return subject
	}
	name, _, _ := strings.Cut(rest, ":")
	return ":." + name + ":" + subject
}
