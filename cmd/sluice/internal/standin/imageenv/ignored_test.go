package imageenv

import (
	"strings"
	"testing"

	"sluice/broker/config"
)

func TestSettingsWithoutEffect_AreNamed(t *testing.T) {
	for variable, want := range (pairs{
		"KAFKA_JMX_PORT=9999":             "KAFKA_JMX_PORT: there is no JMX; Prometheus can scrape /metrics",
		"JMX_PORT=9999":                   "JMX_PORT: there is no JMX",
		"KAFKA_HEAP_OPTS=-Xmx1g":          "KAFKA_HEAP_OPTS: there is no JVM",
		"KAFKA_LOG4J_LOGGERS=kafka=WARN":  "--log-level",
		"KAFKA_CFG_JMX_PORT=9999":         "KAFKA_CFG_JMX_PORT: there is no JMX",
		"KAFKA_REST_LISTENERS=secret":     "KAFKA_REST_LISTENERS: there is no REST proxy",
		"KAFKA_EXTRA_FLAGS=secret":        "KAFKA_EXTRA_FLAGS: pass --set",
		"KAFKA_MAX_MESSAGE_BYTES=1":       "use KAFKA_MESSAGE_MAX_BYTES",
		"KAFKA_BROKER_PASSWORD=secret":    "use KAFKA_CLIENT_PASSWORDS",
		"LOG_DIR=/logs":                   "LOG_DIR: the broker logs to",
		"CLASSPATH=/secret.jar":           "CLASSPATH: there is no JVM",
		"KAFKA_VERSION=2.8.1":             "SLUICE_KAFKA_VERSION",
		"SLUICE_KAFKA_VERSON=secret":      "SLUICE_KAFKA_VERSON: did you mean SLUICE_KAFKA_VERSION?",
		"KAFKA_RACK_COMMAND=secret":       "KAFKA_RACK_COMMAND",
		"KAFKA_ZOOKEEPER_PASSWORD=secret": "zookeeper.password",
		"KAFKA_OPTS=-Djava.security.auth.login.config=/jaas -javaagent:/secret.jar=7071:/a.yml": "no effect: -javaagent in KAFKA_OPTS: there is no JMX",
		`KAFKA_OPTS=-Dzookeeper.password="a -secret" secret`:                                    "no effect: -Dzookeeper.password in KAFKA_OPTS: ",
	}) {
		s, err := translate(nil, variable)
		if err != nil || len(s.Warnings) != 1 || !strings.Contains(s.Warnings[0], want) || strings.Contains(s.Warnings[0], "secret") {
			t.Errorf("%s: got %q, %v; want %s", variable, s.Warnings, err, want)
		}
	}
}

// The broker drops these variables without a word, so the image must name them.
func TestVariablesOfTheJVM_HaveAReplacement(t *testing.T) {
	for _, name := range []string{
		"KAFKA_VERSION", "KAFKA_HEAP_OPTS", "KAFKA_LOG4J_OPTS", "KAFKA_JMX_OPTS", "KAFKA_JVM_PERFORMANCE_OPTS", "KAFKA_GC_LOG_OPTS",
		"KAFKA_LOG4J_ROOT_LOGLEVEL", "KAFKA_LOG4J_LOGGERS", "KAFKA_TOOLS_LOG4J_LOGLEVEL", "KAFKA_JMX_HOSTNAME", "KAFKA_JMX_PORT",
	} {
		if len(config.FromEnv([]string{name + "=x"})) > 0 || replacement(name) == "" {
			t.Errorf("%s is a config, or has no replacement", name)
		}
	}
}

func TestOwnVariables_AreNotTakenForMisspeltOnes(t *testing.T) {
	for _, name := range []string{"SLUICE_INIT", "SLUICE_PORT", "SLUICE_SERVICE_HOST", "SLUICE_PASSWORD", "SLUICE_SCHEMA_REGISTRY_URL", "SLUICE_TLS"} {
		if instead := replacement(name); instead != "" {
			t.Errorf("%s: %s", name, instead)
		}
	}
}

func TestZooKeeperSettings_SelectTheLenientConfigs(t *testing.T) {
	for env, want := range (pairs{
		"KAFKA_ZOOKEEPER_CONNECT=z":                                    "true",
		"KAFKA_ZOOKEEPER_CONNECT=z KAFKA_SLUICE_LENIENT_CONFIGS=false": "false",
		"KAFKA_NODE_ID=1":                                              "",
	}) {
		s, err := translate(nil, strings.Fields(env)...)
		if got := config.FromEnv(s.Environ)[config.LenientKey]; err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", env, got, err, want)
		}
	}
}

func TestVariablesThatBitnamisFormOverrides_AreNamed(t *testing.T) {
	for env, want := range (pairs{
		"KAFKA_NUM_PARTITIONS=4 KAFKA_CFG_NUM_PARTITIONS=3": "no effect: KAFKA_NUM_PARTITIONS: KAFKA_CFG_NUM_PARTITIONS has another value, and wins",
		"KAFKA_NUM_PARTITIONS=3 KAFKA_CFG_NUM_PARTITIONS=3": "",
	}) {
		s, err := translate(nil, strings.Fields(env)...)
		if got := strings.Join(s.Warnings, "; "); err != nil || got != want {
			t.Errorf("%s: got %q, %v; want %q", env, got, err, want)
		}
	}
}
