package kafkatool

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"sluice/cmd/sluice/internal/cli/output"
	"sluice/internal/properties"
)

// parsePairs parses KEY=VALUE arguments. The last value of a key counts, as in Kafka.
func parsePairs(pairs []string) (map[string]string, error) {
	values := map[string]string{}
	for _, pair := range pairs {
		key, value, ok := strings.Cut(pair, "=")
		if !ok {
			return nil, fmt.Errorf("%q: want KEY=VALUE", pair)
		}
		values[strings.TrimSpace(key)] = value
	}
	return values, nil
}

// settings are properties that a tool consumes one by one, so that it can examine the remainder.
type settings map[string]string

// readSettings merges a properties file, if one is named, and arguments that override it. As for
// Kafka's tools, a bare key has the empty value. The result is never nil.
func readSettings(file string, pairs []string) (settings, error) {
	s := settings{}
	if file != "" {
		values, err := properties.ReadFile(file)
		if err != nil {
			return s, err
		}
		maps.Copy(s, values)
	}
	for _, pair := range pairs {
		key, value, _ := strings.Cut(pair, "=")
		s[strings.TrimSpace(key)] = value
	}
	return s, nil
}

func (s settings) take(key, fallback string) string {
	value, ok := s[key]
	if !ok {
		return fallback
	}
	delete(s, key)
	return value
}

func (s settings) takeBool(key string, fallback bool) bool {
	return strings.EqualFold(strings.TrimSpace(s.take(key, fmt.Sprint(fallback))), "true")
}

// takeCount consumes a size or a time, which cannot be negative.
func (s settings) takeCount(key string, fallback int64) (int64, error) {
	text := s.take(key, fmt.Sprint(fallback))
	n, err := strconv.ParseInt(text, 10, 64)
	if err != nil || n < 0 {
		return fallback, fmt.Errorf("%s=%s: want an integer of 0 or more", key, text)
	}
	return n, nil
}

// takeChoice consumes a property that selects one of choices.
func takeChoice[T any](s settings, key, fallback string, choices map[string]T) (T, error) {
	value := s.take(key, fallback)
	choice, ok := choices[strings.ToLower(value)]
	if !ok {
		return choice, fmt.Errorf("%s=%s: want one of %s", key, value, strings.Join(slices.Sorted(maps.Keys(choices)), ", "))
	}
	return choice, nil
}

// warnIgnored names the remaining properties. Kafka's tools ignore unknown ones silently.
func (in *invocation) warnIgnored(rest settings) {
	if len(rest) > 0 {
		keys := strings.Join(slices.Sorted(maps.Keys(rest)), ", ")
		fmt.Fprintf(in.Err, "%s: ignoring the properties %s\n", in.flags.Name(), output.Clean(keys))
	}
}
