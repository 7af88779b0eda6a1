package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// runShare drains a backlog through a share group. Measurement starts once every consumer has
// received a record, so joining the group does not count.
func runShare(ctx context.Context, args []string) error {
	var c common
	t := topicFlags{rf: 1}
	fs := newFlags("share", &c)
	fs.IntVar(&t.partitions, "partitions", 10, "partitions of the topic")
	consumers := fs.Int("consumers", 1, "members of the share group")
	records := fs.Int("records", 1_000_000, "records in the backlog")
	size := fs.Int("size", 100, "bytes in a record value")
	perFetch := fs.Int("max-records", 100, "records in a ShareFetch response")
	if err := fs.Parse(args); err != nil {
		return err
	}
	remove, err := t.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	if err := fillBacklog(ctx, &c, t.name, *records, *size); err != nil {
		return err
	}

	ctx, stop := context.WithCancelCause(ctx)
	var running, joined sync.WaitGroup
	defer running.Wait()
	defer stop(nil)
	var acknowledged atomic.Int64
	start := make(chan struct{})
	for range *consumers {
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ShareGroup(t.name), kgo.ConsumeTopics(t.name),
			kgo.ShareMaxRecords(int32(*perFetch)), kgo.FetchMaxWait(500*time.Millisecond))
		if err != nil {
			return err
		}
		joined.Add(1)
		running.Go(func() {
			defer cl.Close()
			fetches := cl.PollFetches(ctx)
			joined.Done()
			select {
			case <-start:
			case <-ctx.Done():
			}
			for ; ctx.Err() == nil; fetches = cl.PollFetches(ctx) { // a poll accepts the previous records
				if err := fetches.Err(); err != nil || acknowledged.Add(int64(fetches.NumRecords())) >= int64(*records) {
					stop(err)
				}
			}
		})
	}
	joined.Wait()
	meter, err := startCost(c.pids, false)
	if err != nil {
		return err
	}
	close(start)
	<-ctx.Done()
	if n := acknowledged.Load(); n < int64(*records) {
		return fmt.Errorf("after %d records: %w", n, context.Cause(ctx))
	}
	res := newResult("share", &c, map[string]any{"consumers": *consumers, "records": *records, "size": *size, "max-records": *perFetch})
	res.higher("records_per_s", float64(*records)/time.Since(meter.start).Seconds(), "1/s")
	if err := meter.report(res, 0); err != nil {
		return err
	}
	return res.emit(c.json)
}

// fillBacklog produces records in 16 KiB batches, and makes the share group that is named after the
// topic start at the first one.
func fillBacklog(ctx context.Context, c *common, topic string, records, size int) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ProducerBatchMaxBytes(16<<10),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer cl.Close()
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: topic,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if err := kerr.ErrorForCode(resp.Resources[0].ErrorCode); err != nil {
		return err
	}
	produced, value := kgo.AbortingFirstErrPromise(cl), make([]byte, size)
	for range records {
		cl.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, produced.Promise())
	}
	return produced.Err()
}
