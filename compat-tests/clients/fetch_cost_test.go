package clients

import (
	"flag"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
	batches "sluice/protocol/record"
)

var fetchBaseline = flag.String("fetch.baseline", "", "the binary with which BenchmarkFetchCost compares")

// costTopics have 64 MiB each, in batches of 16 KiB. After every so many, three producers write one key and
// exit, and compaction then leaves their batches empty.
var costTopics = []struct {
	name, policy string
	emptyEvery   int // 0 for never
}{{"ordinary", "delete", 0}, {"compacted", "compact", 0}, {"short-lived-producers", "compact", 256}}

const costBatches = 4096

// BenchmarkFetchCost prints how fast one connection fetches a topic after a restart, beside another binary.
// The client decodes only batch headers, so the broker's cost weighs more than with any real consumer.
func BenchmarkFetchCost(b *testing.B) {
	const rounds = 31
	var conns []*sluicetest.Raw
	for _, binary := range []string{*fetchBaseline, ""} {
		conns = append(conns, startWithCostTopics(b, binary))
	}
	fmt.Println("| topic | Fetch version | baseline, MB/s | this build, MB/s | ratio |\n|---|---|---|---|---|")
	for _, topic := range costTopics {
		for _, version := range []int16{10, 17} {
			var rates [2][]float64
			for range rounds {
				for i, conn := range conns {
					rates[i] = append(rates[i], fetchAll(b, conn, topic.name, version))
				}
			}
			baseline, own := median(rates[0]), median(rates[1])
			fmt.Printf("| %s | %d | %.0f | %.0f | %.2f |\n", topic.name, version, baseline, own, own/baseline)
		}
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

func startWithCostTopics(b *testing.B, binary string) *sluicetest.Raw {
	p := sluicetest.New(b)
	p.Binary = binary
	p.Launch()
	p.WaitReady()
	run := func(args ...string) {
		if output, code := sluicetest.Run(b, []string{"SLUICE_BOOTSTRAP=" + p.Address, "SLUICE_ADMIN=" + p.Admin}, args...); code != 0 {
			b.Fatal(output)
		}
	}
	conn := sluicetest.Dial(b, p.Address)
	for _, topic := range costTopics {
		run("topic", "create", topic.name, "--partitions", "1", "--set", "cleanup.policy="+topic.policy)
		fillCostTopic(b, conn, topic.name, topic.emptyEvery)
	}
	run("clock", "advance", "1m") // compacts
	p.Restart()
	return sluicetest.Dial(b, p.Address)
}

func fillCostTopic(b *testing.B, conn *sluicetest.Raw, topic string, emptyEvery int) {
	send := func(options batches.BuilderOptions, keys ...string) {
		builder := batches.NewBuilder(options)
		for _, key := range keys {
			builder.Add(batches.Record{TimestampMs: time.Now().UnixMilli(), Key: []byte(key), Value: make([]byte, 1024)})
		}
		batch, err := builder.Build()
		if err == nil {
			err = kerr.ErrorForCode(produceBatch(conn, topic, nil, batch, 11))
		}
		if err != nil {
			b.Fatal(err)
		}
	}
	for i := range costBatches {
		keys := make([]string, 16)
		for j := range keys {
			keys[j] = fmt.Sprint(i, "-", j)
		}
		send(batches.Unattributed(), keys...)
		if emptyEvery > 0 && i%emptyEvery == 0 {
			for j := range 3 {
				send(batches.BuilderOptions{ProducerID: batches.ProducerID(3*i + j)}, "shared")
			}
		}
	}
}

// fetchAll reads a topic in fetches of 1 MiB, and returns the rate in MB/s.
func fetchAll(b *testing.B, conn *sluicetest.Raw, topic string, version int16) float64 {
	described := sluicetest.Ask[*kmsg.MetadataResponse](conn, &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}, 12)
	q := newFetch(topic, 0, 1<<20)
	q.Topics[0].TopicID = described.Topics[0].TopicID
	asked, end := &q.Topics[0].Partitions[0], listOffset(conn, topic, latest)
	start, bytes := time.Now(), 0
	for asked.FetchOffset < end {
		answer := sluicetest.Ask[*kmsg.FetchResponse](conn, q, version).Topics[0].Partitions[0]
		batch, rest, err := batches.Split(answer.RecordBatches)
		if err != nil {
			b.Fatalf("%s at %d: %v; the partition's error code is %d", topic, asked.FetchOffset, err, answer.ErrorCode)
		}
		for ; err == nil; batch, rest, err = batches.Split(rest) {
			asked.FetchOffset = batch.NextOffset()
			bytes += len(batch)
		}
	}
	return float64(bytes) / 1e6 / time.Since(start).Seconds()
}
