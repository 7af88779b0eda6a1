package redpanda

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
)

const (
	defaultConfigFile = "/etc/redpanda/redpanda.yaml"
	bootstrapFile     = ".bootstrap.yaml" // beside the config file
)

// sections are the top-level keys of redpanda.yaml whose entries are properties.
var sections = []string{"redpanda", "schema_registry", "schema_registry_client", "pandaproxy", "pandaproxy_client", "rpk"}

// readSources fills t.properties. A later source wins: .bootstrap.yaml, redpanda.yaml, --set, the
// variables, the other flags.
func (t *translation) readSources() error {
	given, err := t.parseFlags()
	if err != nil {
		return err
	}
	if err := t.readFiles(given.last("config")); err != nil {
		return err
	}
	for _, pair := range given["set"] {
		if err := t.applySet(pair); err != nil {
			return err
		}
	}
	for _, f := range addressFlags {
		if list := cmp.Or(strings.Join(given[f.flag], ","), t.vars[f.variable]); list != "" {
			if err := t.replaceEndpoints(f.property, list); err != nil {
				return fmt.Errorf("--%s ($%s): %w", f.flag, f.variable, err)
			}
		}
	}
	if id := given.last("node-id"); id != "" {
		t.properties["redpanda.node_id"] = id
	}
	t.LogLevel = logLevels[strings.ToLower(given.last("default-log-level"))]
	if t.LogLevel == "" {
		return errors.New("--default-log-level: want trace, debug, info, warn or error")
	}
	return nil
}

func (t *translation) readFiles(named string) error {
	file := cmp.Or(named, defaultConfigFile)
	cluster, err := t.readYAML(filepath.Join(filepath.Dir(file), bootstrapFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	node, err := t.readYAML(file)
	if err != nil && (named != "" || !errors.Is(err, fs.ErrNotExist)) {
		return err
	}
	t.setProperty("redpanda", cluster)
	for key, value := range node {
		t.setProperty(key, value)
	}
	return nil
}

func (t *translation) readYAML(name string) (values map[string]any, err error) {
	text, err := t.start.ReadFile(name)
	if err != nil {
		return nil, err
	}
	if err := yaml.Unmarshal(text, &values); err != nil {
		return nil, fmt.Errorf("%s: %w", name, err)
	}
	return values, nil
}

// setProperty sets a property, or each property of a section.
func (t *translation) setProperty(path string, value any) {
	entries, isMap := value.(map[string]any)
	if !isMap || !slices.Contains(sections, path) {
		t.properties[path] = value
		return
	}
	for key, entry := range entries {
		t.properties[path+"."+key] = entry
	}
}

// applySet applies one --set. The value is YAML. A path may go on into a property, as in
// redpanda.kafka_api[0].port.
func (t *translation) applySet(pair string) error {
	path, text, ok := strings.Cut(pair, "=")
	steps := regexp.MustCompile(`[^.\[\]\s]+`).FindAllString(path, -1)
	if !ok || len(steps) == 0 {
		return fmt.Errorf("--set %s: want KEY=VALUE", path)
	}
	var value any
	if yaml.Unmarshal([]byte(text), &value) != nil {
		return fmt.Errorf("--set %s: the value is not valid YAML or JSON", path)
	}
	depth := min(len(steps), 2)
	property := strings.Join(steps[:depth], ".")
	value, err := setWithin(t.properties[property], steps[depth:], value)
	if err != nil {
		return fmt.Errorf("--set %s: %w", path, err)
	}
	t.setProperty(property, value)
	return nil
}

// setWithin returns current with value at the end of steps. As in rpk, a list may grow by one, and
// a list without an index stands for its first item.
func setWithin(current any, steps []string, value any) (any, error) {
	if len(steps) == 0 {
		return value, nil
	}
	list, isList := current.([]any)
	index, err := strconv.ParseUint(steps[0], 10, 16)
	if err != nil && !isList {
		fields := map[string]any{}
		old, _ := current.(map[string]any)
		maps.Copy(fields, old)
		fields[steps[0]], err = setWithin(fields[steps[0]], steps[1:], value)
		return fields, err
	}
	if err == nil {
		steps = steps[1:]
	} else {
		index = 0
	}
	if !isList && current != nil {
		list = []any{current}
	}
	if int(index) > len(list) {
		return nil, fmt.Errorf("the list has %d items, so the index %d leaves a gap", len(list), index)
	}
	if int(index) == len(list) {
		list = append(list, nil)
	}
	list[index], err = setWithin(list[index], steps, value)
	return list, err
}

// take removes a property and decodes it. An unset property leaves target as it is.
func (t *translation) take(path string, target any) error {
	value := t.properties[path]
	delete(t.properties, path)
	if value == nil {
		return nil
	}
	var node yaml.Node
	if err := node.Encode(value); err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	unquote(&node)
	text, err := yaml.Marshal(&node) // only a Decoder can reject unknown fields
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	decoder := yaml.NewDecoder(strings.NewReader(string(text)))
	decoder.KnownFields(true) // a misspelt require_client_auth must not be dropped
	if err := decoder.Decode(target); err != nil {
		return fmt.Errorf("%s has a value of the wrong type, or an unknown field%s", path, unknownField(err))
	}
	return nil
}

// unquote lets quoted numbers and booleans decode as such, as Redpanda does. They still decode as text.
func unquote(node *yaml.Node) {
	if _, err := strconv.Atoi(node.Value); err == nil || node.Value == "true" || node.Value == "false" {
		node.Tag = ""
		node.Style = 0
	}
	for _, child := range node.Content {
		unquote(child)
	}
}

// unknownField extracts a field's name from a decoding error, whose text may also quote a value.
func unknownField(err error) string {
	if match := regexp.MustCompile(`field (\S+) not found`).FindStringSubmatch(err.Error()); match != nil {
		return ": " + match[1]
	}
	return ""
}

// takeList is take for a property that holds one item or a list.
func takeList[T any](t *translation, path string) (items []T, err error) {
	switch value := t.properties[path].(type) {
	case nil, []any, []T:
	default:
		t.properties[path] = []any{value}
	}
	err = t.take(path, &items)
	return items, err
}
