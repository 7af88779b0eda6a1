package config

import "sluice/protocol/ext/owntopic"

var ownTopicRows = []Row{
	{Name: owntopic.ProtectionKey, Type: Boolean, Default: "true", Internal: true,
		Doc: "Whether an internal topic refuses the changes that would lose its records, and ignores retention. It has no effect on other topics."},
}

// Shield returns the overrides by which this broker runs a topic. They are the stored ones, unless
// those or the broker's defaults would cost an internal topic its records.
func (b *Broker) Shield(topic string, stored map[string]string) map[string]string {
	return owntopic.Shield(topic, stored, func(key string) string {
		row := b.layers.release.topic.byName[key]
		return *row.format(b.topicValue(row, stored))
	})
}
