package broker

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/memnet"
	"sluice/broker/ssl"
	"sluice/internal/broker/testhook/standin"
	"sluice/storage/vfs"
)

// This file holds the cluster and the data of the damage matrix.

const (
	damageDataDir = "/data"
	damageRounds  = 8
	// deletedBelow is the log start offset of the topic "events", inside its first segment.
	deletedBelow = 2
)

// damageTopics have one partition each. "table" is compacted, and "last" is created last.
var damageTopics = []string{"events", "table", "last"}

// diskCluster runs one node on each in-memory disk, in a synctest bubble.
type diskCluster struct {
	t         *testing.T
	network   memnet.Network
	disks     []*vfs.Mem
	mount     func(node int, disk *vfs.Mem) vfs.FS // the disk as a node sees it
	route     func(ssl.Dialer) ssl.Dialer          // wraps the dialer of the nodes that start next; may be nil
	nodes     []*Broker                            // nil while stopped
	log       *zap.Logger
	overrides map[string]string // of the configs below
	logs      *observer.ObservedLogs
	clients   []*kgo.Client
}

func cloneDisks(disks []*vfs.Mem) (clones []*vfs.Mem) {
	for _, disk := range disks {
		clones = append(clones, disk.CrashClone(vfs.CrashConfig{ProcessOnly: true}))
	}
	return clones
}

func newDiskCluster(t *testing.T, disks []*vfs.Mem) *diskCluster {
	core, logs := observer.New(zap.WarnLevel)
	c := &diskCluster{t: t, disks: disks, nodes: make([]*Broker, len(disks)), log: zap.New(core), logs: logs}
	c.mount = func(_ int, disk *vfs.Mem) vfs.FS { return disk }
	t.Cleanup(func() { _ = c.stop() }) // a damaged node may fail to stop cleanly
	return c
}

func (c *diskCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *diskCluster) config(i int) Config {
	var voters []string
	for i := range c.disks {
		voters = append(voters, fmt.Sprintf("%d@node%[1]d:9093", i+1))
	}
	replicas, minISR := fmt.Sprint(len(c.disks)), fmt.Sprint(min(len(c.disks), 2))
	config := Config{
		Dev: true, DataDir: damageDataDir, Network: &c.network, ClusterID: "ZGFtYWdlLW1hdHJpeC0wMQ", Log: c.log.With(zap.Int("node", i+1)),
		Overrides: map[string]string{
			"node.id": fmt.Sprint(i + 1), "controller.quorum.voters": strings.Join(voters, ","), "controller.listener.names": "CONTROLLER",
			"listeners":                  fmt.Sprintf("PLAINTEXT://node%d:9092,CONTROLLER://node%[1]d:9093", i+1),
			"advertised.listeners":       fmt.Sprintf("PLAINTEXT://node%d:9092", i+1),
			"default.replication.factor": replicas, "min.insync.replicas": minISR, "auto.create.topics.enable": "false",
			"offsets.topic.replication.factor": replicas, "offsets.topic.num.partitions": "1",
			"transaction.state.log.replication.factor": replicas, "transaction.state.log.min.isr": minISR, "transaction.state.log.num.partitions": "1",
			"log.roll.ms": "15000", "log.index.interval.bytes": "100", "log.cleaner.min.cleanable.ratio": "0.01",
			"log.segment.delete.delay.ms": "0", "metadata.log.max.record.bytes.between.snapshots": "2000",
			"metadata.max.idle.interval.ms": "0", "metadata.log.segment.ms": "30000",
		},
	}
	maps.Copy(config.Overrides, c.overrides)
	return config
}

func (c *diskCluster) on(ctx context.Context, i int) context.Context {
	return standin.With(ctx, standin.Hooks{Disk: c.mount(i, c.disks[i]), Route: c.route})
}

// start starts the stopped nodes together.
func (c *diskCluster) start() error { return c.startNodes([]int{0, 1, 2}[:len(c.nodes)]...) }

// startNodes starts those of the nodes that are stopped, together.
func (c *diskCluster) startNodes(nodes ...int) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
	defer cancel()
	errs := make([]error, len(c.nodes))
	var all sync.WaitGroup
	for i, b := range c.nodes {
		if b == nil && slices.Contains(nodes, i) {
			all.Go(func() { c.nodes[i], errs[i] = Start(c.on(ctx, i), c.config(i)) })
		}
	}
	all.Wait()
	return errors.Join(errs...)
}

