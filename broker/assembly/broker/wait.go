package broker

import (
	"context"
	"errors"

	"sluice/broker/addon"
)

// WaitForGroup returns once a group has committed every record of its topics. If ctx ends first, the
// error says what the wait saw instead, and wraps the context's. As for the other waits, the group need
// not exist yet, and injected faults do not apply.
func (b *Broker) WaitForGroup(ctx context.Context, group string) error {
	return b.wait(func(w addon.Waits) error { return w.WaitForGroup(ctx, group) })
}

// WaitForAssignment returns once a group will get a record that is sent now to a topic, also with
// auto.offset.reset=latest. The topic "" stands for all that its current members subscribe to. The group ""
// stands for all that have members and read the topic, of which there must be one.
func (b *Broker) WaitForAssignment(ctx context.Context, group, topic string) error {
	return b.wait(func(w addon.Waits) error { return w.WaitForAssignment(ctx, group, topic) })
}

// WaitForIdle returns once, at one moment, every group with members is stable and has committed all that
// they subscribe to, no queue with workers has a due job, and no transaction is open. It cannot know of a
// consumer that has not joined yet, so call WaitForAssignment first. If a client commits a record before it
// has handled it, as librdkafka and kafka-go's ReadMessage do, use WaitForRecords instead.
func (b *Broker) WaitForIdle(ctx context.Context) error {
	return b.wait(func(w addon.Waits) error { return w.WaitForIdle(ctx) })
}

// WaitForQueue returns once a queue has no unfinished record. Dead letters do not count.
func (b *Broker) WaitForQueue(ctx context.Context, queue string) error {
	return b.wait(func(w addon.Waits) error { return w.WaitForQueue(ctx, queue) })
}

// WaitForRecords returns once a topic has at least n committed records that pass a jq filter, such as
// `.value.total > 100`, or "" for all. The filter sees records decoded by the broker's registry or the
// topic's schema files.
func (b *Broker) WaitForRecords(ctx context.Context, topic string, n int, filter string) error {
	return b.wait(func(w addon.Waits) error { return w.WaitForRecords(ctx, topic, n, filter) })
}

func (b *Broker) wait(until func(addon.Waits) error) error {
	for _, d := range b.slot.Options().Addons {
		if d.Waits != nil {
			return until(d.Waits(b.slot.ForAddons()))
		}
	}
	return errors.New("the node was started without an add-on that can wait")
}
