package config

import (
	"cmp"

	"sluice/protocol/schemawire"
)

// SchemaRegistryAddress returns sluice.schema.registry.address.
func (b *Broker) SchemaRegistryAddress() string {
	return b.values.text("sluice.schema.registry.address")
}

// SchemaRegistryListenerName returns sluice.schema.registry.listener.name.
func (b *Broker) SchemaRegistryListenerName() string {
	return b.values.text("sluice.schema.registry.listener.name")
}

// ConsoleSchemaRegistry returns sluice.console.schema.registry.url and its user.info.
func (b *Broker) ConsoleSchemaRegistry() (url, userInfo string) {
	return b.values.text("sluice.console.schema.registry.url"), b.values.get("sluice.console.schema.registry.user.info", Password).text
}

// SchemaValidation says how the broker checks a topic's records against the schema registry.
type SchemaValidation struct {
	Key, Value SchemaRule
	Context    string // of the subjects; empty or "default" for the default one
}

// SchemaRule is the check of keys or of values.
type SchemaRule struct {
	ID       bool // the schema must be registered under the subject that Strategy gives
	Payload  bool // the data must also match the schema; implies ID
	Strategy schemawire.Strategy
}

// schemaValidation returns nil if the topic checks neither keys nor values.
func schemaValidation(v values) *SchemaValidation {
	rule := func(part string) (r SchemaRule) {
		r.Payload = v.bool("sluice." + part + ".schema.payload.validation")
		r.ID = r.Payload || v.bool("confluent."+part+".schema.validation") || v.bool("redpanda."+part+".schema.id.validation")
		class := cmp.Or(v.text("confluent."+part+".subject.name.strategy"), v.text("redpanda."+part+".subject.name.strategy"), schemawire.TopicName.String())
		r.Strategy, _ = schemawire.ParseStrategy(class) // the rows allow no other
		return r
	}
	rules := &SchemaValidation{Key: rule("key"), Value: rule("value"), Context: v.text(schemawire.ContextConfig)}
	if !rules.Key.ID && !rules.Value.ID {
		return nil
	}
	return rules
}