// stop stops the nodes in order, so that the last one leads every partition at the end.
func (c *diskCluster) stop() error {
	for _, client := range c.clients {
		client.Close()
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	running := slices.DeleteFunc(slices.Clone(c.nodes), func(b *Broker) bool { return b == nil })
	errs := make([]error, len(running))
	for i, b := range running {
		errs[i] = b.slot.Node().StopServing(ctx, true)
	}
	var all sync.WaitGroup
	for i, b := range running {
		all.Go(func() { errs[i] = errors.Join(errs[i], b.Stop(ctx)) })
	}
	all.Wait()
	clear(c.nodes)
	c.clients = nil
	return errors.Join(errs...)
}

func (c *diskCluster) client(options ...kgo.Opt) *kgo.Client {
	running := c.nodes[slices.IndexFunc(c.nodes, func(b *Broker) bool { return b != nil })]
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(running.Address()), kgo.Dialer(c.network.DialContext), kgo.DisableClientMetrics(),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RetryTimeout(5*time.Second))...)
	c.must(err)
	c.clients = append(c.clients, client)
	return client
}

// lead makes a node the leader of every partition. It fails unless the node is in each ISR.
func (c *diskCluster) lead(node int) error {
	admin := kadm.NewClient(c.client())
	var assignments kadm.AlterPartitionAssignmentsReq
	for topic := range c.nodes[node].slot.Node().Image().Topics() {
		assignments.Assign(topic.Name, 0, []int32{int32(node + 1), int32((node+1)%3 + 1), int32((node+2)%3 + 1)})
	}
	_, err := admin.AlterPartitionAssignments(c.t.Context(), assignments)
	if err == nil {
		_, err = admin.ElectLeaders(c.t.Context(), kadm.ElectPreferredReplica, nil)
	}
	time.Sleep(2 * time.Second)
	topics, listErr := admin.ListTopicsWithInternal(c.t.Context())
	topics.EachPartition(func(p kadm.PartitionDetail) {
		if int(p.Leader) != node+1 {
			err = errors.Join(err, fmt.Errorf("%s has leader %d and ISR %v", p.Topic, p.Leader, p.ISR))
		}
	})
	return errors.Join(err, listErr)
}

