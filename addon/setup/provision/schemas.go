package provision

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"sluice/addon/registry/schema"
	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
	"sluice/internal/units"
)

// ErrNoRegistry is the error for a file with schemas and a Cluster without a registry.
var ErrNoRegistry = errors.New("schemas need a schema registry")

// A version is a schema that the file declares or refers to.
type version struct {
	entry    setup.Schema // zero if the file only refers to it
	imported []*version   // those of its references
	number   int          // by which the file's references name it
	deleted  bool
	skipped  bool  // the plan leaves it out
	fixedID  int32 // that the file gives it and the plan keeps, or 0
	source   schema.Source
	parsed   schema.Schema // nil if the file only refers to it
	// registered has a Version of 0 until the plan has found the schema or its step has registered it.
	registered     schemas.Version
	level          string // that the file has given the subject so far, or ""
	effectiveLevel string // that the subject has when the version is registered
}

// parse returns the version of an entry, and those of its references.
func (p *planner) parse(ctx context.Context, s setup.Schema) (v *version, imported []*version, err error) {
	v = &version{entry: s, number: cmp.Or(int(s.Version), 1), deleted: s.Deleted, level: s.Compatibility}
	if above := p.subjects[s.Subject]; s.Version == 0 && len(above) > 0 {
		v.number = above[len(above)-1].number + 1
	}
	v.source = schema.Source{Type: s.Loaded.Type, Text: s.Loaded.Text, Stored: s.ID != 0}
	imported, err = p.resolveImports(ctx, s, &v.source)
	if err != nil {
		return nil, nil, err
	}
	v.imported = imported
	v.parsed, err = format.Parse(v.source)
	if errors.As(err, new(*schema.MissingError)) {
		err = fmt.Errorf("%w; put its file beside this schema's, or name its subject under references", err)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("%s is not a valid %s schema: %w", cmp.Or(s.File, "this"), s.Loaded.Type, err)
	}
	return v, imported, nil
}

// schema plans a registration in which the registry chooses the ID.
func (p *planner) schema(ctx context.Context, s setup.Schema) error {
	v, imported, err := p.parse(ctx, s)
	if err != nil {
		return p.refuseBreak(s, err)
	}
	current, err := p.compatibility(ctx, s, v)
	if err != nil {
		return err
	}
	v.effectiveLevel = cmp.Or(v.level, current)
	askable := !slices.ContainsFunc(imported, func(i *version) bool { return i.registered.Version == 0 })
	if askable {
		v.registered, err = p.lookUp(ctx, s.Subject, p.definitionOf(s, imported), v.parsed)
	}
	if err == nil && v.registered.Version == 0 {
		err = p.register(ctx, s, v, imported)
	}
	if err == nil && !v.skipped {
		p.subjects[s.Subject] = append(p.subjects[s.Subject], v)
	}
	return err
}

// definitionOf is complete once the imports are registered.
func (p *planner) definitionOf(s setup.Schema, imported []*version) schemas.Definition {
	d := s.Loaded
	d.Metadata = schemas.PortableMetadata([]byte(s.Metadata))
	d.Rules = []byte(s.Rules)
	for i, r := range s.References {
		d.References = append(d.References, schemas.Reference{Name: r.Name, Subject: r.Subject, Version: imported[i].registered.Version})
	}
	if s.ID == 0 { // it cannot state metadata or rules, so it inherits them
		return d
	}
	var stated schemas.Stated
	for _, other := range p.file.Schemas {
		if other.Subject == s.Subject {
			stated.Add([]byte(other.Metadata), []byte(other.Rules))
		}
	}
	return stated.Complete(d)
}

// lookUp returns the zero value if the subject lacks the schema.
func (p *planner) lookUp(ctx context.Context, subject string, d schemas.Definition, parsed schema.Schema) (schemas.Version, error) {
	if p.isPlain(subject) { // most entries are their subject's latest version
		latest, err := p.latestOf(ctx, subject)
		annotated := len(d.Metadata)+len(d.Rules)+len(latest.Metadata)+len(latest.Rules) > 0
		if !annotated && latest.Type == d.Type && latest.Text == parsed.Canonical() && slices.Equal(latest.References, d.References) {
			return latest, err
		}
	}
	found, err := p.Registry.LookUp(ctx, subject, d)
	if schemas.IsNotFound(err) {
		return schemas.Version{}, nil
	}
	return found, err
}

