package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/compat-tests/sluicetest"
)

var vanish = flag.Bool("vanish", false, "run the tests of hosts that vanish; they need root, and network and mount namespaces of their own")

func freeze(p *sluicetest.Process) (undo func()) {
	p.Pause()
	return p.Resume
}

// unplug drops every packet to and from a node (from 0), the clients' too.
func (n *network) unplug(t *testing.T, node int) (undo func()) {
	t.Helper()
	n.nodes[node].Run(t, "nft add table ip unplugged { chain in { type filter hook input priority 0 ; policy drop ; } ; "+
		"chain out { type filter hook output priority 0 ; policy drop ; } ; }")
	return func() { n.nodes[node].Run(t, "nft delete table ip unplugged") }
}

// remove takes a node's host off the network, and kills the node. Its address no longer resolves.
func (n *network) remove(t *testing.T, node int, p *sluicetest.Process) (undo func()) {
	t.Helper()
	n.nodes[node].Run(t, "ip link set eth0 down")
	p.Kill()
	return func() {
		n.nodes[node].Run(t, "ip link set eth0 up")
		p.Launch()
	}
}

// allInSync is nil when every partition of the cluster has all its replicas in sync and its preferred leader.
func allInSync(ctx context.Context, adm *kadm.Client) error {
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	if _, err := adm.ElectLeaders(ctx, kadm.ElectPreferredReplica, nil); err != nil {
		return err
	}
	metadata, err := adm.Metadata(ctx)
	if err != nil {
		return err
	}
	for _, topic := range metadata.Topics.Sorted() {
		for _, p := range topic.Partitions.Sorted() {
			if len(p.ISR) < len(p.Replicas) || p.Leader != p.Replicas[0] {
				return fmt.Errorf("%s-%d: leader %d, replicas %v, in sync %v", topic.Topic, p.Partition, p.Leader, p.Replicas, p.ISR)
			}
		}
	}
	return nil
}

// settle waits for full ISRs and preferred leaders, and returns the active controller (from 0).
func settle(t *testing.T, cl *kgo.Client) int {
	t.Helper()
	var active int32
	sluicetest.Eventually(t, 2*time.Minute, func(ctx context.Context) (err error) {
		if err := allInSync(ctx, kadm.NewClient(cl)); err != nil {
			return err
		}
		active, err = activeController(ctx, cl)
		return err
	})
	time.Sleep(time.Second) // a node that has just returned is watched again from its next pulse
	return int(active) - 1
}

// startWithTopic starts a cluster with the default timeouts. Node i leads partition i of the topic, both from 0.
func startWithTopic(t *testing.T, hosts []sluicetest.Host) *sluicetest.Cluster {
	t.Helper()
	c := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: hosts, Properties: replicated})
	c.Launch()
	c.WaitReady()
	cl := open(t, c.Bootstrap())
	defer cl.Close()
	createLedBy(t, cl, topic, 0, 1, 2)
	return c
}

// createLedBy creates a topic on three nodes, with a partition for each of the given leaders (from 0).
func createLedBy(t *testing.T, cl *kgo.Client, name string, leaders ...int32) {
	t.Helper()
	created := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for partition, i := range leaders {
		created.ReplicaAssignment = append(created.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: int32(partition), Replicas: []int32{i + 1, (i+1)%3 + 1, (i+2)%3 + 1}})
	}
	response, err := (&kmsg.CreateTopicsRequest{TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{created}}).RequestWith(t.Context(), cl)
	if err != nil || response.Topics[0].ErrorCode != 0 {
		t.Fatal(response, err)
	}
}

// untilWritable returns, for each partition, the time from began until it acknowledges an acks=all write.
// The client avoids the node that is gone, so that its own timeouts play no part.
func untilWritable(t *testing.T, c *sluicetest.Cluster, gone int, began time.Time) (took [partitions]time.Duration) {
	var writing sync.WaitGroup
	for partition := range int32(partitions) {
		cl := open(t, slices.Delete(c.Bootstrap(), gone, gone+1), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0),
			kgo.DisableIdempotentWrite(), kgo.MetadataMinAge(20*time.Millisecond), kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond }),
			kgo.Dialer(func(ctx context.Context, network, address string) (net.Conn, error) {
				if address == c.Nodes[gone].Address {
					return nil, &net.OpError{Op: "dial", Net: network, Err: errors.New("the node is gone")}
				}
				return new(net.Dialer).DialContext(ctx, network, address)
			}))
		writing.Go(func() {
			defer cl.Close()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			if err := cl.ProduceSync(ctx, &kgo.Record{Topic: topic, Partition: partition, Value: []byte("x")}).FirstErr(); err != nil {
				t.Error(err)
			}
			took[partition] = time.Since(began)
		})
	}
	writing.Wait()
	return took
}

// TestVanish_Cluster measures how long partitions take no writes after a node has vanished.
func TestVanish_Cluster(t *testing.T) {
	if !*vanish {
		t.Skip("not asked for: make test-full PART=vanish")
	}
	network := newNetwork(t, 3)
	c := startWithTopic(t, network.hosts())
	table := "| fault | node | partition that it leads, s | partitions that it follows, s |"
	for _, fault := range []struct {
		name string
		do   func(node int) (undo func())
	}{
		{"frozen", func(node int) func() { return freeze(c.Nodes[node]) }},
		{"packets dropped", func(node int) func() { return network.unplug(t, node) }},
		{"host removed", func(node int) func() { return network.remove(t, node, c.Nodes[node]) }},
	} {
		for offset, who := range []string{"the active controller", "another"} {
			cl := open(t, c.Bootstrap())
			gone := (settle(t, cl) + offset) % 3
			cl.Close()
			began := time.Now()
			undo := fault.do(gone)
			took := untilWritable(t, c, gone, began)
			undo()
			table += fmt.Sprintf("\n| %s | %s | %.1f | %.1f |", fault.name, who, took[gone].Seconds(), max(took[(gone+1)%3], took[(gone+2)%3]).Seconds())
			c.WaitReady()
		}
	}
	t.Log("\n" + table)
}

