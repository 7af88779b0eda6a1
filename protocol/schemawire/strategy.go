package schemawire

import (
	"fmt"
	"slices"
	"strings"
)

// Strategy derives the subject under which the schema of a key or value is registered.
type Strategy uint8

// The strategies. The zero value is the default of every client.
const (
	TopicName       Strategy = iota // TOPIC-key or TOPIC-value
	RecordName                      // the record's full name
	TopicRecordName                 // TOPIC-NAME
)

// StrategyPackage is the Java package of the strategies' classes, with its final dot.
const StrategyPackage = "io.confluent.kafka.serializers.subject."

var strategyNames = []string{"TopicNameStrategy", "RecordNameStrategy", "TopicRecordNameStrategy"}

// ParseStrategy accepts the name of a strategy's class, with or without its package.
func ParseStrategy(class string) (Strategy, error) {
	i := slices.Index(strategyNames, strings.TrimPrefix(class, StrategyPackage))
	if i < 0 {
		return 0, fmt.Errorf("unknown subject name strategy %q; the strategies are %s", class, strings.Join(strategyNames, ", "))
	}
	return Strategy(i), nil
}

// String returns the name of the strategy's class, without its package.
func (s Strategy) String() string { return strategyNames[s] }

// UsesRecordName reports whether Subject needs the record's name.
func (s Strategy) UsesRecordName() bool { return s != TopicName }

// Subject returns the subject for a key or value of a topic.
func (s Strategy) Subject(topic string, isKey bool, recordName string) string {
	switch {
	case s == RecordName:
		return recordName
	case s == TopicRecordName:
		return topic + "-" + recordName
	case isKey:
		return topic + "-key"
	default:
		return topic + "-value"
	}
}

// ContextConfig is the topic config that names the context of the topic's subjects.
const ContextConfig = "confluent.schema.validation.context.name"

// AttachedConfigs are the topic configs that hold the schemas of its keys and values. Whoever may describe the
// topic may read them by name, or a producer would store other bytes than the topic's owner does.
var AttachedConfigs = []string{"sluice.key.schema", "sluice.value.schema"}

// ContextPrefix returns what precedes the subjects of a context that is spelled "c", ".c" or ":.c:". The
// default context, which is also spelled "" and "default", has no prefix.
func ContextPrefix(context string) string {
	name := strings.TrimPrefix(strings.Trim(context, ":"), ".")
	if name == "" || context == "default" {
		return ""
	}
	return ":." + name + ":"
}
