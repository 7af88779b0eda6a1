package storms

// The CPU time of work that grows when a cluster is large or in trouble.

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"sluice/compat-tests/sluicetest"
	"sluice/protocol/record"
)

// reportCPU reports the node's CPU time for one of so many calls of work.
func reportCPU(b *testing.B, node *sluicetest.Process, calls int, work func()) {
	work()
	before := sluicetest.CPUSeconds(b, node.PID())
	for range calls {
		work()
	}
	b.ReportMetric((sluicetest.CPUSeconds(b, node.PID())-before)*1000/float64(calls), "CPU-ms/op")
	b.ReportMetric(0, "ns/op")
}

// scrape asks for text in gzip, as Prometheus does.
func scrape(b *testing.B, node *sluicetest.Process) {
	request, err := http.NewRequestWithContext(b.Context(), http.MethodGet, "http://"+node.Admin+"/metrics", nil)
	must(b, err)
	response, err := http.DefaultClient.Do(request)
	must(b, err)
	defer func() { _ = response.Body.Close() }()
	_, err = io.Copy(io.Discard, response.Body)
	if err != nil || response.StatusCode != http.StatusOK {
		b.Fatalf("%s: %v", response.Status, err)
	}
}

func BenchmarkScrape_5000Partitions(b *testing.B) {
	node := sluicetest.Start(b)
	createTopics(b, node, 500, 10)
	reportCPU(b, node, 50, func() { scrape(b, node) })
}

// Each group is one record behind in ten partitions.
func BenchmarkScrape_50000Groups(b *testing.B) {
	node := sluicetest.Start(b, "--set", "sluice.metrics.max.series=2000000", "--set", "sluice.console.access=off")
	topic := createTopics(b, node, 1, 10)[0]
	client, err := kgo.NewClient(kgo.SeedBrokers(node.Address), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(b, err)
	defer client.Close()
	var offsets kadm.Offsets
	for partition := range int32(10) {
		must(b, client.ProduceSync(b.Context(), &kgo.Record{Topic: topic, Partition: partition}).FirstErr())
		offsets.AddOffset(topic, partition, 0, -1)
	}
	var commits errgroup.Group
	commits.SetLimit(100)
	for i := range 50_000 {
		commits.Go(func() error {
			return kadm.NewClient(client).CommitAllOffsets(b.Context(), fmt.Sprint("service-", i), offsets)
		})
	}
	must(b, commits.Wait())
	reportCPU(b, node, 3, func() { scrape(b, node) })
}

// An append with acks=1, while requests with acks=all wait for a frozen follower of its partition.
func BenchmarkAppend_BehindAFrozenFollower(b *testing.B) {
	for _, waiting := range []int{10, 10_000} {
		b.Run(fmt.Sprint("waiting=", waiting), func(b *testing.B) {
			leader := leaderOfAFrozenFollower(b)
			const inFlight = 5
			for range waiting / inFlight {
				producer := sluicetest.Dial(b, leader.Address)
				for range inFlight {
					producer.Send(oneRecord(b, -1), 9)
				}
			}
			producer, request := sluicetest.Dial(b, leader.Address), oneRecord(b, 1)
			var own, others int64 // the records of this producer, and of the waiting ones
			produce := func() {
				result := sluicetest.Ask[*kmsg.ProduceResponse](producer, request, 9).Topics[0].Partitions[0]
				must(b, kerr.ErrorForCode(result.ErrorCode))
				others = result.BaseOffset - own
				own++
			}
			sluicetest.Until(b, patience, "all waiting requests", func() bool {
				produce()
				return others == int64(waiting)
			})
			reportCPU(b, leader, 10_000, produce)
		})
	}
}

// leaderOfAFrozenFollower returns the leader of topic t, whose follower stays in the ISR.
func leaderOfAFrozenFollower(b *testing.B) *sluicetest.Process {
	hosts := sluicetest.LoopbackHosts(b, 2)
	hosts[1].Roles = "broker"
	cluster := sluicetest.NewCluster(b, sluicetest.Layout{
		Hosts: hosts, Properties: []string{"broker.session.timeout.ms=600000", "replica.lag.time.max.ms=600000"},
	})
	cluster.Launch()
	cluster.WaitReady()
	leader, follower := cluster.Nodes[0], cluster.Nodes[1]
	client := newClient(b, leader.Address)
	must(b, createAssigned(b.Context(), client, "t", 1, []int32{1, 2}))
	sluicetest.Eventually(b, patience, func(ctx context.Context) error {
		ends, err := kadm.NewClient(client).ListEndOffsets(ctx, "t")
		return errors.Join(err, ends.Error())
	})
	follower.Pause()
	b.Cleanup(follower.Kill)
	b.Cleanup(leader.Kill)
	return leader
}

func oneRecord(b *testing.B, acks int16) *kmsg.ProduceRequest {
	builder := record.NewBuilder(record.BuilderOptions{
		ProducerID: record.NoProducerID, ProducerEpoch: record.NoProducerEpoch, BaseSequence: record.NoSequence, LeaderEpoch: record.NoLeaderEpoch,
	})
	builder.Add(record.Record{TimestampMs: time.Now().UnixMilli(), Value: []byte("x")})
	batch, err := builder.Build()
	must(b, err)
	return &kmsg.ProduceRequest{
		Acks: acks, TimeoutMillis: int32(patience.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{Topic: "t", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: batch}}}},
	}
}
