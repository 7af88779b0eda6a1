package imageenv

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	"sluice/broker/config"
)

// normalizeVariables drops the empty variables that count as unset, and applies renamed.
func (t *translation) normalizeVariables() error {
	for _, name := range unsetIfEmpty {
		if t.vars[name] == "" {
			delete(t.vars, name)
		}
	}
	for _, r := range renamed {
		value := t.vars[r.old]
		delete(t.vars, r.old)
		switch {
		case value == "":
		case t.vars[r.current] == "":
			t.vars[r.current] = value
		case t.vars[r.current] != value:
			t.warnf("no effect: %s: %s has another value, and wins", r.old, r.current)
		}
	}
	return nil
}

// readFileVariables resolves Bitnami's NAME_FILE form.
func (t *translation) readFileVariables() error {
	for _, name := range append([]string{"KAFKA_CFG_SASL_ENABLED_MECHANISMS"}, bitnamiVariables...) {
		if file := t.vars[name+"_FILE"]; file != "" {
			value, err := t.readText(file)
			if err != nil {
				return fmt.Errorf("%s_FILE: %w", name, err)
			}
			t.vars[name] = value
		}
		delete(t.vars, name+"_FILE")
	}
	return nil
}

func (t *translation) runCommands() error {
	for _, c := range commands {
		if t.vars[c.variable] == "" {
			continue
		}
		output, err := t.container.Shell(t.vars[c.variable])
		if err != nil {
			return fmt.Errorf("%s failed: %w", c.variable, err)
		}
		output = strings.TrimSpace(output)
		t.vars[c.target] = cmp.Or(t.vars[c.target], output)
		for name, value := range t.vars {
			if isConfig(name, value) {
				t.vars[name] = strings.ReplaceAll(value, "_{"+c.variable+"}", output)
			}
		}
	}
	return nil
}

// collectConfigs fills t.configs from the KAFKA_* variables and their aliases.
func (t *translation) collectConfigs() error {
	var environ []string
	for name, value := range t.vars {
		if isConfig(name, value) {
			environ = append(environ, name+"="+value)
		}
	}
	t.configs = config.FromEnv(environ)
	t.adaptSample()
	if t.configs["broker.id"] == "-1" { // asks ZooKeeper to generate an id
		delete(t.configs, "broker.id")
	}
	t.setDefault("node.id", t.get("broker.id"))
	for _, alias := range aliases {
		if !alias.generic || t.anySet(debeziumMarkers) {
			t.setDefault(alias.key, t.vars[alias.variable])
		}
	}
	return nil
}

func isConfig(name, value string) bool {
	isListed := slices.ContainsFunc(notConfigs, func(pattern string) bool { return matches(pattern, name) })
	serviceLink := strings.HasSuffix(name, "_PORT") && isServiceLink(value)
	return strings.HasPrefix(name, "KAFKA_") && !serviceLink &&
		!slices.Contains(bitnamiVariables, name) && !isListed && replacement(name) == ""
}

func matches(pattern, name string) bool {
	matched, _ := path.Match(pattern, name) // the patterns are valid
	return matched
}

func (t *translation) anySet(names []string) bool {
	return slices.ContainsFunc(names, func(name string) bool { return t.vars[name] != "" })
}
