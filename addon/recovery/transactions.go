package recovery

// This file finds the transactions whose markers were lost. They stop read_committed consumers for good.

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"

	"sluice/addon/recovery/plan"
	"sluice/client"
	"sluice/client/transactions"
	"sluice/protocol/ext/mirror"
)

// anyTransactionalID is described to learn whether the login may see all of them.
const anyTransactionalID = "sluice-recover-probe"

// addHanging needs a leader for every partition.
func (c *Cluster) addHanging(ctx context.Context, view *plan.Cluster) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var err error
	c.hanging, err = c.findHanging(ctx)
	if err != nil {
		view.HangingUnknown = err.Error()
		return
	}
	for _, p := range c.hanging {
		view.Hanging = append(view.Hanging, plan.Transaction{Partition: fmt.Sprintf("%s-%d", p.Topic, p.Partition), ProducerID: p.ID, StartOffset: p.StartOffset})
	}
}

func (c *Cluster) findHanging(ctx context.Context) ([]transactions.Producer, error) {
	topics, err := c.topicsWithOpenTransactions(ctx)
	if err != nil {
		return nil, err
	}
	// A mirror copies the marker of an open transaction later, and no coordinator here knows of it.
	mayBeCopy := map[string]bool{}
	topics = slices.DeleteFunc(topics, func(topic string) bool {
		configs := client.VisibleConfigs(ctx, c.client, topic)
		mayBeCopy[topic] = client.AreUnknown(configs)
		return configs[mirror.MarkKey] != ""
	})
	if len(topics) == 0 {
		return nil, nil
	}
	hanging, err := transactions.FindHanging(ctx, c.client, transactions.Search{Topics: topics, IdleSinceMs: math.MaxInt64})
	if err != nil || len(hanging) == 0 {
		return nil, err
	}
	for _, p := range hanging {
		if mayBeCopy[p.Topic] {
			return nil, fmt.Errorf("cannot read the configs of topic %s, which tell whether a mirror copies it", p.Topic)
		}
	}
	// Brokers hide the IDs that a login may not describe, whose running transactions would seem to hang.
	_, err = transactions.DescribeAll(ctx, c.client, anyTransactionalID)
	return hanging, err
}

// topicsWithOpenTransactions reads the stable offsets last, so that a busy topic without transactions is not among them.
func (c *Cluster) topicsWithOpenTransactions(ctx context.Context) (topics []string, _ error) {
	if len(c.topics) == 0 { // kadm would list all of them
		return nil, nil
	}
	admin := kadm.NewClient(c.client)
	ends, endsErr := admin.ListEndOffsets(ctx, c.topics...)
	stable, stableErr := admin.ListCommittedOffsets(ctx, c.topics...)
	ends.Each(func(end kadm.ListedOffset) {
		// A partition with an error has been deleted or has changed its leader since the look began.
		if last, listed := stable.Lookup(end.Topic, end.Partition); listed && last.Err == nil && last.Offset < end.Offset {
			topics = append(topics, end.Topic)
		}
	})
	return slices.Compact(slices.Sorted(slices.Values(topics))), client.Failed("list the offsets", errors.Join(endsErr, stableErr), "")
}

func (c *Cluster) abortHanging(ctx context.Context) error {
	for _, p := range c.hanging {
		ctx, cancel := context.WithTimeout(ctx, c.Timeout)
		err := transactions.AbortHanging(ctx, c.client, p)
		cancel()
		if err != nil && !errors.As(err, new(*transactions.NotHangingError)) {
			return err
		}
	}
	return nil
}
