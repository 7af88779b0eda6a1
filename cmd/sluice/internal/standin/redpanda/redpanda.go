// Package redpanda lets Sluice replace Redpanda in a container. It translates the settings of `redpanda
// start` into Kafka configs, and serves the commands of rpk that health checks and init steps use.
// docs/start/redpanda.md describes both for users.
//
// The settings come from flags, variables, redpanda.yaml and .bootstrap.yaml.
// Every source becomes a Redpanda property first. Each step then takes the properties that it
// honours. One that no step has taken stops the start if it may concern security, and is otherwise
// ignored. Messages never repeat a property's value, which may be a secret.
package redpanda

import (
	"fmt"
	"strings"
)

// Start is the input of a translation.
type Start struct {
	Args     []string // after "redpanda start"
	Environ  []string // "NAME=value" pairs
	Hostname string
	// ReadFile returns a file's decoded text, or an error that matches fs.ErrNotExist.
	ReadFile func(name string) ([]byte, error)
}

// Settings is the result of a translation.
type Settings struct {
	Configs  map[string]string // Kafka configs
	DataDir  string            // empty unless data_directory is set
	Admin    string            // HOST:PORT of the admin port
	Client   string            // HOST:PORT of the first Kafka listener, for clients on this host
	Registry string            // likewise of the schema registry, or ""
	Proxy    []string          // the addresses at which clients expect the HTTP proxy
	SCRAM    []string          // initial credentials, in the syntax of --add-scram
	LogLevel string            // in the form of --log-level
	Warnings []string
}

// translation is the state that the steps of Translate share.
type translation struct {
	Settings
	start Start
	vars  map[string]string // the environment, by variable name
	// properties holds those that no step has taken yet, by path, such as "redpanda.node_id".
	properties map[string]any
	// listeners are the Kafka listeners. configureListeners sets at least one.
	listeners []endpoint
	// loginsEverywhere means that ACLs apply and every listener requires SASL.
	// configureLogins sets it.
	loginsEverywhere bool
}

// Translate derives the broker's settings. It has no side effects.
func Translate(s Start) (Settings, error) {
	t := &translation{start: s, vars: map[string]string{}, properties: map[string]any{}}
	t.Configs = map[string]string{
		"node.id":                      "0",
		"sluice.console.browsers.only": "true",
	}
	for _, variable := range s.Environ {
		name, value, _ := strings.Cut(variable, "=")
		t.vars[name] = value
	}
	for _, step := range []func() error{
		t.readSources, t.rejectSeeds, t.configureListeners, t.configureLogins, t.configureBootstrapUser,
		t.configureAdmin, t.configureRegistry, t.configureProxy, t.configurePlain, t.reviewRest,
	} {
		if err := step(); err != nil {
			return Settings{}, err
		}
	}
	return t.Settings, nil
}

func (t *translation) warnf(format string, args ...any) {
	t.Warnings = append(t.Warnings, fmt.Sprintf(format, args...))
}
