package cluster

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/compat-tests/sluicetest"
)

var failovers = flag.Int("failovers", 0, "how often each node is killed to measure how long a producer stands still, beside Apache Kafka; 0 for not at all")

// TestFailover kills a partition's leader, the active controller where it follows, and where it leads, in turn, and
// measures for how long a producer with acks=all makes no progress: with Kafka's default times, for Sluice and for Apache Kafka.
func TestFailover(t *testing.T) {
	if *failovers == 0 {
		t.Skip("not asked for: make test-full PART=bench-failover")
	}
	script, err := filepath.Abs("../reference/kafka")
	if err != nil {
		t.Fatal(err)
	}
	properties := []string{
		"default.replication.factor=3", "min.insync.replicas=2", "offsets.topic.replication.factor=3",
		"transaction.state.log.replication.factor=3", "inter.broker.listener.name=PLAINTEXT",
	}
	table := map[string][]string{}
	t.Run("Sluice", func(t *testing.T) {
		c := sluicetest.NewCluster(t, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 3), Properties: properties})
		c.Launch()
		c.WaitReady()
		var brokers []sluicetest.Broker
		for _, p := range c.Nodes {
			brokers = append(brokers, p)
		}
		measureFailovers(t, brokers, table)
	})
	t.Run("Apache Kafka", func(t *testing.T) {
		t.Setenv("KAFKA_REF_OPTS", "-Xms256m -Xmx512m")
		var brokers []sluicetest.Broker
		for _, k := range sluicetest.NewKafkaCluster(t, script, sluicetest.Layout{Hosts: sluicetest.LoopbackHosts(t, 3), Properties: properties}) {
			k.Launch()
			brokers = append(brokers, k)
		}
		for _, b := range brokers {
			b.WaitReady()
		}
		measureFailovers(t, brokers, table)
	})
	for _, victim := range append(victims, victimOf{name: everyone}) {
		t.Logf("%-50s Sluice %s   Apache Kafka %s", victim.name, table["TestFailover/Sluice "+victim.name], table["TestFailover/Apache_Kafka "+victim.name])
	}
}

// everyone is the victim that is started again at once: from there on it is measured until a record is acknowledged.
const everyone = "all three, which are started again at once"

type victimOf struct {
	name   string
	choose func(p kadm.PartitionDetail, controller int32) (node int32, ok bool)
}

// victims is who is killed: the partition written to is one for which there is such a node.
var victims = []victimOf{
	{"the leader, not the active controller", func(p kadm.PartitionDetail, controller int32) (int32, bool) { return p.Leader, p.Leader != controller }},
	{"the active controller, a follower", func(p kadm.PartitionDetail, controller int32) (int32, bool) {
		return controller, p.Leader != controller
	}},
	{"the active controller and leader", func(p kadm.PartitionDetail, controller int32) (int32, bool) {
		return controller, p.Leader == controller
	}},
}

func measureFailovers(t *testing.T, brokers []sluicetest.Broker, table map[string][]string) {
	var seeds []string
	for _, b := range brokers {
		seeds = append(seeds, b.Bootstrap())
	}
	cl := open(t, seeds)
	defer cl.Close()
	adm := kadm.NewClient(cl)
	sluicetest.Eventually(t, 2*time.Minute, func(ctx context.Context) error { // a node that listens may not be there for the controller yet
		metadata, err := adm.BrokerMetadata(ctx)
		if err == nil && len(metadata.Brokers) < len(brokers) {
			err = fmt.Errorf("%d brokers", len(metadata.Brokers))
		}
		return err
	})
	for range *failovers {
		for _, victim := range victims {
			name := fmt.Sprintf("failover-%d", time.Now().UnixNano())
			if _, err := adm.CreateTopic(t.Context(), 3, 3, nil, name); err != nil {
				t.Fatal(err)
			}
			var partition, node int32
			sluicetest.Eventually(t, time.Minute, func(ctx context.Context) (err error) {
				partition, node, err = chooseVictim(ctx, cl, name, victim.choose)
				return err
			})
			gap := standstill(t, seeds, name, partition, brokers[node-1])
			table[t.Name()+" "+victim.name] = append(table[t.Name()+" "+victim.name], fmt.Sprintf("%.1f s", gap.Seconds()))
			t.Logf("%s: %v", victim.name, gap.Round(10*time.Millisecond))
			brokers[node-1].Launch()
			sluicetest.Eventually(t, 3*time.Minute, func(ctx context.Context) error { return allInSync(ctx, adm) })
		}
		took := restartAll(t, seeds, brokers)
		table[t.Name()+" "+everyone] = append(table[t.Name()+" "+everyone], fmt.Sprintf("%.1f s", took.Seconds()))
		t.Logf("%s: %v", everyone, took.Round(10*time.Millisecond))
		sluicetest.Eventually(t, 3*time.Minute, func(ctx context.Context) error { return allInSync(ctx, adm) })
	}
}

