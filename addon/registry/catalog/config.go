package catalog

import (
	"cmp"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"

	"sluice/addon/registry/requestjson"
	"sluice/addon/registry/schema"
)

const (
	strictPolicy  = "STRICT"
	lenientPolicy = "LENIENT"
)

// Config holds the settings of a scope: a subject, a context, or "" for the registry.
type Config struct {
	// Alias makes requests for this subject go to another.
	Alias              string `json:"alias,omitempty"`
	Normalize          *bool  `json:"normalize,omitempty"`
	ValidateFields     *bool  `json:"validateFields,omitempty"`
	ValidateNewSchemas *bool  `json:"validateNewSchemas,omitempty"`
	Level              Level  `json:"compatibilityLevel,omitempty"`
	Policy             string `json:"compatibilityPolicy,omitempty"`
	// Group names a metadata property. Only versions with the same value of it are compared.
	Group            string       `json:"compatibilityGroup,omitempty"`
	DefaultMetadata  *Annotations `json:"defaultMetadata,omitempty"`
	OverrideMetadata *Annotations `json:"overrideMetadata,omitempty"`
	DefaultRules     *Rules       `json:"defaultRuleSet,omitempty"`
	OverrideRules    *Rules       `json:"overrideRuleSet,omitempty"`
}

func (c Config) normalizes() bool { return c.Normalize != nil && *c.Normalize }

func (c Config) validatesFields() bool { return c.ValidateFields != nil && *c.ValidateFields }

// addsToVersions reports whether a new version gets metadata or rules from the config.
func (c Config) addsToVersions() bool {
	return cmp.Or(c.DefaultMetadata, c.OverrideMetadata) != nil || cmp.Or(c.DefaultRules, c.OverrideRules) != nil
}

func (c Config) validatesNewSchemas() bool {
	return c.ValidateNewSchemas == nil || *c.ValidateNewSchemas
}

// over returns c with its unset fields taken from base. An alias is not inherited.
func (c Config) over(base Config) Config {
	return Config{
		Alias: c.Alias, Normalize: cmp.Or(c.Normalize, base.Normalize), ValidateNewSchemas: cmp.Or(c.ValidateNewSchemas, base.ValidateNewSchemas),
		Level: cmp.Or(c.Level, base.Level), Policy: cmp.Or(c.Policy, base.Policy), Group: cmp.Or(c.Group, base.Group),
		DefaultMetadata: cmp.Or(c.DefaultMetadata, base.DefaultMetadata), OverrideMetadata: cmp.Or(c.OverrideMetadata, base.OverrideMetadata),
		DefaultRules: cmp.Or(c.DefaultRules, base.DefaultRules), OverrideRules: cmp.Or(c.OverrideRules, base.OverrideRules),
		ValidateFields: cmp.Or(c.ValidateFields, base.ValidateFields),
	}
}

// scopesOf returns the scopes that apply to one, the most specific first. The registry's own settings
// are those of the default context, so they do not reach into other contexts.
func scopesOf(scope string) [3]string {
	return [...]string{scope, Qualify(ContextOf(scope), ""), globalScope}
}

// EffectiveConfig returns the config that applies to a scope. It has a level.
func (c *Catalog) EffectiveConfig(scope string) (config Config) {
	config.Alias = c.configs.get(scope).Alias
	for _, s := range scopesOf(scope) {
		config = config.over(c.configs.get(s))
	}
	return config.over(Config{Level: DefaultLevel})
}

// Config returns a scope's own config. The registry always has one.
func (c *Catalog) Config(scope string) (Config, error) {
	config, found := c.configs.lookUp(scope)
	if !found && scope != "" && scope != globalScope {
		return config, Errorf(NoSubjectConfig, "Subject '%s' does not have subject-level compatibility configured", scope)
	}
	config.Level = c.EffectiveConfig(scope).Level
	return config, nil
}

// Dealias returns the subject that requests for a subject go to.
func (c *Catalog) Dealias(subject string) string {
	if alias := c.configs.get(subject).Alias; alias != "" {
		return Within(ContextOf(subject), alias)
	}
	return subject
}

// Aliases returns, by the subject that they stand for, the sorted aliases that begin with a prefix.
func (c *Catalog) Aliases(prefix string) map[string][]string {
	aliases := map[string][]string{}
	for scope, config := range entriesOf(&c.configs) {
		if config.Alias != "" && !IsContext(scope) && hasPrefix(scope, prefix) {
			subject := c.Dealias(scope)
			aliases[subject] = append(aliases[subject], scope)
		}
	}
	for _, list := range aliases {
		slices.Sort(list)
	}
	return aliases
}

// ConfigUpdate holds the fields that a request names. A null resets the field.
type ConfigUpdate map[string]json.RawMessage

// UpdatedConfig is a config as the response to an update spells it.
type UpdatedConfig struct {
	Config       // without its level
	Level  Level `json:"compatibility,omitempty"`
}

// String returns the config as JSON.
func (u UpdatedConfig) String() string { return string(encode(u)) }

