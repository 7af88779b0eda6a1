package catalog

// Rules tell serializers to check, transform or encrypt data. The registry stores them and runs none.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"
	"unicode"

	"sluice/addon/registry/requestjson"
	"sluice/addon/registry/schema"
)

// Rules are the rule set of a version or a config. A nil pointer has none, and stored ones are immutable.
type Rules struct {
	Migration []Rule `json:"migrationRules,omitempty"`
	Domain    []Rule `json:"domainRules,omitempty"`
	Encoding  []Rule `json:"encodingRules,omitempty"`
	EnableAt  string `json:"enableAt,omitempty"`
}

// Rule is one rule, with the fields of the registry's API.
type Rule struct {
	Name      string            `json:"name"`
	Doc       string            `json:"doc,omitempty"`
	Kind      string            `json:"kind"`
	Mode      string            `json:"mode"`
	Type      string            `json:"type"`
	Tags      []string          `json:"tags,omitempty"`
	Params    map[string]string `json:"params,omitempty"`
	Expr      string            `json:"expr,omitempty"`
	OnSuccess string            `json:"onSuccess,omitempty"`
	OnFailure string            `json:"onFailure,omitempty"`
	Disabled  bool              `json:"disabled"`
}

// parseRules returns nil for an absent rule set, and fills in the defaults of any other.
func parseRules(data json.RawMessage) (*Rules, error) {
	var r *Rules
	if len(data) == 0 {
		return nil, nil
	}
	if err := requestjson.Unmarshal(data, &r); err != nil {
		return nil, Errorf(InvalidRules, "Invalid rule set: %v", err)
	}
	if r == nil {
		return nil, nil
	}
	for _, list := range [][]Rule{r.Migration, r.Domain, r.Encoding} {
		for i := range list {
			list[i].Kind = cmp.Or(list[i].Kind, "TRANSFORM")
			list[i].Mode = cmp.Or(list[i].Mode, "WRITEREAD")
			list[i].Tags = sortedSet(list[i].Tags)
		}
	}
	return r, nil
}

// rules returns those of a stored definition. A rule set that only another registry can read counts as none.
func (d *Definition) rules() *Rules {
	r, _ := parseRules(d.RuleSet)
	return r
}

// HasRule reports whether the definition has a rule of a type, such as ENCRYPT.
func (d *Definition) HasRule(ruleType string) bool {
	return slices.ContainsFunc(d.rules().all(), func(r Rule) bool { return r.Type == ruleType })
}

func (r *Rules) all() []Rule {
	if r == nil {
		return nil
	}
	return slices.Concat(r.Migration, r.Domain, r.Encoding)
}

// text returns the rules as a version stores them, or nil if there are none.
func (r *Rules) text() json.RawMessage {
	if len(r.all()) == 0 {
		return nil
	}
	return encode(r)
}

func (r *Rules) equal(o *Rules) bool { return bytes.Equal(r.text(), o.text()) }

// check refuses what would make every Java client fail to read the version.
func (r *Rules) check() error {
	if r == nil {
		return nil
	}
	if !slices.Contains([]string{"", "ALL", "CLIENT", "GATEWAY", "SERVER", "NONE"}, r.EnableAt) {
		return Errorf(InvalidRules, "Invalid rule set: enableAt cannot be %q", schema.Abbreviate(r.EnableAt))
	}
	named := map[string]bool{}
	for i, rule := range r.all() {
		modes := []string{"WRITE", "READ", "WRITEREAD"}
		if i < len(r.Migration) {
			modes = []string{"UPGRADE", "DOWNGRADE", "UPDOWN"}
		}
		fault := rule.fault(modes)
		if named[rule.Name] {
			fault = "another rule has that name"
		}
		if fault != "" {
			return Errorf(InvalidRules, "Invalid rule %q: %s", schema.Abbreviate(rule.Name), fault)
		}
		named[rule.Name] = true
	}
	return nil
}

const maxRuleNameBytes = 256

// fault returns why a rule is invalid, or "". The last of its list's modes covers both directions.
func (r *Rule) fault(modes []string) string {
	switch {
	case !isRuleName(r.Name):
		return fmt.Sprintf("a name has up to %d letters, digits, _ and -, and begins with a letter or _", maxRuleNameBytes)
	case r.Type == "":
		return "it has no type"
	case r.Kind != "TRANSFORM" && r.Kind != "CONDITION":
		return "its kind must be TRANSFORM or CONDITION"
	case !slices.Contains(modes, r.Mode):
		return "its mode must be one of " + strings.Join(modes, ", ")
	case r.Mode != modes[len(modes)-1] && strings.Contains(r.OnSuccess+r.OnFailure, ","):
		return "only a rule for both directions can have two actions"
	}
	return ""
}

func isRuleName(name string) bool {
	for i, c := range name {
		if c != '_' && !unicode.IsLetter(c) && (i == 0 || c != '-' && !unicode.IsDigit(c)) {
			return false
		}
	}
	return name != "" && len(name) <= maxRuleNameBytes
}

// mergeRules returns the union of the layers, or nil if all are nil. A later layer's rule replaces an
// earlier one of its name.
func mergeRules(layers ...*Rules) (merged *Rules) {
	for _, layer := range layers {
		if layer == nil {
			continue
		}
		var names []string
		for _, rule := range layer.all() {
			names = append(names, rule.Name)
		}
		kept := merged.without(names)
		merged = &Rules{
			Migration: append(kept.Migration, layer.Migration...), Domain: append(kept.Domain, layer.Domain...),
			Encoding: append(kept.Encoding, layer.Encoding...), EnableAt: cmp.Or(layer.EnableAt, kept.EnableAt),
		}
	}
	return merged
}

// without returns a copy that is not nil.
func (r *Rules) without(names []string) *Rules {
	if r == nil {
		return &Rules{}
	}
	unwanted := map[string]bool{}
	for _, name := range names {
		unwanted[name] = true
	}
	keep := func(list []Rule) []Rule {
		return slices.DeleteFunc(slices.Clone(list), func(rule Rule) bool { return unwanted[rule.Name] })
	}
	return &Rules{keep(r.Migration), keep(r.Domain), keep(r.Encoding), r.EnableAt}
}

// hashed returns the texts that the rules add to a GUID, in the order that the API defines.
func (r *Rules) hashed() []string {
	if len(r.all()) == 0 {
		return nil
	}
	texts := []string{"\x01"}
	for _, rule := range r.all() {
		texts = append(append(texts, rule.Name, rule.Doc, rule.Kind, rule.Mode, rule.Type), rule.Tags...)
		for _, name := range slices.Sorted(maps.Keys(rule.Params)) {
			texts = append(texts, name, rule.Params[name])
		}
		texts = append(texts, rule.Expr, rule.OnSuccess, rule.OnFailure)
		if rule.Disabled {
			texts = append(texts, "\x01")
		}
	}
	return append(texts, r.EnableAt)
}
