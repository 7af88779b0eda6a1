package config

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/replication/metadata"
)

// DefaultClientMetricsIntervalMs is the default of a subscription's interval.ms, and the upper limit
// of the push interval in a response.
const DefaultClientMetricsIntervalMs = 300_000

// The bounds of interval.ms of a client metrics subscription, both included.
const (
	clientMetricsIntervalMsMin = 100
	clientMetricsIntervalMsMax = 3_600_000
)

// clientMetricsParameters are the client attributes that a subscription can match.
var clientMetricsParameters = []string{"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port"}

// ClientMetrics is a subscription to the metrics of clients.
type ClientMetrics struct {
	Metrics    []string // name prefixes
	IntervalMs int32
	match      map[string]*regexp.Regexp // by parameter
}

// Matches reports whether every pattern matches the whole of its parameter.
func (m ClientMetrics) Matches(parameters map[string]string) bool {
	for name, pattern := range m.match {
		if found := pattern.FindStringIndex(parameters[name]); found == nil || found[1]-found[0] < len(parameters[name]) {
			return false
		}
	}
	return true
}

// TelemetryMaxBytes returns telemetry.max.bytes.
func (b *Broker) TelemetryMaxBytes() int { return b.values.int("telemetry.max.bytes") }

// TelemetryCollector returns sluice.telemetry.otlp.url.
func (b *Broker) TelemetryCollector() string {
	return b.values.get("sluice.telemetry.otlp.url", Password).text
}

func badRequest(format string, args ...any) error {
	return &metadata.Error{Code: kerr.InvalidRequest.Code, Message: fmt.Sprintf(format, args...)}
}

// ValidateClientMetricsConfigs checks one client metrics subscription.
func (v Validator) ValidateClientMetricsConfigs(name string, configs map[string]string) error {
	if name == "" {
		return badRequest("Subscription name can't be empty")
	}
	_, err := ParseClientMetrics(configs)
	return err
}

// ParseClientMetrics reads the configs of a subscription.
func ParseClientMetrics(configs map[string]string) (m ClientMetrics, _ error) {
	for _, key := range slices.Sorted(maps.Keys(configs)) {
		if clientMetricsTable.byName[key] == nil {
			return m, badRequest("Unknown client metrics configuration: %s", key)
		}
	}
	parsed, err := parseAll(clientMetricsTable, configs, "client metrics")
	if err != nil {
		return m, err
	}
	m = ClientMetrics{Metrics: parsed["metrics"].list, IntervalMs: DefaultClientMetricsIntervalMs, match: map[string]*regexp.Regexp{}}
	if interval, ok := parsed["interval.ms"]; ok {
		if interval.number < clientMetricsIntervalMsMin || interval.number > clientMetricsIntervalMsMax {
			return m, badRequest("Invalid value %d for interval.ms, interval must be between 100 and 3600000 (1 hour)", interval.number)
		}
		m.IntervalMs = int32(interval.number)
	}
	for _, pattern := range parsed["match"].list {
		parameter, expression, ok := strings.Cut(pattern, "=")
		parameter = strings.TrimSpace(parameter)
		compiled, syntax := regexp.Compile(strings.TrimSpace(expression))
		if !ok || expression == "" || strings.Contains(expression, "=") || syntax != nil || !slices.Contains(clientMetricsParameters, parameter) {
			return m, &Invalid{Key: "match", Message: "Illegal client matching pattern: " + pattern}
		}
		compiled.Longest() // so that a match of the whole is found if there is one
		m.match[parameter] = compiled
	}
	return m, nil
}