// logged returns the distinct warnings and errors of all nodes.
func (c *diskCluster) logged() string {
	var lines []string
	for _, e := range c.logs.All() {
		if line := fmt.Sprintln(e.Level, e.Message, e.ContextMap()); !slices.Contains(lines, line) {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "")
}

// damageFixture is a stopped cluster.
type damageFixture struct {
	disks       []*vfs.Mem
	older       [][]*vfs.Mem // the disks at earlier times
	stoppedAt   time.Time
	controller  int      // index of the active controller; the last node leads the partitions
	facts       []string // what clients saw before the stop
	lostSegment string   // the log file that an earlier fault took, or ""
	holder      int      // with lostSegment: the node that has accepted that gap or fetched it again
}

func recordFact(r *kgo.Record) string {
	return fmt.Sprintf("record %s@%d %s=%s", r.Topic, r.Offset, r.Key, r.Value)
}

// buildDamageFixtures runs the workload once, and returns its state after each kind of stop:
// clean, unclean (killed while idle) and abrupt (killed before the next checkpoint).
func buildDamageFixtures(t *testing.T, nodes int) map[string]*damageFixture {
	fixtures := map[string]*damageFixture{}
	synctest.Test(t, func(t *testing.T) {
		var f damageFixture
		for range nodes {
			f.disks = append(f.disks, vfs.NewMem())
		}
		c := newDiskCluster(t, f.disks)
		c.must(c.start())
		c.createTopic("events", "delete")
		c.createTopic("table", "compact")
		var acknowledged []string
		for round := range damageRounds {
			time.Sleep(10 * time.Second)
			if round == 1 || round == 3 { // new leader epochs, and older copies of what a stop writes
				c.must(c.stop())
				f.older = append(f.older, cloneDisks(c.disks))
				c.must(c.start())
			}
			if round == 4 && nodes > 1 {
				c.must(c.lead(nodes - 1))
			}
			acknowledged = append(acknowledged, c.writeRound(round)...)
			f.older = append(f.older, cloneDisks(c.disks))
		}
		c.createTopic("last", "delete")
		acknowledged = append(acknowledged, c.produce(c.client(), "last", "only")...)
		c.produce(c.transaction("open"), "events", "uncommitted")
		f.controller = slices.IndexFunc(c.nodes, func(b *Broker) bool { return b.slot.Node().Controller().Active() })
		abrupt := f
		abrupt.disks, abrupt.stoppedAt = cloneDisks(c.disks), time.Now()
		time.Sleep(6 * time.Second) // until the high watermarks are checkpointed
		f.facts = c.facts()
		for _, fact := range append(acknowledged[deletedBelow:], fmt.Sprintf("committed offset %d <nil>", damageRounds-1)) {
			if !slices.Contains(f.facts, fact) {
				t.Fatalf("%q is not among %q", fact, f.facts)
			}
		}
		if all := fmt.Sprint(f.facts); strings.Contains(all, "aborted") || strings.Contains(all, "uncommitted") {
			t.Fatal("read_committed returned", all)
		}
		killed := f
		killed.disks, killed.stoppedAt = cloneDisks(c.disks), time.Now()
		c.must(c.stop())
		f.stoppedAt = time.Now()
		abrupt.facts = f.facts
		fixtures["clean"], fixtures["unclean"], fixtures["abrupt"] = &f, &killed, &abrupt
	})
	fixtures["accepted"] = fixtures["clean"].afterLoss(t, 0)
	if nodes > 1 {
		fixtures["restored"] = fixtures["clean"].afterLoss(t, nodes-1)
	}
	return fixtures
}

const eventsLedger = damageDataDir + "/events-0/sluice-recovery"

// afterLoss returns the cluster after the nodes from index first on have lost a segment of "events",
// have got over it, and were stopped again. If all lose it, one of them accepts the gap.
func (f *damageFixture) afterLoss(t *testing.T, first int) *damageFixture {
	next, last := *f, len(f.disks)-1
	next.disks = cloneDisks(f.disks)
	segments := filesByType(readDisk(t, f.disks[last], damageDataDir))["events-0:earlier.log"]
	next.lostSegment = segments[len(segments)/2]
	next.holder = last
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(time.Until(f.stoppedAt) + time.Second)
		c := newDiskCluster(t, next.disks)
		for _, disk := range c.disks[first:] {
			c.must(disk.Remove(next.lostSegment))
		}
		c.must(c.start())
		time.Sleep(10 * time.Second)
		if last == 0 {
			_, err := kadm.NewClient(c.client()).ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"events": {0: {}}})
			c.must(err)
		}
		time.Sleep(30 * time.Second)
		if last > 0 {
			c.must(c.lead(last))
		}
		next.facts = c.facts()
		missing, _ := f.compare(next.facts)
		if (missing != nil) != (first == 0) || !slices.ContainsFunc(next.facts, func(fact string) bool { return strings.HasPrefix(fact, "record events") }) {
			t.Fatalf("without %s from node %d on, clients miss %q\n%s", next.lostSegment, first+1, missing, c.logged())
		}
		next.controller = slices.IndexFunc(c.nodes, func(b *Broker) bool { return b.slot.Node().Controller().Active() })
		c.must(c.stop())
		next.stoppedAt = time.Now()
	})
	for i, disk := range next.disks {
		if _, err := disk.Stat(eventsLedger); err == nil {
			next.holder = i
		}
	}
	return &next
}

func (c *diskCluster) createTopic(name, policy string) {
	_, err := kadm.NewClient(c.client()).CreateTopic(c.t.Context(), 1, -1, map[string]*string{"cleanup.policy": &policy}, name)
	time.Sleep(time.Second) // until every node knows the topic
	c.must(err)
}

func (c *diskCluster) transaction(id string) *kgo.Client {
	client := c.client(kgo.TransactionalID(id), kgo.TransactionTimeout(15*time.Minute))
	c.must(client.BeginTransaction())
	return client
}

// produce writes one batch for each key, and returns the acknowledged records as facts.
func (c *diskCluster) produce(client *kgo.Client, topic string, keys ...string) (facts []string) {
	for _, key := range keys {
		time.Sleep(time.Millisecond)
		r := &kgo.Record{Topic: topic, Key: []byte(key), Value: []byte(time.Now().UTC().Format(time.StampMilli))}
		c.must(client.ProduceSync(c.t.Context(), r).FirstErr())
		facts = append(facts, recordFact(r))
	}
	return facts
}

