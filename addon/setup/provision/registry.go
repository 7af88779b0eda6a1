package provision

// The configs and modes of a registry.

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"strings"

	"sluice/addon/registry/schemas"
	"sluice/addon/setup"
)

// declaredScope returns the file's entry for a scope, or an empty one.
func (p *planner) declaredScope(scope string) setup.Scope {
	for _, s := range p.file.Registry {
		if s.Subject == scope {
			return s
		}
	}
	return setup.Scope{}
}

func (p *planner) declaredLevel(scope string) string { return p.declaredScope(scope).Compatibility }

func scopeStep(s setup.Scope, detail string) Step {
	if s.Subject == schemas.ContextOf(s.Subject) {
		return Step{Action: "update", Kind: "registry", Name: cmp.Or(s.Subject, "default"), Detail: detail}
	}
	return Step{Action: "update", Kind: "subject", Name: s.Subject, Detail: detail}
}

// inheritsFromFile reports whether the file may change what the registry reports for a scope without
// naming it. The scope "" does not show which of its settings are its own.
func (p *planner) inheritsFromFile(scope string) bool {
	return scope == "" && p.declaredScope(schemas.GlobalScope).Subject != "" && len(p.plan.Steps) > 0
}

func (p *planner) registryConfig(ctx context.Context, s setup.Scope) error {
	current, err := p.Registry.Config(ctx, s.Subject)
	if err != nil {
		return err
	}
	pending := maps.Clone(s.Fields)
	if !p.inheritsFromFile(s.Subject) {
		maps.DeleteFunc(pending, func(name string, value json.RawMessage) bool {
			return sameJSON(current[name], value) || strings.HasSuffix(name, "RuleSet") && schemas.SameRules(current[name], value)
		})
	}
	texts := map[string]string{}
	for name, value := range pending {
		texts[name] = strings.Trim(string(value), `"`)
	}
	if len(pending) == 0 {
		return nil
	}
	p.add(s.Place, scopeStep(s, pairs(texts)), func(ctx context.Context, _ *connection) error {
		return p.Registry.UpdateConfig(ctx, s.Subject, pending)
	})
	return p.checkWritable(ctx, s.Subject)
}

// endReadOnly plans a mode without which the registry would refuse the file's schemas and configs.
func (p *planner) endReadOnly(ctx context.Context, s setup.Scope) error {
	if s.Mode != schemas.ReadWriteMode {
		return nil
	}
	current, err := p.Registry.Mode(ctx, s.Subject)
	if err == nil && isReadOnly(current) {
		p.opened[s.Subject] = true
		p.setMode(s)
	}
	return err
}

// checkWritable fails for a scope that is read-only, and that the file keeps so. Its step would fail after others.
func (p *planner) checkWritable(ctx context.Context, scope string) error {
	var mode string
	for _, s := range []string{scope, schemas.ContextOf(scope), schemas.GlobalScope} {
		if own := p.plannedMode(ctx, s); mode == "" || own == "READONLY_OVERRIDE" {
			mode = own
		}
	}
	if isReadOnly(mode) {
		return fmt.Errorf("%s is in mode %s; to change it, first apply the file with mode READWRITE", cmp.Or(scope, "the registry"), mode)
	}
	return nil
}

// plannedMode returns a scope's own mode after endReadOnly. It is "" if that is unknown, and the step then finds out.
func (p *planner) plannedMode(ctx context.Context, scope string) string {
	switch {
	case p.opened[scope]:
		return schemas.ReadWriteMode
	case scope == "" && p.opened[schemas.GlobalScope]: // it reports the mode that it inherits as its own
		return ""
	case scope != "" && scope != schemas.GlobalScope && p.known.settings != nil && !p.known.settings[scope]:
		return ""
	}
	if _, read := p.modes[scope]; !read {
		p.modes[scope], _ = p.Registry.Mode(ctx, scope) // a user may change a subject without the right to read modes
	}
	return p.modes[scope]
}

func isReadOnly(mode string) bool { return strings.HasPrefix(mode, "READONLY") }

func (p *planner) setMode(s setup.Scope) {
	p.add(s.Place, scopeStep(s, "mode "+s.Mode), func(ctx context.Context, _ *connection) error { return p.Registry.SetMode(ctx, s.Subject, s.Mode) })
}

func (p *planner) registryMode(ctx context.Context, s setup.Scope) error {
	if s.Mode == "" || p.opened[s.Subject] {
		return nil
	}
	current, err := p.Registry.Mode(ctx, s.Subject)
	// An import takes its subject out of IMPORT mode.
	imports := s.Mode == schemas.ImportMode && len(p.plan.Steps) > 0
	if current != s.Mode || imports || p.inheritsFromFile(s.Subject) {
		p.setMode(s)
	}
	return err
}

func sameJSON(a, b json.RawMessage) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
