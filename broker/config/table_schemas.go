package config

import (
	"slices"

	"sluice/protocol/schemawire"
)

// Apache Kafka has none of these configs. They are Internal, like those of queues.

var schemaBrokerRows = []Row{
	{Name: "sluice.schema.registry.address", Type: String, NoDefault: true, Internal: true,
		Doc: "The HOST:PORT on which a broker serves the schema registry, or several separated by commas; if unset, it does not."},
	{Name: "sluice.schema.registry.listener.name", Type: String, NoDefault: true, Internal: true,
		Doc: "The listener whose certificate and logins the schema registry uses; if unset, the first client listener that authenticates."},
	{Name: "sluice.console.schema.registry.url", Type: String, NoDefault: true, Internal: true,
		Doc: "The http or https URL of an external schema registry for the console; if unset, it uses the node's own."},
	{Name: "sluice.console.schema.registry.user.info", Type: Password, NoDefault: true, Internal: true,
		Doc: "The USER:PASSWORD with which the console logs in to that registry."},
}

var schemaTopicRows = slices.Concat(schemaRuleRows("key"), schemaRuleRows("value"), []Row{
	{Name: schemawire.ContextConfig, Type: String, Default: "default", Internal: true,
		Doc: "The schema context, such as `.prod`, in which validation and decoding look for the topic's subjects and IDs."},
})

// schemaRuleRows returns the configs that validate a topic's keys or its values.
func schemaRuleRows(part string) []Row {
	var classes []string
	for _, s := range []schemawire.Strategy{schemawire.TopicName, schemawire.RecordName, schemawire.TopicRecordName} {
		classes = append(classes, s.String(), schemawire.StrategyPackage+s.String())
	}
	return []Row{
		{Name: "confluent." + part + ".schema.validation", Type: Boolean, Default: "false", Internal: true,
			Doc: "Whether the broker refuses a " + part + " whose schema is not registered under the topic's subject."},
		{Name: "confluent." + part + ".subject.name.strategy", Type: String, NoDefault: true, Valid: OneOf(classes...), Internal: true,
			Doc: "How validation derives the subject of a " + part + "; if unset, as TopicNameStrategy."},
		{Name: "redpanda." + part + ".schema.id.validation", Type: Boolean, Default: "false", Internal: true,
			Doc: "Redpanda's name for `confluent." + part + ".schema.validation`."},
		{Name: "redpanda." + part + ".subject.name.strategy", Type: String, NoDefault: true, Valid: OneOf(classes...), Internal: true,
			Doc: "Redpanda's name for `confluent." + part + ".subject.name.strategy`, which takes precedence."},
		{Name: "sluice." + part + ".schema", Type: String, NoDefault: true, Internal: true,
			Doc: "The schema with which the console and the commands read a " + part + " without a registry. A set-up file or the console sets it; the broker checks nothing."},
		{Name: "sluice." + part + ".schema.payload.validation", Type: Boolean, Default: "false", Internal: true,
			Doc: "Whether the broker also refuses a " + part + " that does not match its schema. It implies `confluent." + part + ".schema.validation`."},
	}
}
