package main

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// runFirstRecord times the first member of a new group from its creation to its first record.
func runFirstRecord(ctx context.Context, args []string) error {
	var c common
	if err := newFlags("first", &c).Parse(args); err != nil {
		return err
	}
	t := topicFlags{partitions: 1, rf: 1}
	remove, err := t.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	if err := fillBacklog(ctx, &c, t.name, 1, 100); err != nil {
		return err
	}
	res := newResult("first", &c, nil)
	for _, group := range []struct {
		kind string
		opts []kgo.Opt
	}{
		{"classic", []kgo.Opt{kgo.ConsumerGroup(t.name + "-classic")}},
		{"consumer", []kgo.Opt{kgo.ConsumerGroup(t.name + "-consumer"), kgo.ServerSideBalancer()}},
		{"share", []kgo.Opt{kgo.ShareGroup(t.name)}},
	} {
		start := time.Now()
		cl, err := kgo.NewClient(append(group.opts, kgo.SeedBrokers(c.seeds()...), kgo.ConsumeTopics(t.name))...)
		if err != nil {
			return err
		}
		err = cl.PollFetches(ctx).Err()
		res.lower(group.kind, ms(time.Since(start)), "ms")
		cl.Close()
		if err != nil {
			return fmt.Errorf("%s group: %w", group.kind, err)
		}
	}
	return res.emit(c.json)
}
