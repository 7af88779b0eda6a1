package main

import (
	"context"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestServe_FetchesMorePartitionsThanDescriptors(t *testing.T) {
	const partitions = 300
	cmd, lines := startForSignals(t, "sh", "-c", `ulimit -n 128; exec sluice serve --data "$0" --listen 127.0.0.1:0 --admin off`, t.TempDir())
	var address []string
	for address == nil && lines.Scan() {
		address = regexp.MustCompile(`ready.*"address": "(.*?)"`).FindStringSubmatch(lines.Text())
	}
	ctx, fail := context.WithTimeout(t.Context(), time.Minute)
	defer fail()
	go func() {
		for lines.Scan() {
			if strings.Contains(lines.Text(), "too many open files") {
				fail()
			}
		}
	}()
	defer func() { _, _ = cmd.Process.Kill(), cmd.Wait() }()

	c, err := kgo.NewClient(kgo.SeedBrokers(address[1]), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := kadm.NewClient(c).CreateTopic(ctx, partitions, 1, nil, "wide"); err != nil {
		t.Fatal(err)
	}
	var records []*kgo.Record
	for p := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: "wide", Partition: p, Value: make([]byte, p)})
	}
	if err := c.ProduceSync(ctx, records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	c.AddConsumeTopics("wide")
	for read := 0; read < partitions; {
		fetches := c.PollFetches(ctx)
		if fetches.Err() != nil || ctx.Err() != nil {
			t.Fatalf("stalled or out of descriptors after %d records: %v", read, fetches.Err())
		}
		for _, r := range fetches.Records() {
			if read++; len(r.Value) != int(r.Partition) {
				t.Fatalf("partition %d returned the record of %d", r.Partition, len(r.Value))
			}
		}
	}
}
