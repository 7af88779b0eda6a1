package redpanda

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

type plainProperty struct{ property, config string }

// plainProperties are the properties of the section "redpanda" whose value is that of a Kafka config.
var plainProperties = []plainProperty{
	{"auto_create_topics_enabled", "auto.create.topics.enable"},
	{"default_topic_partitions", "num.partitions"},
	{"default_topic_replications", "default.replication.factor"},
	{"delete_retention_ms", "log.retention.ms"}, // the older name of log_retention_ms, which wins
	{"group_initial_rebalance_delay", "group.initial.rebalance.delay.ms"},
	{"group_max_session_timeout_ms", "group.max.session.timeout.ms"},
	{"group_min_session_timeout_ms", "group.min.session.timeout.ms"},
	{"group_topic_partitions", "offsets.topic.num.partitions"},
	{"kafka_batch_max_bytes", "message.max.bytes"},
	{"kafka_connection_rate_limit", "max.connection.creation.rate"},
	{"kafka_connections_max", "max.connections"},
	{"kafka_connections_max_per_ip", "max.connections.per.ip"},
	{"kafka_request_max_bytes", "socket.request.max.bytes"},
	{"kafka_sasl_max_reauth_ms", "connections.max.reauth.ms"},
	{"log_cleanup_policy", "log.cleanup.policy"},
	{"log_message_timestamp_type", "log.message.timestamp.type"},
	{"log_retention_ms", "log.retention.ms"},
	{"log_segment_ms", "log.roll.ms"},
	{"node_id", "node.id"},
	{"rack", "broker.rack"},
	{"retention_bytes", "log.retention.bytes"},
}

// silentPrefixes start the paths of properties that are ignored without a warning. They configure
// something that needs no configuration here, or that has had its warning.
var silentPrefixes = []string{
	"rpk", "pandaproxy", "schema_registry_client", "config_file", "node_uuid", "cluster_id", "organization",
	"auto_create_topics_enabled", // Testcontainers for Go writes it at the top level, where Redpanda ignores it
	"redpanda.developer_mode", "redpanda.empty_seed_starts_cluster", "redpanda.rpc_server_tls",
	"redpanda.enable_idempotence", "redpanda.enable_transactions", "redpanda.enable_schema_id_validation",
	"redpanda.enable_metrics_reporter", "redpanda.cloud_storage_",
}

// securityWords mark a name as one that may restrict clients. A false match only stops a start.
var securityWords = []string{
	"acl", "admin_api", "audit", "auth", "encrypt", "fips", "kafka_connection", "kerberos", "nodelete", "noproduce",
	"oidc", "password", "principal", "sasl", "secur", "ssl", "superuser", "tls",
}

func concernsSecurity(name string) bool {
	return slices.ContainsFunc(securityWords, func(word string) bool { return strings.Contains(strings.ToLower(name), word) })
}

func (t *translation) configurePlain() error {
	for _, p := range plainProperties {
		var value string
		if err := t.take("redpanda."+p.property, &value); err != nil {
			return err
		}
		if value != "" {
			t.Configs[p.config] = value
		}
	}
	if !isOff(t.properties["redpanda.cloud_storage_enabled"]) {
		t.warnf("the cloud_storage settings are ignored, so all records stay on the local disk: SLUICE_TIERED_STORAGE names an object store")
	}
	return t.take("redpanda.data_directory", &t.DataDir)
}

// reviewRest handles the properties that no step has taken.
func (t *translation) reviewRest() error {
	var ignored []string
	for _, path := range slices.Sorted(maps.Keys(t.properties)) {
		value := t.properties[path]
		switch {
		case value == nil, slices.ContainsFunc(silentPrefixes, func(prefix string) bool { return strings.HasPrefix(path, prefix) }):
		case slices.Contains(sections, path):
			return fmt.Errorf("%s must be a mapping of properties", path)
		case !mentionsSecurity(path, value):
			ignored = append(ignored, path)
		case !isOff(value):
			return fmt.Errorf("%s is not supported, and may concern security: remove it, or use Kafka's configs instead of `redpanda start`", path)
		}
	}
	if len(ignored) > 0 {
		t.warnf("these properties are not supported, and are ignored: %s", strings.Join(ignored, ", "))
	}
	return nil
}

// mentionsSecurity also searches the fields of a value, such as a section with a misspelt name.
func mentionsSecurity(name string, value any) bool {
	switch v := value.(type) {
	case []any:
		if slices.ContainsFunc(v, func(item any) bool { return mentionsSecurity("", item) }) {
			return true
		}
	case map[string]any:
		for field, item := range v {
			if mentionsSecurity(field, item) {
				return true
			}
		}
	}
	return concernsSecurity(name)
}

// isOff reports whether a value asks for nothing: it is unset, false or empty, or has only items
// that say "enabled: false".
func isOff(value any) bool {
	switch v := value.(type) {
	case []any:
		return !slices.ContainsFunc(v, func(item any) bool { return !isOff(item) })
	case map[string]any:
		return len(v) == 0 || v["enabled"] == false
	default:
		return v == nil || v == false || v == "false" || v == ""
	}
}
