package tests

import (
	"context"
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
)

func benchBroker(b *testing.B, c broker.Config) (*broker.Controls, *kgo.Client) {
	c.Dev, c.Listen = true, "127.0.0.1:0"
	node, err := broker.Start(b.Context(), c)
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(func() { node.Stop(context.Background()) })
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Address()), kgo.AllowAutoTopicCreation(),
		kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if err != nil {
		b.Fatal(err)
	}
	b.Cleanup(client.Close)
	return node.Controls(), client
}

// BenchmarkControlsRestore restores 100 topics with 1,000,000 records of 100 bytes (1,000 with -short).
func BenchmarkControlsRestore(b *testing.B) {
	records, value := 1_000_000, make([]byte, 100)
	if testing.Short() {
		records = 1000
	}
	for name, c := range map[string]broker.Config{"memory": {Ephemeral: true}, "disk": {}} {
		b.Run(name, func(b *testing.B) {
			if !c.Ephemeral {
				c.DataDir = b.TempDir()
			}
			controls, client := benchBroker(b, c)
			var sent kgo.FirstErrPromise
			for i := range records {
				client.Produce(b.Context(), &kgo.Record{Topic: fmt.Sprint("t", i%100), Value: value}, sent.Promise())
			}
			if err := sent.Err(); err != nil {
				b.Fatal(err)
			}
			saved, err := controls.SaveSnapshot(b.Context(), "s")
			for err == nil && b.Loop() {
				err = controls.RestoreSnapshot(b.Context(), "s")
			}
			if err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(saved.Bytes)/1e6, "MB")
		})
	}
}

// BenchmarkControlsProduce measures the round trip of a one-record Produce request.
func BenchmarkControlsProduce(b *testing.B) {
	for _, state := range []string{"disabled", "unused", "stalled-trace"} {
		b.Run(state, func(b *testing.B) {
			controls, client := benchBroker(b, broker.Config{
				Ephemeral: true, Overrides: map[string]string{"sluice.controls.enable": fmt.Sprint(state != "disabled")},
			})
			produce := func() error { return client.ProduceSync(b.Context(), &kgo.Record{Topic: "t"}).FirstErr() }
			err := produce()
			if err == nil && state == "stalled-trace" {
				_, err = controls.Trace(b.Context(), broker.TraceFilter{Bodies: true})
			}
			b.ReportAllocs()
			for err == nil && b.Loop() {
				err = produce()
			}
			if err != nil {
				b.Fatal(err)
			}
		})
	}
}
