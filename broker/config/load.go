package config

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/replication/isr"
)

// Sources are the inputs of Load, in order of precedence: Overrides, Env, File, Profile. A higher
// source wins even if it uses a synonym, such as log.retention.hours for log.retention.ms.
type Sources struct {
	Overrides map[string]string // --set and flags: an unknown key here is an error
	Flags     map[string]string // the flag behind a key of Overrides, if not --set
	Env       map[string]string // as FromEnv returns it
	File      map[string]string // as ParseProperties returns it
	Profile   map[string]string // as DevProfile returns it
	Environ   []string          // "NAME=value" pairs for the environment config provider
}

// Names of sources in warnings and errors.
const (
	sourceOverrides = "--set"
	sourceEnv       = "the environment"
	sourceFile      = "the properties file"
	sourceProfile   = "the dev profile"
	sourceDynamic   = "the dynamic configs"
)

// Warning is a config problem that does not prevent startup.
type Warning struct {
	Key     string
	Source  string // such as "the environment"
	Message string // a sentence without Key and Source
}

// KeyError is a config problem that prevents startup.
type KeyError struct {
	Key     string
	Value   string // empty for sensitive keys
	Source  string // empty when the key was not given at all
	Message string
}

func (e *KeyError) Error() string {
	switch {
	case e.Source == "":
		return fmt.Sprintf("%s: %s", e.Key, e.Message)
	case e.Value == "":
		return fmt.Sprintf("%s (from %s): %s", e.Key, e.Source, e.Message)
	default:
		return fmt.Sprintf("%s=%s (from %s): %s", e.Key, e.Value, e.Source, e.Message)
	}
}

// layers holds the raw values behind a snapshot.
type layers struct {
	static  map[string]string // all sources, merged
	origin  map[string]string // the source of each key of static
	cluster map[string]string // dynamic, for all brokers
	own     map[string]string // dynamic, for this broker
	set     map[string]string // the effective values: static, cluster and own, merged
	runtime Runtime
	release release // from static

	clusterChoseMinISR bool // cluster has a min.insync.replicas other than isr.StoredDefault
}

// Load merges the sources, validates each value and the rules between them, and returns the
// snapshot. Its error joins one *KeyError per invalid key.
func Load(sources Sources) (*Broker, []Warning, error) {
	l := layers{static: make(map[string]string), origin: make(map[string]string)}
	var warnings []Warning
	var errs []error
	ranked := []struct {
		name   string
		values map[string]string
	}{{sourceProfile, sources.Profile}, {sourceFile, sources.File}, {sourceEnv, sources.brokerEnv()}, {sourceOverrides, sources.Overrides}}
	merged := map[string]string{}
	for _, s := range ranked {
		maps.Copy(merged, s.values)
	}
	l.release = releaseOf(merged) // first, because it decides which keys are known
	for _, s := range ranked {
		for _, key := range slices.Sorted(maps.Keys(s.values)) {
			row := l.release.brokerRow(key)
			switch {
			case row == nil && pluginKey(key):
			case row == nil && s.name == sourceEnv && sources.sharesEnv() && !resemblesConfig(key):
			case row == nil && s.name == sourceOverrides:
				errs = append(errs, &KeyError{Key: key, Source: sourceOverrides, Message: unknownKey(key)})
				continue
			case row == nil:
				warnings = append(warnings, Warning{Key: key, Source: s.name, Message: unknownKey(key)})
			case row.Ignored != "" && s.name != sourceProfile && changesDefault(row, s.values[key]):
				warnings = append(warnings, Warning{Key: key, Source: s.name, Message: "has no effect: " + row.Ignored})
			}
		}
		override(l.static, s.values, func(removed string) { delete(l.origin, removed) })
		for key := range s.values {
			if _, kept := l.static[key]; !kept {
				continue
			}
			l.origin[key] = s.name
			if flag := sources.Flags[key]; flag != "" && s.name == sourceOverrides {
				l.origin[key] = flag
			}
		}
	}
	unresolved, unresolvedSecrets := l.resolveProviders(sources.Environ)
	warnings, errs = append(warnings, unresolved...), append(errs, unresolvedSecrets...)
	for _, pair := range [][2]string{{"node.id", "broker.id"}, {"broker.id", "node.id"}} {
		text, given := l.static[pair[0]]
		if _, has := l.static[pair[1]]; given && !has {
			l.static[pair[1]], l.origin[pair[1]] = text, l.origin[pair[0]]
		}
	}
	l.raiseProfileToMinimums()
	l.implyRemoteSystem()
	l.set = l.static
	b, problems := build(l)
	errs = append(errs, problems...)
	if len(errs) > 0 {
		return nil, warnings, errors.Join(errs...)
	}
	return b, slices.Concat(warnings, l.release.warnings(l), b.conflictWarnings()), nil
}

