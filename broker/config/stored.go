package config

// The metadata keeps configs that have no effect, such as those that were set under another release of
// Kafka. This file finds them.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"sluice/protocol/kafkaversion"
)

// TopicWithoutEffect returns those of a topic's stored overrides that the release has removed or finds invalid.
func (b *Broker) TopicWithoutEffect(stored map[string]string) []Warning {
	return withoutEffect(b.layers.release.topic, true, stored)
}

// DynamicWithoutEffect is TopicWithoutEffect for the dynamic configs of brokers.
func (b *Broker) DynamicWithoutEffect(stored map[string]string) []Warning {
	return withoutEffect(b.layers.release.broker, false, stored)
}

func withoutEffect(t *table, ofTopic bool, stored map[string]string) (all []Warning) {
	for _, key := range slices.Sorted(maps.Keys(stored)) {
		problem := cmp.Or(removal(t, ofTopic, key), staticOnly(key))
		if row := t.byName[key]; row != nil && row.Type != Password { // the message would quote the password
			if _, why := row.parse(stored[key]); why != nil {
				problem = why.Error()
			}
		}
		if problem != "" {
			all = append(all, Warning{Key: key, Source: sourceDynamic, Message: problem})
		}
	}
	return all
}

// removal says which release has removed a key that the table lacks, or returns "".
func removal(t *table, ofTopic bool, key string) string {
	if t.byName[key] != nil {
		return ""
	}
	removed, in, isRemoved := kafkaversion.Removal(ofTopic, key)
	if !isRemoved {
		return ""
	}
	return fmt.Sprintf("Kafka %v removed it: %s", in, removed.Advice)
}

// CheckStaticOnly refuses to set a dynamic SASL config that a listener of this node seems to use. The
// operator would believe that a password has changed, while the old one stays valid.
func (b *Broker) CheckStaticOnly(key string) error {
	why := staticOnly(key)
	_, _, forListener := splitListenerKey(key)
	uses := func(l Listener) bool {
		return l.SecurityProtocol.UsesSASL() && (!forListener || strings.HasPrefix(key, listenerPrefix+strings.ToLower(l.Name)+"."))
	}
	if why == "" || !slices.ContainsFunc(b.Listeners, uses) {
		return nil
	}
	return &Invalid{Key: key, Message: key + " cannot be set dynamically: " + why}
}

// staticOnly says why a broker config that Kafka accepts as dynamic is not applied, or returns "".
func staticOnly(key string) string {
	if row := brokerRow(key); row == nil || !strings.HasPrefix(row.Name, "sasl.") {
		return ""
	}
	return "a node reads the SASL configs only from its static settings, also after a restart"
}
