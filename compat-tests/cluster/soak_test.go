package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

var soakFor = flag.Duration("soak", 10*time.Second, "duration of TestSoak")

// soakSlack is how much each gauge, summed over three nodes, may grow during the soak.
var soakSlack = map[string]float64{
	"go_goroutines":                 30,
	"process_open_fds":              30,
	"go_memstats_heap_alloc_bytes":  24 << 20,
	"process_resident_memory_bytes": 64 << 20,
}

// TestSoak churns topics, groups and connections on three nodes. It compares the minimum of each
// gauge in the second and the last quarter of the run, which ignores warm-up and garbage.
func TestSoak(t *testing.T) {
	c := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 3), Properties: []string{
		"offsets.topic.replication.factor=3", "offsets.topic.num.partitions=3", "inter.broker.listener.name=PLAINTEXT",
		"group.initial.rebalance.delay.ms=0", "log.segment.delete.delay.ms=1000",
	}})
	c.Launch()
	c.WaitReady()
	const minRounds = 16
	samples := map[string][]float64{}
	rounds := 0
	for began := time.Now(); rounds < minRounds || time.Since(began) < *soakFor; rounds++ {
		churn(t, c.Bootstrap(), rounds)
		for name, sum := range soakGauges(t, c) {
			samples[name] = append(samples[name], sum)
		}
	}
	for name, slack := range soakSlack {
		if len(samples[name]) != rounds {
			t.Fatalf("the nodes do not export %s", name)
		}
		early, late := slices.Min(samples[name][rounds/4:rounds/2]), slices.Min(samples[name][rounds*3/4:])
		t.Logf("%s: %.0f, then %.0f (%d rounds)", name, early, late, rounds)
		if late > early+slack {
			t.Errorf("%s grew by more than %.0f", name, slack)
		}
	}
}

// churn creates, uses and deletes a topic and a group, and abandons some connections.
func churn(t *testing.T, seeds []string, round int) {
	t.Helper()
	const count = 6 // partitions, records and connections to each node
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	check := func(step string, err error) {
		t.Helper()
		if err != nil {
			t.Fatalf("round %d: %s: %v", round, step, err)
		}
	}
	name := fmt.Sprint("soak-", round)
	writer := open(t, seeds, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.UnknownTopicRetries(-1))
	defer writer.Close()
	adm := kadm.NewClient(writer)
	sluicetest.Eventually(t, time.Minute, func(context.Context) error { // the first round may precede an unfencing
		_, err := adm.CreateTopic(ctx, count, 3, nil, name)
		return err
	})
	records := make([]*kgo.Record, count)
	for i := range records {
		records[i] = &kgo.Record{Topic: name, Value: make([]byte, 1000)}
	}
	check("produce", writer.ProduceSync(ctx, records...).FirstErr())

	reader := open(t, seeds, kgo.ConsumerGroup(name), kgo.ConsumeTopics(name), kgo.DisableAutoCommit(), kgo.FetchMaxWait(100*time.Millisecond))
	defer reader.Close()
	for read := 0; read < count; {
		fetches := reader.PollFetches(ctx)
		check("consume", fetches.Err())
		read += fetches.NumRecords()
	}
	check("commit", reader.CommitUncommittedOffsets(ctx))
	check("leave the group", reader.LeaveGroupContext(ctx))
	_, err := adm.DeleteGroup(ctx, name)
	check("delete the group", err)
	_, err = adm.DeleteTopic(ctx, name)
	check("delete the topic", err)

	for _, address := range slices.Repeat(seeds, count) {
		conn, err := new(net.Dialer).DialContext(ctx, "tcp", address)
		check("connect", err)
		_, err = conn.Write([]byte{0, 0, 1, 0, 0, 3})
		check("send a partial request", errors.Join(err, conn.Close()))
	}
}

// soakGauges sums the gauges of soakSlack over all nodes.
func soakGauges(t *testing.T, c *sluicetest.Cluster) map[string]float64 {
	t.Helper()
	sums := map[string]float64{}
	for _, node := range c.Nodes {
		response, err := http.Get("http://" + node.Admin + "/metrics")
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(response.Body)
		if err = errors.Join(err, response.Body.Close()); err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(body)) {
			name, text, _ := strings.Cut(strings.TrimSpace(line), " ")
			if value, err := strconv.ParseFloat(text, 64); err == nil && soakSlack[name] > 0 {
				sums[name] += value
			}
		}
	}
	return sums
}
