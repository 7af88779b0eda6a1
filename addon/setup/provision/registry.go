package provision

// The configs and modes of a registry.

import (
	"cmp"
	"context"
	"encoding/json"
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
	if len(pending) > 0 {
		p.add(s.Place, scopeStep(s, pairs(texts)), func(ctx context.Context, _ *connection) error {
			return p.Registry.UpdateConfig(ctx, s.Subject, pending)
		})
	}
	return nil
}

func (p *planner) registryMode(ctx context.Context, s setup.Scope) error {
	if s.Mode == "" {
		return nil
	}
	current, err := p.Registry.Mode(ctx, s.Subject)
	// An import takes its subject out of IMPORT mode.
	imports := s.Mode == schemas.ImportMode && len(p.plan.Steps) > 0
	if current != s.Mode || imports || p.inheritsFromFile(s.Subject) {
		p.add(s.Place, scopeStep(s, "mode "+s.Mode), func(ctx context.Context, _ *connection) error { return p.Registry.SetMode(ctx, s.Subject, s.Mode) })
	}
	return err
}

func sameJSON(a, b json.RawMessage) bool {
	var x, y any
	return json.Unmarshal(a, &x) == nil && json.Unmarshal(b, &y) == nil && reflect.DeepEqual(x, y)
}