// Configure changes a scope's config, and returns the result. As in Confluent's server, an invalid value
// is reported before a read-only mode.
func (c *Catalog) Configure(scope string, update ConfigUpdate) (UpdatedConfig, []Record, error) {
	config, invalid := update.applyTo(c.configs.get(scope))
	if err := cmp.Or(invalid, checkScope(scope), c.checkWritable(scope), c.checkRoom()); err != nil {
		return UpdatedConfig{}, nil, err
	}
	updated := UpdatedConfig{config, config.Level}
	updated.Config.Level = ""
	return updated, c.put(key{Type: configKey, Subject: scope}, configValue{scope, config}), nil
}

// setters returns the function that applies each field of an update. The level also has the name under
// which a read returns it. That one sorts last, so it must yield to the other.
func (u ConfigUpdate) setters(config *Config) map[string]func(json.RawMessage) error {
	setLevel := replace(&config.Level)
	if u["compatibility"] != nil || !u.sets("compatibilityLevel") {
		setLevel = replace(new(Level))
	}
	return map[string]func(json.RawMessage) error{
		"alias": replace(&config.Alias), "normalize": replace(&config.Normalize),
		"validateFields": replace(&config.ValidateFields), "validateNewSchemas": replace(&config.ValidateNewSchemas),
		"compatibility": replace(&config.Level), "compatibilityLevel": setLevel,
		"compatibilityPolicy": replace(&config.Policy), "compatibilityGroup": replace(&config.Group),
		"defaultMetadata": replace(&config.DefaultMetadata), "overrideMetadata": replace(&config.OverrideMetadata),
		"defaultRuleSet": replaceRules(&config.DefaultRules), "overrideRuleSet": replaceRules(&config.OverrideRules),
	}
}

// Unknown returns the sorted names of the fields that have a value, and that a config lacks.
func (u ConfigUpdate) Unknown() []string {
	known := u.setters(new(Config))
	return slices.DeleteFunc(slices.Sorted(maps.Keys(u)), func(name string) bool { return known[name] != nil || !u.sets(name) })
}

func (u ConfigUpdate) applyTo(config Config) (Config, error) {
	setters := u.setters(&config)
	if unknown := u.Unknown(); len(unknown) > 0 && len(unknown) == len(u) { // a misspelling, which would change nothing
		return config, Errorf(InvalidConfig, "Invalid config: %q is unknown. The fields are %s.",
			schema.Abbreviate(unknown[0]), strings.Join(slices.Sorted(maps.Keys(setters)), ", "))
	}
	for _, name := range slices.Sorted(maps.Keys(u)) {
		set := setters[name]
		if set == nil {
			continue
		}
		switch err := set(u[name]); {
		case errors.As(err, new(*Error)):
			return config, err
		case err != nil:
			return config, Errorf(InvalidConfig, "Invalid config: %s has the wrong type", name)
		}
	}
	config.Level = Level(strings.ToUpper(string(config.Level)))
	config.Policy = strings.ToUpper(config.Policy)
	if _, known := levels[config.Level]; !known && (u.sets("compatibility") || u["compatibility"] == nil && u.sets("compatibilityLevel")) {
		return config, Errorf(InvalidConfig, "Invalid compatibility level. Valid values are none, backward, forward, full, backward_transitive, forward_transitive, and full_transitive")
	}
	if config.Policy != strictPolicy && config.Policy != lenientPolicy && u.sets("compatibilityPolicy") {
		return config, Errorf(InvalidConfig, "Invalid compatibility policy. Valid values are strict and lenient")
	}
	return config, nil
}

func (u ConfigUpdate) sets(name string) bool { return u[name] != nil && string(u[name]) != "null" }

// replace returns a function that decodes into a fresh value, because the old one is shared.
func replace[T any](field *T) func(json.RawMessage) error {
	return func(data json.RawMessage) error {
		var value T
		err := requestjson.Unmarshal(data, &value)
		*field = value
		return err
	}
}

// replaceRules takes a set without rules for none.
func replaceRules(field **Rules) func(json.RawMessage) error {
	return func(data json.RawMessage) error {
		rules, err := parseRules(data)
		*field = nil
		if len(rules.all()) > 0 {
			*field = rules
		}
		return cmp.Or(err, rules.check())
	}
}

// DeleteConfig removes a scope's config, and returns what it was.
func (c *Catalog) DeleteConfig(scope string) (Config, []Record, error) {
	config, err := c.Config(scope)
	if err != nil {
		return config, nil, subjectNotFound(scope)
	}
	if err := c.checkWritable(scope); err != nil {
		return config, nil, err
	}
	return config, c.remove(key{Type: configKey, Subject: scope}), nil
}

// ScopesWithSettings returns the scopes that have a config or a mode of their own, sorted.
func (c *Catalog) ScopesWithSettings() (scopes []string) {
	for scope := range entriesOf(&c.configs) {
		scopes = append(scopes, scope)
	}
	for scope := range entriesOf(&c.modes) {
		scopes = append(scopes, scope)
	}
	slices.Sort(scopes)
	return slices.Compact(scopes)
}