func changesDefault(row *Row, text string) bool {
	v, why := row.parse(text)
	if why != nil {
		return row.restored // otherwise reported as an error
	}
	given, byDefault := row.format(v), row.format(row.defaultValue())
	return byDefault == nil || *given != *byDefault
}

// override applies a higher-precedence source to values. Setting a key removes its synonyms.
func override(values, stronger map[string]string, removed func(key string)) {
	for key := range stronger {
		for _, other := range family(key) {
			if _, both := stronger[other]; !both {
				delete(values, other)
				removed(other)
			}
		}
	}
	maps.Copy(values, stronger)
}

// family returns key and its synonyms.
func family(key string) []string {
	switch key {
	case "node.id", "broker.id":
		return []string{"node.id", "broker.id"}
	case "log.dirs", "log.dir":
		return []string{"log.dirs", "log.dir"}
	}
	if row := brokerTable.byName[key]; row != nil && row.Synonyms != nil {
		return brokerSynonyms(key)
	}
	return []string{key}
}

// WithDynamic returns a snapshot with the cluster-wide and then the per-broker dynamic configs
// applied. Invalid and read-only values are skipped with a warning.
func (b *Broker) WithDynamic(cluster, own map[string]string) (*Broker, []Warning) {
	l := b.layers
	var warnings []Warning
	l.cluster = b.usable(l.shownClusterDefaults(cluster), false, &warnings)
	minISR, stored := cluster[minISRKey]
	l.clusterChoseMinISR = stored && minISR != isr.StoredDefault
	l.own = b.usable(own, true, &warnings)
	for {
		l.set = maps.Clone(l.static)
		overrideDynamic(l.set, l.cluster)
		overrideDynamic(l.set, l.own)
		next, problems := build(l)
		if len(problems) == 0 {
			return next, warnings
		}
		// Individually valid values conflict: drop the key of the first error and retry.
		var bad *KeyError
		errors.As(problems[0], &bad)
		_, isOwn := l.own[bad.Key]
		_, isCluster := l.cluster[bad.Key]
		warnings = append(warnings, Warning{Key: bad.Key, Source: sourceDynamic, Message: bad.Message})
		switch {
		case isOwn:
			delete(l.own, bad.Key)
		case isCluster:
			delete(l.cluster, bad.Key)
		default: // the error names a static key: keep the last valid snapshot
			return b, warnings
		}
	}
}

func overrideDynamic(values, stronger map[string]string) {
	for _, key := range slices.Sorted(maps.Keys(stronger)) {
		for _, other := range brokerSynonyms(key) {
			if other != key && strings.HasPrefix(key, listenerPrefix) {
				continue // a listener's own value does not replace the common one
			}
			delete(values, other)
		}
		values[key] = stronger[key]
	}
}

func (b *Broker) usable(stored map[string]string, perBroker bool, warnings *[]Warning) map[string]string {
	kept := make(map[string]string, len(stored))
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		err := b.checkDynamic(map[string]string{key: stored[key]}, perBroker)
		if err != nil {
			*warnings = append(*warnings, Warning{Key: key, Source: sourceDynamic, Message: err.Error()})
			continue
		}
		if why := cmp.Or(removal(b.layers.release.broker, false, key), staticOnly(key)); why != "" {
			*warnings = append(*warnings, Warning{Key: key, Source: sourceDynamic, Message: "has no effect: " + why})
		}
		kept[key] = stored[key]
	}
	return kept
}

// pluginKey reports whether Kafka passes the key to a plugin without parsing it.
func pluginKey(key string) bool {
	return strings.HasPrefix(key, "config.providers.") || strings.HasPrefix(key, "rsm.config.") || strings.HasPrefix(key, "rlmm.config.")
}
