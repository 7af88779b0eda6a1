package redpanda

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// addressFlags are the flags that hold addresses, with the variable that each defaults to.
var addressFlags = []struct{ flag, variable, property string }{
	{"kafka-addr", "REDPANDA_KAFKA_ADDRESS", "redpanda.kafka_api"},
	{"advertise-kafka-addr", "REDPANDA_ADVERTISE_KAFKA_ADDRESS", "redpanda.advertised_kafka_api"},
	{"schema-registry-addr", "REDPANDA_SCHEMA_REGISTRY_ADDRESS", "schema_registry.schema_registry_api"},
	{"pandaproxy-addr", "REDPANDA_PANDAPROXY_ADDRESS", "pandaproxy.pandaproxy_api"},
	{"advertise-pandaproxy-addr", "REDPANDA_ADVERTISE_PANDAPROXY_ADDRESS", "pandaproxy.advertised_pandaproxy_api"},
	{"rpc-addr", "REDPANDA_RPC_ADDRESS", "redpanda.rpc_server"},
	{"advertise-rpc-addr", "REDPANDA_ADVERTISE_RPC_ADDRESS", "redpanda.advertised_rpc_api"},
	{"seeds", "REDPANDA_SEEDS", "redpanda.seed_servers"},
}

// otherFlags are the remaining flags that take effect.
var otherFlags = []string{"config", "default-log-level", "node-id", "set"}

// ignoredFlags assign or check resources, or select defaults that the dev profile has already.
var ignoredFlags = []string{
	"abort-on-seastar-bad-alloc", "blocked-reactor-notify-ms", "check", "cpuset", "hugepages", "install-dir",
	"io-properties", "io-properties-file", "lock-memory", "logger-log-level", "max-io-requests", "mbind", "memory",
	"mode", "num-io-queues", "overprovisioned", "reactor-backend", "reserve-memory", "smp", "thread-affinity",
	"timeout", "tune", "unsafe-bypass-fsync", "verbose", "well-known-io",
}

var shortFlags = map[string]string{"-s": "--seeds", "-v": "--verbose", "-c": "--smp", "-m": "--memory"}

var logLevels = map[string]string{"": "info", "trace": "debug", "debug": "debug", "info": "info", "warn": "warn", "error": "error"}

// flags holds the values of each flag in order, by its name without dashes.
type flags map[string][]string

func (f flags) last(name string) string {
	if values := f[name]; len(values) > 0 {
		return values[len(values)-1]
	}
	return ""
}

// splitArgs separates flags and values that share an argument, such as "--smp 1 --memory 1G".
// Redpanda's image accepts them because its entry point splits words. Unlike there, a value may
// contain spaces.
func splitArgs(args []string) (words []string) {
	nextFlag := regexp.MustCompile(`\s+--`)
	flagAndValue := regexp.MustCompile(`(?s)^(-[^\s=]+)\s+(.+)$`)
	for _, arg := range args {
		for piece := range strings.SplitSeq(nextFlag.ReplaceAllString(arg, "\x00--"), "\x00") {
			piece = strings.TrimSpace(piece)
			if match := flagAndValue.FindStringSubmatch(piece); match != nil {
				words = append(words, match[1:]...)
			} else if piece != "" && piece != "--" {
				words = append(words, piece)
			}
		}
	}
	return words
}

// parseFlags accepts unknown flags, as rpk does. Their types are unknown, so a flag takes the next
// word unless that is a flag too.
func (t *translation) parseFlags() (flags, error) {
	parsed := flags{}
	words := splitArgs(t.start.Args)
	for i := 0; i < len(words); i++ {
		flag, value, hasValue := strings.Cut(words[i], "=")
		if long, ok := shortFlags[flag]; ok {
			flag = long
		}
		name, isFlag := strings.CutPrefix(flag, "--")
		if !isFlag {
			return nil, fmt.Errorf("unexpected argument %q: want a flag, such as --kafka-addr", flag)
		}
		if !hasValue && i+1 < len(words) && !strings.HasPrefix(words[i+1], "-") {
			i++
			value = words[i]
		}
		switch {
		case takesEffect(name) && value == "":
			return nil, fmt.Errorf("--%s needs a value", name)
		case takesEffect(name):
			parsed[name] = append(parsed[name], value)
		case slices.Contains(ignoredFlags, name):
		case concernsSecurity(name):
			return nil, fmt.Errorf("--%s is not supported, and may concern security: remove it", name)
		default:
			t.warnf("--%s is not supported, and is ignored", name)
		}
	}
	return parsed, nil
}

func takesEffect(name string) bool {
	for _, f := range addressFlags {
		if f.flag == name {
			return true
		}
	}
	return slices.Contains(otherFlags, name)
}
