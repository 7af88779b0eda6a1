package storms

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

const registryPort = ":23081"

// noisyDialer gives the storms another address than the quiet application's.
var noisyDialer = &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.IP{127, 0, 0, 2}}}

// A sharedCluster has three nodes. The storms hit the active controller, which also leads all topics.
type sharedCluster struct {
	*sluicetest.Cluster
	limitMiB int
	hosts    []sluicetest.Host
	targetID int32
	admin    *kgo.Client
}

func startSharedCluster(t *testing.T, limitMiB int) *sharedCluster {
	t.Helper()
	c := &sharedCluster{limitMiB: limitMiB, hosts: sluicetest.LoopbackHosts(t, 3)}
	c.Cluster = sluicetest.NewCluster(t, sluicetest.Layout{
		Hosts: c.hosts, Args: func(id int) []string { return []string{"--schema-registry", c.hosts[id-1].IP + registryPort} },
		Properties: []string{"min.insync.replicas=2", "default.replication.factor=3", "group.initial.rebalance.delay.ms=0"},
	})
	for _, p := range c.Nodes {
		confine(t, p, limitMiB)
	}
	c.Launch()
	c.WaitReady()
	c.admin = newClient(t, c.Nodes[0].Address)
	quorum, err := (&kmsg.DescribeQuorumRequest{Topics: []kmsg.DescribeQuorumRequestTopic{
		{Topic: "__cluster_metadata", Partitions: make([]kmsg.DescribeQuorumRequestTopicPartition, 1)},
	}}).RequestWith(t.Context(), c.admin)
	must(t, err)
	c.targetID = quorum.Topics[0].Partitions[0].LeaderID
	return c
}

func (c *sharedCluster) target() sluicetest.Host { return c.hosts[c.targetID-1] }

func (c *sharedCluster) createTopic(ctx context.Context, name string, partitions, replicas int32) error {
	return createAssigned(ctx, c.admin, name, partitions, []int32{c.targetID, c.targetID%3 + 1, (c.targetID+1)%3 + 1}[:replicas])
}

// createAssigned creates a topic whose partitions all have the same replicas.
func createAssigned(ctx context.Context, client *kgo.Client, name string, partitions int32, nodes []int32) error {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for i := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: nodes})
	}
	request := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: int32(patience.Milliseconds())}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Topics[0].ErrorCode)
}

func (c *sharedCluster) run(t *testing.T, args ...string) {
	t.Helper()
	if output, code := sluicetest.Run(t, nil, append(args, "-b", c.target().Broker(), "--timeout", "1m")...); code != 0 {
		t.Fatal(output)
	}
}

func (c *sharedCluster) startQuietApplication(t *testing.T) (stop func() string) {
	t.Helper()
	must(t, c.createTopic(t.Context(), quietTopic, 1, 3))
	must(t, c.createTopic(t.Context(), quietQueue, 1, 3))
	c.run(t, "queue", "create", quietQueue, "--topic", quietQueue, "--fifo")
	return startNeighbour(t, quietVariable, strings.Join([]string{c.hosts[0].IP, c.hosts[1].IP, c.hosts[2].IP}, ","))
}

func metric(t *testing.T, host sluicetest.Host, series string) float64 {
	t.Helper()
	request, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+host.Admin()+"/metrics", http.NoBody)
	must(t, err)
	response, err := http.DefaultClient.Do(request)
	must(t, err)
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	must(t, err)
	match := regexp.MustCompile(`\n` + regexp.QuoteMeta(series) + ` (\S+)`).FindSubmatch(page)
	if match == nil {
		t.Fatalf("%s has no %s", host.IP, series)
	}
	value, err := strconv.ParseFloat(string(match[1]), 64)
	must(t, err)
	return value
}

// share returns used_bytes, limit_bytes or waiting of one of the target's shares.
func (c *sharedCluster) share(t *testing.T, name, figure string) float64 {
	t.Helper()
	return metric(t, c.target(), fmt.Sprintf("sluice_memory_%s{share=%q}", figure, name))
}

// fills returns the condition that a part of a share is in use.
func (c *sharedCluster) fills(t *testing.T, name string, part float64) func() bool {
	t.Helper()
	return func() bool { return c.share(t, name, "used_bytes") >= part*c.share(t, name, "limit_bytes") }
}

func (c *sharedCluster) noisyClient(t *testing.T, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	// Closing a client that has no connection would wait to push its metrics.
	common := []kgo.Opt{kgo.SeedBrokers(c.target().Broker()), kgo.Dialer(noisyDialer.DialContext), kgo.DisableClientMetrics()}
	client, err := kgo.NewClient(append(common, options...)...)
	must(t, err)
	t.Cleanup(client.Close)
	return client
}

// repeat has each of some clients repeat a step until the test ends.
func (c *sharedCluster) repeat(t *testing.T, clients int, step func(context.Context, *kgo.Client), options ...kgo.Opt) {
	t.Helper()
	var all sync.WaitGroup
	t.Cleanup(all.Wait)
	for range clients {
		client := c.noisyClient(t, options...)
		all.Go(func() {
			for t.Context().Err() == nil {
				step(t.Context(), client)
			}
		})
	}
}

// sustain waits until a storm has been at its limit a few times.
func sustain(t *testing.T, atLimit func() bool) {
	t.Helper()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for began, times := time.Now(), 0; times < 6; <-tick.C {
		if atLimit() {
			times++
		}
		if time.Since(began) > patience {
			t.Fatal("the storm has not reached its limit")
		}
	}
}

// ownPeakMiB leaves out the pages of the program's file, which the nodes share and the kernel can drop.
func ownPeakMiB(t *testing.T, p *sluicetest.Process) int {
	t.Helper()
	return peakMiB(t, p) - statusMiB(t, p, "RssFile")
}

func (c *sharedCluster) checkNodes(t *testing.T) {
	t.Helper()
	t.Logf("the target's peak is %d MiB", ownPeakMiB(t, c.Nodes[c.targetID-1]))
	for i, p := range c.Nodes {
		if peak := ownPeakMiB(t, p); peak > c.limitMiB {
			t.Errorf("node %d has used %d MiB", i+1, peak)
		}
		if shrinks := metric(t, c.hosts[i], "sluice_isr_shrinks_total"); shrinks > 0 {
			t.Errorf("node %d has shrunk %v ISRs", i+1, shrinks)
		}
	}
}
