package queues

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/client/queue"
	"sluice/client/queue/jobtext"
	"sluice/compat-tests/sluicetest"
)

// take polls at least n records, and acknowledges them unless status is 0.
func take(t testing.TB, cl *kgo.Client, n int, status kgo.AckStatus) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for len(records) < n {
		fetched := cl.PollFetches(ctx).Records()
		if ctx.Err() != nil {
			t.Fatalf("got %d of %d records", len(records), n)
		}
		if records = append(records, fetched...); status != 0 {
			cl.MarkAcks(status, fetched...)
			must(t)(cl.FlushAcks(ctx))
		}
	}
	return records
}

func share(t testing.TB, address, group, topic string) *kgo.Client {
	return connect(t, address, kgo.ShareGroup(group), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond))
}

// plainDeadLetters rejects or exhausts a record in each of three partitions, with and without a
// copy, and returns what arrives in a dead-letter topic of two partitions.
func plainDeadLetters(t *testing.T, address string) (letters []string) {
	cl := connect(t, address, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t)(kadm.NewClient(cl).CreateTopic(t.Context(), 3, 1, nil, "t"))
	must(t)(kadm.NewClient(cl).CreateTopic(t.Context(), 2, 1, map[string]*string{"errors.deadletterqueue.group.enable": new("true")}, "dlq.t"))
	old := time.Now().Add(-time.Hour)
	for i, r := range jobtext.Records("t", "k:v h=1", "keyless", "tombstone:") {
		if r.Partition, r.Timestamp = int32(i), old; len(r.Value) == 0 {
			r.Value = nil
		}
		must(t)(cl.ProduceSync(t.Context(), r).FirstErr())
	}
	reader := connect(t, address, kgo.ConsumeTopics("dlq.t"))
	for _, withCopy := range []bool{false, true} {
		for status, deliveries := range map[kgo.AckStatus]int{kgo.AckReject: 1, kgo.AckRelease: 2} {
			group := fmt.Sprint("g-", withCopy, deliveries)
			if out, code := sluicetest.Run(t, nil, "config", "set", "group", group, "-b", address, "share.auto.offset.reset=earliest", "share.delivery.count.limit=2",
				"errors.deadletterqueue.topic.name=dlq.t", fmt.Sprint("errors.deadletterqueue.copy.record.enable=", withCopy)); code != 0 {
				t.Fatal(out)
			}
			worker := share(t, address, group, "t")
			take(t, worker, 3*deliveries, status)
			for _, r := range take(t, reader, 3, 0) {
				letters = append(letters, fmt.Sprintf("%s partition %d, key %#v, value %#v, new timestamp %v", r.Headers, r.Partition, r.Key, r.Value, r.Timestamp.After(old)))
			}
			worker.Close()
		}
	}
	slices.Sort(letters)
	return letters
}

func TestKafka(t *testing.T) {
	kafka := sluicetest.NewKafkaCluster(t, "../reference/kafka", sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 1), Properties: []string{
		"offsets.topic.replication.factor=1", "offsets.topic.num.partitions=1", "share.coordinator.state.topic.replication.factor=1",
		"share.coordinator.state.topic.min.isr=1", "share.coordinator.state.topic.num.partitions=1", "default.replication.factor=1", "min.insync.replicas=1",
		"group.share.min.heartbeat.interval.ms=200", "group.share.heartbeat.interval.ms=200",
	}})[0]
	address, sluice := kafka.Bootstrap(), sluicetest.New(t)
	sluice.Address, sluice.Args = address, []string{"--config", kafka.Config, "--admin", sluice.Admin}
	sluice.Launch()
	sluice.WaitReady()
	cl := connect(t, address)
	must(t)(queue.NewClient(cl).Create(t.Context(), queue.Spec{Name: "q", Partitions: 1, FIFO: true, DeleteOnAck: true, Bind: []string{"a", "b.*"}}))
	jobs := []string{"a:late delay-ms=3600000", "c:unrouted"}
	for i := range 5000 { // beyond Kafka's window
		jobs = append(jobs, fmt.Sprintf("b.%d:done", i))
	}
	must(t)(cl.ProduceSync(t.Context(), jobtext.Records("q", append(jobs, "a:blocked")...)...).FirstErr())
	worker := share(t, address, "q", "q")
	take(t, worker, 5000, kgo.AckAccept)
	worker.Close()
	sluice.Stop()
	kafka.Launch()
	kafka.WaitReady()

	t.Run("takes over a queue as a plain share group", func(t *testing.T) {
		if got := take(t, share(t, address, "q", "q"), 2, kgo.AckAccept); len(got) != 2 || string(got[0].Value) != "late" || string(got[1].Value) != "blocked" {
			t.Errorf("Kafka delivers %d records: %s, %s", len(got), got[0].Value, got[1].Value)
		}
		if out, code := sluicetest.Run(t, nil, "config", "get", "group", "q", "-b", address); code != 0 || strings.Contains(out, "sluice.") || !strings.Contains(out, "dlq.q") {
			t.Errorf("Kafka's view of the configs:\n%s", out)
		}
	})
	t.Run("writes the same plain dead letters", func(t *testing.T) {
		if got, want := plainDeadLetters(t, sluicetest.Start(t).Address), plainDeadLetters(t, address); !slices.Equal(got, want) {
			t.Errorf("Sluice:\n%s\nKafka:\n%s", strings.Join(got, "\n"), strings.Join(want, "\n"))
		}
	})
}
