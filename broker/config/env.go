package config

import (
	"maps"
	"regexp"
	"slices"
	"strings"
)

// notConfigs are the KAFKA_ variables that the apache/kafka image and Kafka's scripts use for the
// installation, the JVM and its logging.
var notConfigs = map[string]bool{
	"KAFKA_HOME":                 true,
	"KAFKA_VERSION":              true,
	"KAFKA_HEAP_OPTS":            true,
	"KAFKA_LOG4J_OPTS":           true,
	"KAFKA_OPTS":                 true,
	"KAFKA_JMX_OPTS":             true,
	"KAFKA_JVM_PERFORMANCE_OPTS": true,
	"KAFKA_GC_LOG_OPTS":          true,
	"KAFKA_LOG4J_ROOT_LOGLEVEL":  true,
	"KAFKA_LOG4J_LOGGERS":        true,
	"KAFKA_TOOLS_LOG4J_LOGLEVEL": true,
	"KAFKA_JMX_HOSTNAME":         true,
	"KAFKA_JMX_PORT":             true,
}

var advertisedHost = regexp.MustCompile(`://(\[[^\]]*\]|[^:,]*):`)

// FromEnv maps the KAFKA_ variables among environ ("NAME=value") to keys as the apache/kafka image
// does: KAFKA_NODE_ID is node.id; two underscores stand for one, three for a dash. Like the image,
// it derives listeners from advertised.listeners when only that is given. Bitnami's KAFKA_CFG_X
// counts as KAFKA_X, and wins over it.
func FromEnv(environ []string) map[string]string {
	values, bitnami := make(map[string]string), make(map[string]string)
	for _, variable := range environ {
		name, text, ok := strings.Cut(variable, "=")
		rest, ours := strings.CutPrefix(name, "KAFKA_")
		if !ok || !ours || rest == "" || notConfigs[name] {
			continue
		}
		if key, ok := strings.CutPrefix(rest, "CFG_"); ok {
			bitnami[envKey(key)] = text
		} else {
			values[envKey(rest)] = text
		}
	}
	maps.Copy(values, bitnami)
	if advertised := values["advertised.listeners"]; advertised != "" && values["listeners"] == "" && values["process.roles"] != "controller" {
		values["listeners"] = advertisedHost.ReplaceAllString(advertised, "://0.0.0.0:")
	}
	return values
}

func envKey(name string) string {
	return strings.NewReplacer("___", "-", "__", "_", "_", ".").Replace(strings.ToLower(name))
}

// nodeKeys are the keys of which an environment that is written for a broker has at least one.
var nodeKeys = []string{"node.id", "broker.id", "process.roles", "listeners", "advertised.listeners"}

// sharesEnv reports whether Env may have the variables of an application in the same shell or CI job.
// Beside a file or a node's own variables, an unusable one is more likely a mistake.
func (s Sources) sharesEnv() bool {
	return len(s.File) == 0 && !slices.ContainsFunc(nodeKeys, func(key string) bool { return s.Env[key] != "" })
}

// brokerEnv returns Env without a producer's name for no compression, which would stop the start.
func (s Sources) brokerEnv() map[string]string {
	env := maps.Clone(s.Env)
	if s.sharesEnv() && strings.EqualFold(env["compression.type"], "none") {
		delete(env, "compression.type")
	}
	return env
}
