package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"github.com/twmb/franz-go/pkg/kgo"
)

func startFranzGo() commands {
	ctx := context.Background()
	consuming := []kgo.Opt{
		kgo.SeedBrokers(bootstrap...), kgo.ConsumerGroup(topic), kgo.ConsumeTopics(topic), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
	}
	if os.Getenv("GROUP_PROTOCOL") == "consumer" {
		consuming = append(consuming, kgo.ServerSideBalancer())
	}
	consumer := must(kgo.NewClient(consuming...))
	go func() {
		for {
			fetches := consumer.PollFetches(ctx)
			fetches.EachError(func(_ string, _ int32, err error) { log.Print(err) })
			fetches.EachRecord(func(r *kgo.Record) { fmt.Println("read", string(r.Key)) })
		}
	}()

	options := []kgo.Opt{kgo.SeedBrokers(bootstrap...), kgo.RecordPartitioner(kgo.ManualPartitioner())}
	if transactionalID != "" {
		options = append(options, kgo.TransactionalID(transactionalID))
	}
	producer := must(kgo.NewClient(options...))
	newRecord := func(partition int32, key, value []byte) *kgo.Record {
		return &kgo.Record{Topic: topic, Partition: partition, Key: key, Value: value}
	}
	return commands{
		"start": func() error {
			records := scanRecords(newRecord)
			return start(func() error { return producer.ProduceSync(ctx, records...).FirstErr() })
		},
		"wait":   wait,
		"begin":  producer.BeginTransaction,
		"commit": func() error { return producer.EndTransaction(ctx, kgo.TryCommit) },
		"abort":  func() error { return producer.EndTransaction(ctx, kgo.TryAbort) },
	}
}
