package config

import (
	"slices"

	"sluice/protocol/ext/queuewire"
)

// SQSAddress returns sluice.sqs.address.
func (b *Broker) SQSAddress() string { return b.values.text("sluice.sqs.address") }

// SQSListenerName returns sluice.sqs.listener.name.
func (b *Broker) SQSListenerName() string { return b.values.text("sluice.sqs.listener.name") }

// SQSStrict returns sluice.sqs.strict.enable.
func (b *Broker) SQSStrict() bool { return b.values.bool("sluice.sqs.strict.enable") }

// NamesDeadLetterSource reports whether a topic with these configs lists a share group in
// sluice.queue.dead.letter.sources.
func (b *Broker) NamesDeadLetterSource(overrides map[string]string, group string) bool {
	return slices.Contains(b.topicValue(topicTable.byName[queuewire.DeadLetterSources], overrides).list, group)
}
