package provision

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"sluice/internal/client/schemas"
	"sluice/internal/setup"
)

// ExportSchemas returns the latest version of each subject. If a schema refers to an older one, the
// subject's history starts there, without gaps: only neighbouring versions need be compatible.
func (c Cluster) ExportSchemas(ctx context.Context) ([]setup.Schema, error) {
	latest, err := c.Registry.LatestVersions(ctx)
	if err != nil {
		return nil, err
	}
	latest = slices.DeleteFunc(latest, func(v schemas.Version) bool { return v.Version == 0 }) // the user may not read it
	e := schemaExport{registry: c.Registry, histories: map[string]*history{}}
	for _, v := range latest {
		e.histories[v.Subject] = &history{versions: []schemas.Version{v}}
	}
	// Entries refer to each other by position, so every history must be complete before the first entry.
	for _, v := range latest {
		if err := e.gatherImports(ctx, v); err != nil {
			return nil, err
		}
	}
	for _, v := range latest {
		if err := e.addThrough(ctx, v.Subject, len(e.histories[v.Subject].versions)); err != nil {
			return nil, err
		}
	}
	return e.entries, nil
}

type schemaExport struct {
	registry  *schemas.Client
	histories map[string]*history // by subject
	entries   []setup.Schema
}

// A history is the versions of one subject that the file needs.
type history struct {
	versions []schemas.Version // ascending, and never empty
	added    int               // how many of them have an entry
	adding   bool              // the next one waits for the entries of its imports
}

// position returns a version's place in the history, from 1, or 0 if it has none.
func (h *history) position(version int) int {
	return 1 + slices.IndexFunc(h.versions, func(v schemas.Version) bool { return v.Version == version })
}

// gatherImports extends the histories back to the versions that v refers to, directly or not.
func (e *schemaExport) gatherImports(ctx context.Context, v schemas.Version) error {
	for _, r := range v.References {
		h := e.histories[r.Subject]
		if h == nil {
			return fmt.Errorf("subject %s refers to subject %s, which cannot be read", v.Subject, r.Subject)
		}
		oldest := h.versions[0].Version
		if r.Version >= oldest {
			continue
		}
		older, err := e.registry.Versions(ctx, r.Subject)
		if err != nil {
			return err
		}
		older = slices.DeleteFunc(older, func(o schemas.Version) bool { return o.Version < r.Version || o.Version >= oldest })
		h.versions = slices.Concat(older, h.versions)
		for _, o := range older {
			if err := e.gatherImports(ctx, o); err != nil {
				return err
			}
		}
	}
	return nil
}

// addThrough adds the entries of a subject up to a position in its history, each after its imports.
func (e *schemaExport) addThrough(ctx context.Context, subject string, position int) error {
	h := e.histories[subject]
	for h.added < position {
		if h.adding {
			return fmt.Errorf("the references of subject %s form a cycle", subject)
		}
		h.adding = true
		entry, err := e.entryOf(ctx, h.versions[h.added])
		if err != nil {
			return err
		}
		h.adding = false
		h.added++
		e.entries = append(e.entries, entry)
	}
	return nil
}

func (e *schemaExport) entryOf(ctx context.Context, v schemas.Version) (setup.Schema, error) {
	entry := setup.Schema{Subject: v.Subject, Type: strings.ToLower(string(v.Type)), Text: setup.Document(v.Text)}
	for _, r := range v.References {
		imported := e.histories[r.Subject]
		position := imported.position(r.Version)
		if position == 0 {
			return entry, fmt.Errorf("subject %s refers to version %d of subject %s, which is deleted", v.Subject, r.Version, r.Subject)
		}
		if err := e.addThrough(ctx, r.Subject, position); err != nil {
			return entry, err
		}
		reference := setup.Reference{Name: r.Name, Subject: r.Subject}
		if len(imported.versions) > 1 {
			reference.Version = int32(position)
		}
		entry.References = append(entry.References, reference)
	}
	level, err := e.registry.Compatibility(ctx, v.Subject)
	if !level.Inherited {
		entry.Compatibility = level.Level
	}
	return entry, err
}
