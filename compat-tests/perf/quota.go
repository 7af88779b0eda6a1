package main

import (
	"context"
	"errors"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// runQuota measures the rates that greedy producers and consumers reach under byte-rate quotas.
func runQuota(ctx context.Context, args []string) error {
	var c common
	t := topicFlags{rf: 1, partitions: 1}
	fs := newFlags("quota", &c)
	limit := fs.Float64("limit", 1e6, "produce and fetch quota, in bytes per second")
	clients := fs.Int("clients", 2, "producers, and consumers, that share the quota")
	warmup := fs.Duration("warmup", 17*time.Second, "excluded time, which covers the initial burst")
	duration := fs.Duration("duration", 2*time.Minute, "measured time; use many quota windows")
	_ = fs.Parse(args) // exits on error
	remove, err := t.create(ctx, &c)
	if err != nil {
		return err
	}
	defer remove()
	if err := setByteRates(ctx, &c, t.name, *limit); err != nil {
		return err
	}
	defer func() { _ = setByteRates(context.WithoutCancel(ctx), &c, t.name, 0) }()

	var produced, consumed atomic.Int64
	var load sync.WaitGroup
	defer load.Wait()
	loading, stop := context.WithCancel(ctx)
	defer stop()
	for i := range 2 * *clients {
		cl, err := kgo.NewClient(kgo.SeedBrokers(c.seeds()...), kgo.ClientID(t.name), kgo.DefaultProduceTopic(t.name),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerBatchMaxBytes(16<<10))
		if err != nil {
			return err
		}
		defer cl.Close()
		if i < *clients { // separate clients, because a throttled one pauses all its requests
			load.Go(func() { produceGreedily(loading, cl, &produced) })
			continue
		}
		cl.AddConsumeTopics(t.name) // each reads all records, so together they want more than the quota
		load.Go(func() {
			for loading.Err() == nil {
				cl.PollFetches(loading).EachRecord(func(r *kgo.Record) { consumed.Add(int64(len(r.Value))) })
			}
		})
	}
	for _, phase := range []time.Duration{*warmup, *duration} {
		produced.Store(0)
		consumed.Store(0)
		select {
		case <-time.After(phase):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	res := newResult("quota", &c, map[string]any{"limit": *limit, "clients": *clients})
	report := func(name string, bytes int64) {
		percent := 100 * float64(bytes) / duration.Seconds() / *limit
		res.info(name+"_of_quota", percent, "%")
		res.lower(name+"_error", math.Abs(percent-100), "%")
	}
	report("produce", produced.Load())
	report("fetch", consumed.Load())
	return res.emit(c.json)
}

func produceGreedily(ctx context.Context, cl *kgo.Client, acknowledged *atomic.Int64) {
	value := make([]byte, 4000)
	for ctx.Err() == nil {
		cl.Produce(ctx, &kgo.Record{Value: value}, func(_ *kgo.Record, err error) {
			if err == nil {
				acknowledged.Add(int64(len(value)))
			}
		})
	}
}

// setByteRates sets a client id's produce and fetch quotas. A limit of 0 removes them.
func setByteRates(ctx context.Context, c *common, clientID string, limit float64) error {
	adm, err := newAdmin(c)
	if err != nil {
		return err
	}
	defer adm.Close()
	results, err := adm.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: &clientID}},
		Ops: []kadm.AlterClientQuotaOp{
			{Key: "producer_byte_rate", Value: limit, Remove: limit == 0},
			{Key: "consumer_byte_rate", Value: limit, Remove: limit == 0},
		},
	}})
	for _, result := range results {
		err = errors.Join(err, result.Err)
	}
	return err
}