// register plans a schema that the subject lacks.
func (p *planner) register(ctx context.Context, s setup.Schema, v *version, imported []*version) error {
	stored, err := p.Registry.Versions(ctx, s.Subject)
	if err != nil && !schemas.IsNotFound(err) {
		return err
	}
	// An entry with an ID is part of another registry's history, which has its own order and had its own levels.
	isHistory := s.ID != 0
	if isHistory && p.hasLaterEntry(s, stored) {
		v.skipped = true
		p.note(s.Place, "version %d of subject %s is left out, because the registry has a later one, which it would replace as the latest", s.Version, s.Subject)
		return nil
	}
	if err := p.checkWritable(ctx, s.Subject); err != nil {
		return err
	}
	step := Step{Action: "register", Kind: "schema", Name: s.Subject, Detail: s.File}
	previous := p.latest(s.Subject)
	register := func(ctx context.Context, _ *connection) (err error) {
		v.registered, err = p.Registry.Register(ctx, s.Subject, p.definitionOf(s, imported), false)
		if err == nil && previous != nil && v.registered.Version < previous.registered.Version { // a return to an earlier schema
			v.registered, err = p.Registry.RegisterAsLatest(ctx, s.Subject, p.definitionOf(s, imported))
		}
		return err
	}
	conflict := p.checkEvolution(ctx, s.Subject, v, stored, v.effectiveLevel, true)
	if conflict == nil {
		p.add(s.Place, step, register)
		return nil
	}
	if !isHistory {
		return conflict
	}
	if len(stored) > 0 { // those versions have consumers here, whom an unchecked schema could break
		v.skipped = true
		return p.refuseBreak(s, conflict)
	}
	step.Detail = fmt.Sprintf("version %d, under the compatibility NONE", s.Version)
	p.add(s.Place, step, func(ctx context.Context, _ *connection) error {
		return p.Registry.WithoutChecks(ctx, s.Subject, func() error { return register(ctx, nil) })
	})
	return nil
}

// hasLaterEntry reports whether the subject holds the text of an entry below s, other than as an entry above.
func (p *planner) hasLaterEntry(s setup.Schema, stored []schemas.Version) bool {
	return slices.ContainsFunc(stored, func(old schemas.Version) bool {
		return !p.declaresAll(s.Subject, []schemas.Version{old}) && slices.ContainsFunc(p.file.Schemas, func(later setup.Schema) bool {
			return later.Subject == s.Subject && later.Version > s.Version && !later.Deleted && sameText(later.Loaded, old.Definition)
		})
	})
}

// sameText parses only a schema without imports. An export has canonical text anyway.
func sameText(declared, stored schemas.Definition) bool {
	if declared.Text == stored.Text {
		return true
	}
	parsed, err := format.Parse(schema.Source{Type: declared.Type, Text: declared.Text, Stored: true})
	return err == nil && parsed.Canonical() == stored.Text
}

// declaresAll reports whether each of a subject's stored versions is one of the entries so far.
func (p *planner) declaresAll(subject string, stored []schemas.Version) bool {
	return !slices.ContainsFunc(stored, func(old schemas.Version) bool {
		return !slices.ContainsFunc(p.subjects[subject], func(v *version) bool { return v.registered.Version == old.Version })
	})
}

// resolveImports adds the texts that a schema refers to, directly or not, to its source.
func (p *planner) resolveImports(ctx context.Context, s setup.Schema, source *schema.Source) (imported []*version, _ error) {
	for _, r := range s.References {
		r.Subject = schemas.Imported(s.Subject, r.Subject)
		v, err := p.referent(ctx, r)
		if err != nil {
			return nil, err
		}
		for _, i := range append(slices.Clip(v.source.Imports), schema.Import{Name: r.Name, Text: v.source.Text}) {
			if !slices.ContainsFunc(source.Imports, func(known schema.Import) bool { return known.Name == i.Name }) {
				source.Imports = append(source.Imports, i)
			}
		}
		imported = append(imported, v)
	}
	return imported, nil
}

// referent finds the schema of a reference among the entries above or, if the subject has none, in the
// registry.
func (p *planner) referent(ctx context.Context, r setup.Reference) (*version, error) {
	if p.leftOut[slot{r.Subject, int(r.Version)}] {
		return nil, brokenError{fmt.Errorf("the reference %s names a version that is left out", r.Name)}
	}
	if declared := p.subjects[r.Subject]; len(declared) > 0 {
		number := cmp.Or(int(r.Version), declared[len(declared)-1].number)
		i := slices.IndexFunc(declared, func(v *version) bool { return v.number == number })
		if i < 0 {
			return nil, fmt.Errorf("the reference %s names version %d, which is not among the %s of subject %s above",
				r.Name, number, units.Count(len(declared), "version"), r.Subject)
		}
		return declared[i], nil
	}
	v := &version{}
	var err error
	v.registered, err = p.Registry.Version(ctx, r.Subject, cmp.Or(int(r.Version), schemas.Latest))
	if err == nil {
		v.source, err = p.Registry.Source(ctx, v.registered)
	}
	if err != nil {
		return nil, fmt.Errorf("the reference %s must be registered, or declared above: %w", r.Name, err)
	}
	return v, nil
}