// restartAll kills all nodes, starts them again, and returns how long it takes from there until a producer that has been there before goes on.
func restartAll(t *testing.T, seeds []string, brokers []sluicetest.Broker) time.Duration {
	t.Helper()
	cl := openWriter(t, seeds)
	defer cl.Close()
	name := fmt.Sprintf("restart-%d", time.Now().UnixNano())
	if _, err := kadm.NewClient(cl).CreateTopic(t.Context(), 1, 3, nil, name); err != nil {
		t.Fatal(err)
	}
	write := func() {
		t.Helper()
		if err := cl.ProduceSync(t.Context(), &kgo.Record{Topic: name, Value: []byte("x")}).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	write()
	for _, b := range brokers {
		b.Kill()
	}
	began := time.Now()
	for _, b := range brokers {
		b.Launch()
	}
	write()
	return time.Since(began)
}

// chooseVictim is a partition of the topic, and the node to kill for it.
func chooseVictim(ctx context.Context, cl *kgo.Client, name string, choose func(kadm.PartitionDetail, int32) (int32, bool)) (partition, node int32, err error) {
	controller, err := activeController(ctx, cl)
	if err != nil {
		return 0, 0, err
	}
	metadata, err := kadm.NewClient(cl).Metadata(ctx, name)
	if err != nil {
		return 0, 0, err
	}
	for _, p := range metadata.Topics[name].Partitions.Sorted() {
		if node, ok := choose(p, controller); ok && len(p.ISR) == 3 && p.Leader > 0 {
			return p.Partition, node, nil
		}
	}
	return 0, 0, errors.New("no partition has such a node")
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

// standstill writes a record every few milliseconds, kills the node after a while, and returns the longest time between two acknowledgements.
func standstill(t *testing.T, seeds []string, name string, partition int32, node sluicetest.Broker) time.Duration {
	t.Helper()
	cl := openWriter(t, seeds)
	defer cl.Close()
	var mu sync.Mutex
	var acks []time.Time
	var failed []string
	ctx, stop := context.WithCancel(t.Context())
	writing := make(chan struct{})
	go func() {
		defer close(writing)
		tick := time.NewTicker(5 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
			}
			cl.Produce(t.Context(), &kgo.Record{Topic: name, Partition: partition, Value: []byte("x")}, func(_ *kgo.Record, err error) {
				mu.Lock()
				defer mu.Unlock()
				if err != nil && ctx.Err() == nil {
					failed = append(failed, err.Error())
				}
				acks = append(acks, time.Now())
			})
		}
	}()
	since := func(begin time.Time) int {
		mu.Lock()
		defer mu.Unlock()
		i, _ := slices.BinarySearchFunc(acks, begin, time.Time.Compare)
		return len(acks) - i
	}
	sluicetest.Until(t, time.Minute, "the writer's first records", func() bool { return since(time.Time{}) > 200 })
	killed := time.Now()
	node.Kill()
	// Before it goes on for good, a producer may go on for a moment: until the follower that is gone is missed, or on what was under way.
	sluicetest.Until(t, 2*time.Minute, "the writer goes on", func() bool { return since(time.Now().Add(-3*time.Second)) > 400 && time.Since(killed) > 15*time.Second })
	stop()
	<-writing
	mu.Lock()
	defer mu.Unlock()
	if len(failed) > 0 {
		t.Errorf("records failed: %s", strings.Join(failed[:1], ", "))
	}
	longest := time.Duration(0)
	for i := 1; i < len(acks); i++ {
		longest = max(longest, acks[i].Sub(acks[i-1]))
	}
	return longest
}
