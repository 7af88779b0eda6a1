package provision

// Schemas whose entries state their IDs.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
)

// schemaSplit divides a file's schemas by who chooses their IDs. Each list is in the file's order.
type schemaSplit struct {
	kept    []setup.Schema // the file
	history []setup.Schema // the registry, although the file states them
	others  []setup.Schema // the registry
	lacking map[slot]bool  // those of kept that the registry lacks
}

type slot struct {
	subject string
	version int
}

func (s schemaSplit) lacks(entry setup.Schema) bool {
	return s.lacking[slot{entry.Subject, int(entry.Version)}]
}

// deletions returns the versions to delete softly, each before those that it refers to.
func (s schemaSplit) deletions() (entries []setup.Schema) {
	for _, entry := range slices.Backward(s.kept) {
		if entry.Deleted && s.lacks(entry) {
			entries = append(entries, entry)
		}
	}
	return entries
}

// splitSchemas keeps all of the file's IDs or none, since the registry could give one schema the ID
// that the next is to keep.
func (p *planner) splitSchemas(ctx context.Context) (split schemaSplit, _ error) {
	all := p.file.Schemas
	if len(all) > 0 && p.Registry == nil {
		return split, all[0].Wrap(ErrNoRegistry)
	}
	var wanted []schemas.Stored
	for _, s := range all {
		if s.ID == 0 {
			split.others = append(split.others, s)
			continue
		}
		split.kept = append(split.kept, s)
		wanted = append(wanted, s.Stored())
	}
	if len(wanted) == 0 {
		return split, nil
	}
	if !p.NewSchemaIDs {
		lacking, err := p.Registry.Lacking(ctx, wanted)
		split.lacking = map[slot]bool{}
		for _, v := range lacking {
			split.lacking[slot{v.Subject, v.Version}] = true
		}
		if !errors.Is(err, schemas.ErrIDTaken) {
			return split, split.kept[0].Wrap(err)
		}
		// The IDs stay taken, so a refusal would fail every deployment, and every start with --init.
		p.note(split.kept[0].Place, "%v. So the registry chooses all IDs. Copied records must get the new IDs, "+
			"as from `sluice copy --target-schema-registry`, or they will decode wrongly. "+
			"`sluice apply --new-schema-ids` does the same without this warning", err)
	}
	return schemaSplit{history: p.withoutDeleted(split.kept), others: split.others}, nil
}

// withoutDeleted leaves out the deleted entries, which a file has only so that they keep their IDs.
func (p *planner) withoutDeleted(all []setup.Schema) (live []setup.Schema) {
	for _, s := range all {
		if s.Deleted {
			p.note(s.Place, "version %d of subject %s is deleted, and gets no new ID until a copied record needs one", s.Version, s.Subject)
			continue
		}
		live = append(live, s)
	}
	return live
}

// splitAdditions separates the configs that add metadata or rules to each new version. They must follow a
// history, or its old versions would get rules, such as for decryption, that their records do not meet.
func splitAdditions(scopes []setup.Scope) (rest, additions []setup.Scope) {
	for _, s := range scopes {
		adding := s
		adding.Fields = schemas.Config{}
		s.Fields = maps.Clone(s.Fields)
		for _, name := range []string{"defaultMetadata", "overrideMetadata", "defaultRuleSet", "overrideRuleSet"} {
			if value, set := s.Fields[name]; set {
				adding.Fields[name] = value
				delete(s.Fields, name)
			}
		}
		rest = append(rest, s)
		additions = append(additions, adding)
	}
	return rest, additions
}

func (p *planner) importSchema(split schemaSplit) func(context.Context, setup.Schema) error {
	return func(ctx context.Context, s setup.Schema) error {
		v, _, err := p.parse(ctx, s)
		if err == nil {
			v.effectiveLevel, err = p.compatibility(ctx, s, v)
		}
		if err == nil && split.lacks(s) && !s.Deleted {
			err = p.checkImport(ctx, v)
		}
		if err != nil {
			return p.refuseBreak(s, err)
		}
		v.fixedID = s.ID
		registered := schemas.Version{Subject: s.Subject, Version: int(s.Version), ID: s.ID}
		if split.lacks(s) {
			live := s.Stored()
			live.Deleted = false // until its referrers are stored
			detail := fmt.Sprintf("version %d with ID %d", s.Version, s.ID)
			p.add(s.Place, Step{Action: "register", Kind: "schema", Name: s.Subject, Detail: detail}, func(ctx context.Context, _ *connection) error {
				v.registered = registered
				return p.Registry.Import(ctx, []schemas.Stored{live})
			})
		} else {
			v.registered = registered
			err = p.endImport(ctx, s)
		}
		if err == nil {
			p.subjects[s.Subject] = append(p.subjects[s.Subject], v)
		}
		return err
	}
}

// checkImport does what a registry omits for a schema with an ID. Only a new subject takes a history unchecked: it
// has no consumers yet, and the history had its own levels.
func (p *planner) checkImport(ctx context.Context, v *version) error {
	s := v.entry
	stored, err := p.remainingVersions(ctx, s.Subject)
	if err != nil || len(stored) == 0 || stored[len(stored)-1].Version > int(s.Version) { // the last: it fills a gap
		return err
	}
	lenient, err := p.hasLenientPolicy(ctx, s.Subject)
	if err != nil {
		return err
	}
	return p.checkEvolution(ctx, s.Subject, v, stored, cmp.Or(v.level, v.effectiveLevel), lenient)
}

// hasLenientPolicy returns the compatibilityPolicy that a subject has, or gets from the file.
func (p *planner) hasLenientPolicy(ctx context.Context, subject string) (bool, error) {
	const field = "compatibilityPolicy"
	for _, scope := range []string{subject, schemas.ContextOf(subject), schemas.GlobalScope} {
		policy := p.declaredScope(scope).Fields[field]
		if policy == nil {
			current, err := p.Registry.Config(ctx, scope)
			// A user may change a subject without the right to read the outer scopes, and older registries lack them.
			if refused, _ := errors.AsType[*schemas.Error](err); err != nil && (refused == nil || refused.Status/100 != 4) {
				return false, err
			}
			policy = current[field]
		}
		if policy != nil {
			return strings.EqualFold(string(policy), `"LENIENT"`), nil
		}
	}
	return false, nil
}

// endImport frees a subject that an interrupted run has left in IMPORT mode.
func (p *planner) endImport(ctx context.Context, s setup.Schema) error {
	if len(p.subjects[s.Subject]) > 0 || p.isPlain(s.Subject) || p.declaredScope(s.Subject).Mode != "" {
		return nil
	}
	mode, err := p.Registry.Mode(ctx, s.Subject)
	if mode == schemas.ImportMode {
		p.add(s.Place, Step{Action: "update", Kind: "subject", Name: s.Subject, Detail: "leave mode " + mode},
			func(ctx context.Context, _ *connection) error { return p.Registry.SetMode(ctx, s.Subject, "") })
	}
	return err
}

func (p *planner) deleteSchema(_ context.Context, s setup.Schema) error {
	p.add(s.Place, Step{Action: "update", Kind: "schema", Name: s.Subject, Detail: fmt.Sprintf("delete version %d softly", s.Version)},
		func(ctx context.Context, _ *connection) error {
			return p.Registry.Import(ctx, []schemas.Stored{s.Stored()})
		})
	return nil
}
