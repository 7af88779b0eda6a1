package queuewire

// A Limit is a setting of a queue that has two group configs. Kafka's has Kafka's bounds, so that a Kafka
// leader can apply it. Sluice's has wider ones, and replaces Kafka's unless it is 0.
type Limit struct{ Kafka, Own string }

// The limits.
var (
	Lock       = Limit{"share.record.lock.duration.ms", LockMs}
	Deliveries = Limit{"share.delivery.count.limit", MaxDeliveries}

	Limits = []Limit{Lock, Deliveries}
)

// Replaced reports whether Kafka's config has no effect in a group with these configs.
func (l Limit) Replaced(configs map[string]string) bool {
	return configs[l.Own] != "" && configs[l.Own] != "0"
}

// In returns the value that applies to a group with these configs, or "" for the broker's default.
func (l Limit) In(configs map[string]string) string {
	if l.Replaced(configs) {
		return configs[l.Own]
	}
	return configs[l.Kafka]
}

// Implied returns what a change of a group's configs must also set. Without it, a new value of Kafka's
// config would be accepted and have no effect. A value of "" in the change removes a config.
func Implied(current, change map[string]string) map[string]string {
	implied := map[string]string{}
	for _, l := range Limits {
		if _, named := change[l.Own]; !named && change[l.Kafka] != "" && l.Replaced(current) {
			implied[l.Own] = change[l.Kafka]
		}
	}
	return implied
}

// DefaultBackoffMaxMs is the default of BackoffMaxMs.
const DefaultBackoffMaxMs = 900_000
