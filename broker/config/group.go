package config

import (
	"slices"
	"strings"
)

// ConsumerGroup is the effective configuration of one consumer group (KIP-848).
type ConsumerGroup struct {
	SessionTimeoutMs     int32
	HeartbeatIntervalMs  int32
	AssignmentIntervalMs int32
	MaxSize              int
	Assignors            []string // never empty; the first is the default
	Upgrade, Downgrade   bool     // group.consumer.migration.policy
}

// ConsumerGroup combines a group's own configs with the broker's.
func (b *Broker) ConsumerGroup(overrides map[string]string) ConsumerGroup {
	if len(overrides) == 0 && b.consumerGroup != nil {
		return *b.consumerGroup
	}
	policy := strings.ToLower(b.values.text("group.consumer.migration.policy"))
	assignors, _ := b.ConsumerAssignors()
	return ConsumerGroup{
		SessionTimeoutMs:     b.groupInt32("consumer.session.timeout.ms", overrides),
		HeartbeatIntervalMs:  b.groupInt32("consumer.heartbeat.interval.ms", overrides),
		AssignmentIntervalMs: b.groupInt32("consumer.assignment.interval.ms", overrides),
		MaxSize:              b.values.int("group.consumer.max.size"),
		Assignors:            assignors,
		Upgrade:              policy == "bidirectional" || policy == "upgrade",
		Downgrade:            policy == "bidirectional" || policy == "downgrade",
	}
}

// groupInt32 returns a group's value, or else the broker's. A group's value is clamped to the
// broker's bounds, which may have changed since it was set.
func (b *Broker) groupInt32(key string, overrides map[string]string) int32 {
	row := groupTable.byName[key]
	text, set := overrides[key]
	if !set {
		return int32(b.inherited(row).number)
	}
	v, invalid := row.parse(text)
	if invalid != nil {
		v = b.inherited(row)
	}
	for _, bound := range groupBounds {
		if bound.key == key && bound.low != "" {
			v.number = max(v.number, b.values.int64(bound.low))
		}
		if bound.key == key && bound.high != "" {
			v.number = min(v.number, b.values.int64(bound.high))
		}
	}
	return int32(v.number)
}

// builtinAssignors maps the valid entries of group.consumer.assignors to assignor names.
var builtinAssignors = map[string]string{
	"uniform": "uniform", "org.apache.kafka.coordinator.group.assignor.UniformAssignor": "uniform",
	"range": "range", "org.apache.kafka.coordinator.group.assignor.RangeAssignor": "range",
}

// ConsumerAssignors splits group.consumer.assignors into the names of built-in assignors and the
// entries that cannot be loaded. If no entry is built in, names is the config's default.
func (b *Broker) ConsumerAssignors() (names, unknown []string) {
	const key = "group.consumer.assignors"
	for _, entry := range b.values.list(key) {
		if name, ok := builtinAssignors[entry]; ok {
			names = append(names, name)
		} else {
			unknown = append(unknown, entry)
		}
	}
	if len(names) == 0 {
		names = brokerTable.byName[key].defaultValue().list
	}
	return names, unknown
}

// GroupProtocolEnabled reports whether group.coordinator.rebalance.protocols lists the protocol.
func (b *Broker) GroupProtocolEnabled(protocol string) bool {
	return slices.Contains(b.values.list("group.coordinator.rebalance.protocols"), protocol)
}
