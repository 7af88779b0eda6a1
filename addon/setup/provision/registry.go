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
	if len(pending) > 0 {
		p.add(s.Place, scopeStep(s, pairs(texts)), func(ctx context.Context, _ *connection) error {
			return p.Registry.UpdateConfig(ctx, s.Subject, pending)
		})
	}
	return nil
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

// checkWritable fails for a subject that is read-only, and that the file keeps so. Its step would fail after others.
func (p *planner) checkWritable(ctx context.Context, subject string) error {
	for _, scope := range []string{subject, schemas.ContextOf(subject)} {
		declared := p.declaredScope(scope).Mode
		if declared == "" {
			continue
		}
		if !isReadOnly(declared) {
			return nil
		}
		own, err := p.Registry.Mode(ctx, subject) // it overrides that of the context
		if err == nil && own == "" && scope != subject {
			own, err = p.Registry.Mode(ctx, scope)
		}
		if isReadOnly(own) {
			return fmt.Errorf("subject %s is in mode %s; to add a version, first apply the file with mode READWRITE", subject, own)
		}
		return err
	}
	return nil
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