// writeRound writes idempotent records, a committed and an aborted transaction, and a group offset.
func (c *diskCluster) writeRound(round int) (facts []string) {
	ctx, plain, committed, aborted := c.t.Context(), c.client(), c.transaction("one"), c.transaction("two")
	for _, topic := range damageTopics[:2] {
		facts = append(facts, c.produce(plain, topic, fmt.Sprint("a", round), fmt.Sprint("b", round))...)
		c.produce(aborted, topic, "aborted")
		facts = append(facts, c.produce(committed, topic, fmt.Sprint("c", round))...)
	}
	c.must(aborted.EndTransaction(ctx, kgo.TryAbort))
	c.must(committed.EndTransaction(ctx, kgo.TryCommit))
	var offsets kadm.Offsets
	offsets.AddOffset("events", 0, int64(round), -1)
	c.must(kadm.NewClient(plain).CommitAllOffsets(ctx, "group", offsets))
	if round == deletedBelow {
		deleted, err := kadm.NewClient(plain).DeleteRecords(ctx, offsets)
		c.must(errors.Join(err, deleted.Error()))
	}
	return facts
}

// consume reads a topic's committed records in small fetches, up to the first error. A kgo
// consumer would retry CORRUPT_MESSAGE without a backoff, which stops fake time.
func (c *diskCluster) consume(ctx context.Context, client *kgo.Client, topic string) (records []*kgo.Record) {
	admin := kadm.NewClient(client)
	topics, err := admin.ListTopics(ctx, topic)
	if err != nil || topics[topic].Err != nil || topics[topic].Partitions[0].Leader < 0 {
		return nil
	}
	starts, err := admin.ListStartOffsets(ctx, topic)
	if err != nil {
		return nil
	}
	for offset := starts[topic][0].Offset; ; {
		request, partition := kmsg.NewPtrFetchRequest(), kmsg.NewFetchRequestTopicPartition()
		request.IsolationLevel, partition.FetchOffset, partition.PartitionMaxBytes = 1, offset, 300
		request.Topics = []kmsg.FetchRequestTopic{{Topic: topic, TopicID: topics[topic].ID, Partitions: []kmsg.FetchRequestTopicPartition{partition}}}
		response, err := request.RequestWith(ctx, client.Broker(int(topics[topic].Partitions[0].Leader)))
		if err != nil || len(response.Topics) == 0 {
			return records
		}
		fetched, next := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{Topic: topic, Offset: offset, IsolationLevel: kgo.ReadCommitted()},
			&response.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		records = append(records, fetched.Records...)
		if next <= offset {
			return records
		}
		offset = next
	}
}

// facts returns what clients see: committed records, offsets, and the state of groups and
// transactions. Errors are part of the result.
func (c *diskCluster) facts() (facts []string) {
	ctx, cancel := context.WithTimeout(c.t.Context(), 30*time.Second)
	defer cancel()
	say := func(values ...any) { facts = append(facts, strings.TrimSpace(fmt.Sprintln(values...))) }
	client := c.client()
	var times []int64
	for _, topic := range damageTopics {
		for _, r := range c.consume(ctx, client, topic) {
			say(recordFact(r))
			if r.Topic == "events" && r.Offset >= deletedBelow {
				times = append(times, r.Timestamp.UnixMilli())
			}
		}
	}
	admin := kadm.NewClient(client)
	offsets, err := admin.FetchOffsets(ctx, "group")
	say("committed offset", offsets["events"][0].At, err)
	transactions, err := admin.DescribeTransactions(ctx, "one", "two", "open")
	for _, x := range transactions.Sorted() {
		say("transaction", x.TxnID, x.State, x.ProducerID, x.ProducerEpoch, x.Err, err)
	}
	list := func(what string, listed kadm.ListedOffsets, err error) {
		listed.Each(func(o kadm.ListedOffset) { say(what, o.Topic, o.Offset, o.Err, err) })
	}
	listed, err := admin.ListEndOffsets(ctx, damageTopics...)
	list("end offset", listed, err)
	listed, err = admin.ListCommittedOffsets(ctx, damageTopics...)
	list("last stable offset", listed, err)
	for _, ms := range times {
		listed, err = admin.ListOffsetsAfterMilli(ctx, ms, "events")
		list(fmt.Sprint("offset for time ", ms, " in epoch ", listed["events"][0].LeaderEpoch), listed, err)
	}
	return facts
}
