package broker

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/addon/records/await"
	"sluice/addon/records/pipeline"
	"sluice/addon/records/recordfilter"
	"sluice/addon/registry/schemas"
	"sluice/client"
	"sluice/protocol/ext/waitwire"
)

// WaitForGroup returns once a group has committed every record of its topics. If ctx ends first, the
// error says what the wait saw instead, and wraps the context's. As for the other waits, the group need
// not exist yet, and injected faults do not apply.
func (b *Broker) WaitForGroup(ctx context.Context, group string) error {
	return b.wait(ctx, func(kafka *kgo.Client, _ *schemas.Client) error { return await.Group(ctx, kafka, group, "") })
}

// WaitForAssignment returns once a group will get a record that is sent now to a topic, also with
// auto.offset.reset=latest. The topic "" stands for all that its current members subscribe to. The group ""
// stands for all that have members and read the topic, of which there must be one.
func (b *Broker) WaitForAssignment(ctx context.Context, group, topic string) error {
	return b.wait(ctx, func(kafka *kgo.Client, _ *schemas.Client) error { return await.Assigned(ctx, kafka, group, topic) })
}

// WaitForIdle returns once, at one moment, every group with members is stable and has committed all that
// they subscribe to, no queue with workers has a due job, and no transaction is open. It cannot know of a
// consumer that has not joined yet, so call WaitForAssignment first. If a client commits a record before it
// has handled it, as librdkafka and kafka-go's ReadMessage do, use WaitForRecords instead.
func (b *Broker) WaitForIdle(ctx context.Context) error {
	warn := func(err error) {
		b.log.Warn("the application is idle, but may not have finished", zap.NamedError("because", err))
	}
	return b.wait(ctx, func(kafka *kgo.Client, _ *schemas.Client) error { return await.Idle(ctx, kafka, warn) })
}

// WaitForQueue returns once a queue has no unfinished record. Dead letters do not count.
func (b *Broker) WaitForQueue(ctx context.Context, queue string) error {
	return b.wait(ctx, func(kafka *kgo.Client, _ *schemas.Client) error { return await.Queue(ctx, kafka, queue) })
}

// WaitForRecords returns once a topic has at least n committed records that pass a jq filter, such as
// `.value.total > 100`, or "" for all. The filter sees records decoded by the broker's registry or the
// topic's schema files.
func (b *Broker) WaitForRecords(ctx context.Context, topic string, n int, filter string) (err error) {
	want := await.Records{Topic: topic, Count: int64(n)}
	if filter != "" {
		want.Filter, err = recordfilter.Compile(filter)
		if err != nil {
			return fmt.Errorf("the filter: %w", err)
		}
	}
	return b.wait(ctx, func(kafka *kgo.Client, registry *schemas.Client) error {
		// The topic must exist before its attached schemas can be read.
		if err := await.Topic(ctx, kafka, await.Records{Topic: topic}); err != nil {
			return err
		}
		codec := schemas.NewCodec(registry)
		if err := codec.Attach(topic, client.VisibleConfigs(ctx, kafka, topic)); err != nil {
			return err
		}
		want.Decode = pipeline.DecodeWith(codec)
		return await.Topic(ctx, kafka, want)
	})
}

func (b *Broker) wait(ctx context.Context, until func(*kgo.Client, *schemas.Client) error) error {
	// The client outlives ctx, so that a wait can tell its end from a closed client.
	connections, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	n, err := b.slot.FreshestNode() // the test may have stopped or isolated this one
	if err != nil {
		return err
	}
	kafka, registry, err := n.OperatorClients(connections, waitwire.ClientID)
	if err != nil {
		return err
	}
	defer kafka.Close()
	return await.Explain(ctx, kafka, until(kafka, registry))
}