// latest returns the last schema that the file has declared for a subject and not as deleted, or nil.
func (p *planner) latest(subject string) *version {
	for _, v := range slices.Backward(p.subjects[subject]) {
		if !v.deleted {
			return v
		}
	}
	return nil
}

// compatibility plans the subject's level, and returns the one that it has otherwise.
func (p *planner) compatibility(ctx context.Context, s setup.Schema, v *version) (string, error) {
	current, err := p.compatibilityOf(ctx, s.Subject)
	level := cmp.Or(p.declaredLevel(s.Subject), current.Level)
	if current.Inherited {
		level = cmp.Or(p.declaredLevel(s.Subject), p.declaredLevel(schemas.ContextOf(s.Subject)), p.declaredLevel(schemas.GlobalScope), level)
	}
	if earlier := p.latest(s.Subject); earlier != nil && earlier.level != "" {
		v.level = earlier.level
		return level, err
	}
	if err == nil && v.level != "" && (current.Inherited || current.Level != v.level) {
		p.add(s.Place, Step{Action: "update", Kind: "subject", Name: s.Subject, Detail: "compatibility " + v.level},
			func(ctx context.Context, _ *connection) error {
				return p.Registry.SetCompatibility(ctx, s.Subject, v.level)
			})
		err = p.checkWritable(ctx, s.Subject)
	}
	return level, err
}

// A brokenError says why a subject cannot take a schema.
type brokenError struct{ error }

// refuseBreak returns any other error than a brokenError as it is. A lenient plan leaves the entry out.
func (p *planner) refuseBreak(s setup.Schema, err error) error {
	if !errors.As(err, new(brokenError)) {
		return err
	}
	if s.ID != 0 {
		p.leftOut[slot{s.Subject, int(s.Version)}] = true
	}
	return p.refuse(s.Place, "%v; correct the schema, or give the subject `compatibility: NONE` to accept the change", err)
}

// checkEvolution predicts the registry's verdict. The registry cannot be asked, because the level, the
// imports and the previous version may exist only in the plan. lenient stands for that compatibilityPolicy, and
// suits a schema that the registry itself will check.
func (p *planner) checkEvolution(ctx context.Context, subject string, v *version, stored []schemas.Version, level string, lenient bool) error {
	if level == "NONE" {
		return nil
	}
	var earlier []schema.Schema
	for _, old := range stored {
		source, err := p.Registry.Source(ctx, old)
		if err != nil {
			return err
		}
		if parsed, err := format.Parse(source); err == nil { // else only that registry can judge
			earlier = append(earlier, parsed)
		}
	}
	for _, old := range p.subjects[subject] {
		if old.registered.Version == 0 && !old.deleted {
			earlier = append(earlier, old.parsed)
		}
	}
	if !strings.HasSuffix(level, "_TRANSITIVE") {
		earlier = earlier[max(0, len(earlier)-1):]
	}
	for _, old := range earlier {
		if reason := conflict(v.parsed, old, level, lenient); reason != "" {
			return brokenError{fmt.Errorf("the schema breaks the compatibility %s of subject %s: %s", level, subject, reason)}
		}
	}
	return nil
}

// conflict returns the first reason for an incompatibility, or "". It leaves a comparison that fails to the
// registry.
func conflict(next, old schema.Schema, level string, lenient bool) string {
	if next.Type() != old.Type() {
		return fmt.Sprintf("an earlier version is %s", old.Type())
	}
	var backward, forward []schema.Difference
	if !strings.HasPrefix(level, "FORWARD") {
		backward, _ = next.Reads(old, schema.Rules{Lenient: lenient})
	}
	if !strings.HasPrefix(level, "BACKWARD") {
		forward, _ = old.Reads(next, schema.Rules{Lenient: lenient, ReaderIsOld: true})
	}
	if differences := slices.Concat(backward, forward); len(differences) > 0 {
		return differences[0].Description
	}
	return ""
}