// TestVanish_Clients measures how long running producers wait for a partition whose leader is frozen.
func TestVanish_Clients(t *testing.T) {
	if !*vanish {
		t.Skip("not asked for: make test-full PART=vanish")
	}
	programs := installWriters(t)
	c := startWithTopic(t, sluicetest.LoopbackHosts(t, 3))
	h := newHistory()
	ctx, stop := context.WithCancel(t.Context())
	var writing sync.WaitGroup
	defer writing.Wait()
	defer stop()

	var names []string
	franz := func(name string, options ...kgo.Opt) {
		cl, err := kgo.NewClient(append(options, kgo.SeedBrokers(c.Bootstrap()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
		if err != nil {
			t.Fatal(err)
		}
		writer := uint8(len(names))
		names = append(names, name)
		writing.Go(func() { h.write(t.Context(), ctx, cl, writer) })
	}
	franz("franz-go, default")
	franz("franz-go, 3 s", kgo.ProduceRequestTimeout(2*time.Second), kgo.RequestTimeoutOverhead(time.Second), kgo.MetadataMinAge(250*time.Millisecond))
	for i, client := range []string{"Java", "librdkafka"} {
		for _, timeout := range [][2]string{{"default", "default"}, {"3 s", "3000"}} {
			writer, command := uint8(len(names)), append([]string{"env", "REQUEST_TIMEOUT_MS=" + timeout[1]}, programs[i]...)
			names = append(names, client+", "+timeout[0])
			writing.Go(func() { h.writeBy(t.Context(), ctx, command, c.Bootstrap(), writer) })
		}
	}
	sluicetest.Until(t, time.Minute, "every writer's first records", func() bool {
		lanes := h.lanes()
		return len(lanes) == len(names)*partitions && slices.Min(slices.Collect(maps.Values(lanes))) > 200
	})

	cl := open(t, c.Bootstrap())
	gone := (settle(t, cl) + 1) % 3
	cl.Close()
	began := time.Now()
	defer freeze(c.Nodes[gone])()
	time.Sleep(time.Second) // for the acknowledgements that were under way
	before, took := h.lanes(), map[string]time.Duration{}
	for poll := time.Tick(20 * time.Millisecond); len(took) < len(names); <-poll {
		if time.Since(began) > 2*time.Minute {
			t.Fatalf("only these have continued: %v", took)
		}
		for l, number := range h.lanes() {
			if name := names[l.writer]; l.partition == int32(gone) && number > before[l] && took[name] == 0 {
				took[name] = time.Since(began)
			}
		}
	}
	table := "| client and its timeout | wait, s |"
	for _, name := range names {
		table += fmt.Sprintf("\n| %s | %.1f |", name, took[name].Seconds())
	}
	t.Log("\n" + table)
	for _, problem := range h.found() {
		t.Error(problem)
	}
}

// TestBlip lets all nodes lose each other for 3 s. The clients have their default timeouts, and librdkafka
// by default has no idempotence, so a closed connection would double its records.
func TestBlip(t *testing.T) {
	if !*vanish {
		t.Skip("not asked for: make test-full PART=vanish")
	}
	programs := installWriters(t)
	network := newNetwork(t, 3)
	c := startWithTopic(t, network.hosts())
	cl := open(t, c.Bootstrap())
	defer cl.Close()
	settle(t, cl)
	blip := &trial{history: newHistory(), client: cl}
	ctx, stop := context.WithCancel(t.Context())
	defer blip.writing.Wait()
	defer stop()
	franz, err := kgo.NewClient(kgo.SeedBrokers(c.Bootstrap()...), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	blip.writing.Go(func() { blip.write(t.Context(), ctx, franz, 0) })
	for i, program := range programs[:2] { // Java and librdkafka
		command := append([]string{"env", "REQUEST_TIMEOUT_MS=default", "NOT_IDEMPOTENT=1"}, program...)
		blip.writing.Go(func() { blip.writeBy(t.Context(), ctx, command, c.Bootstrap(), uint8(i+1)) })
	}
	awaitWrites := func() {
		before := blip.lanes()
		sluicetest.Until(t, time.Minute, "further records of every writer", func() bool {
			lanes := blip.lanes()
			maps.DeleteFunc(lanes, func(l lane, number int32) bool { return number < before[l]+1000 })
			return len(lanes) == 3*partitions
		})
	}
	for range 5 {
		awaitWrites()
		network.isolate(t, 0)
		network.cut(t, 1, 2)
		time.Sleep(3 * time.Second)
		network.heal(t)
	}
	awaitWrites()
	stop()
	blip.writing.Wait()

	blip.judgeLogsAt(t, c.Bootstrap())
	for _, problem := range blip.found() {
		t.Error(problem)
	}
	metadata, err := kadm.NewClient(cl).Metadata(t.Context(), topic)
	if err != nil {
		t.Fatal(err)
	}
	for _, p := range metadata.Topics[topic].Partitions {
		if p.LeaderEpoch != 0 {
			t.Errorf("partition %d has changed its leader %d times", p.Partition, p.LeaderEpoch)
		}
	}
}
