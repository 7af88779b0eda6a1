package imageenv

import (
	"maps"
	"slices"
	"strings"

	"sluice/internal/java"
	"sluice/internal/spelling"
)

// warnWithoutEffect names each variable that is ignored, with its replacement. The broker does so for
// those that name a config. No warning repeats a value, which may be a password.
func (t *translation) warnWithoutEffect() error {
	names := map[string][]string{} // by replacement
	for _, name := range slices.Sorted(maps.Keys(t.vars)) {
		if instead := replacement(name); instead != "" && t.vars[name] != "" && !isServiceLink(t.vars[name]) {
			names[instead] = append(names[instead], name)
		}
		if winner := t.overriddenBy(name); winner != "" {
			names[winner+" has another value, and wins"] = []string{name}
		}
	}
	for _, option := range java.OptionNames(t.vars["KAFKA_OPTS"]) {
		if instead := optionReplacement(option); instead != "" {
			names[instead] = append(names[instead], option+" in KAFKA_OPTS")
		}
	}
	for _, instead := range slices.Sorted(maps.Keys(names)) {
		t.warnf("no effect: %s: %s", strings.Join(slices.Compact(names[instead]), ", "), instead)
	}
	return nil
}

// overriddenBy returns Bitnami's form of a config's variable if that is set to another value, or else "".
func (t *translation) overriddenBy(name string) string {
	bitnami := strings.Replace(name, "KAFKA_", "KAFKA_CFG_", 1)
	if value, set := t.vars[bitnami]; set && value != t.vars[name] && isConfig(name, t.vars[name]) {
		return bitnami
	}
	return ""
}

func isServiceLink(value string) bool { return strings.HasPrefix(value, "tcp://") }

// replacement returns what to use for a variable that has no effect, or "" for any other.
func replacement(name string) string {
	for _, v := range withoutEffect {
		if matches(v.pattern, name) {
			return v.instead
		}
	}
	isRun := slices.ContainsFunc(commands, func(c struct{ variable, target string }) bool { return c.variable == name })
	if matches("KAFKA_*_COMMAND", name) && !isRun {
		return "set the variable in the container's command"
	}
	if meant := misspelt(name); meant != "" {
		return "did you mean " + meant + "?"
	}
	return ""
}

// serveVariables are the variables of `sluice serve`.
var serveVariables = []string{
	"SLUICE_FORWARDED_PORT", "SLUICE_HEAP_BALLAST", "SLUICE_IDLE_GC", "SLUICE_INIT", "SLUICE_KAFKA_VERSION", "SLUICE_PROFILE",
	"SLUICE_PUBLISHED_PORT", "SLUICE_SASL_PASSWORD", "SLUICE_SCHEMA_REGISTRY", "SLUICE_SQS", "SLUICE_TIERED_STORAGE", "SLUICE_TIMER_SLACK",
}

// misspelt returns the variable of `sluice serve` that a name nearly is, or "". Other unknown names may be
// the operator's own, such as a set-up file's password-env.
func misspelt(name string) string {
	if !strings.HasPrefix(name, "SLUICE_") || slices.Contains(serveVariables, name) {
		return ""
	}
	for _, known := range serveVariables {
		tooFar := 1 + len(known)/10
		if spelling.Distance(name, known, tooFar) < tooFar {
			return known
		}
	}
	return ""
}

// optionReplacement is replacement for an option of the JVM.
func optionReplacement(option string) string {
	switch {
	case slices.Contains(effectiveOptions, option):
		return ""
	case option == "-javaagent", strings.Contains(option, "jmx"), strings.HasPrefix(option, "-Djava.rmi."):
		return useMetrics
	case strings.HasPrefix(option, "-X"):
		return useMemory
	case strings.HasPrefix(option, "-Dlog4j"):
		return useLevel
	}
	return "there is no JVM; only the properties for JAAS, Kerberos and a trust store apply"
}
