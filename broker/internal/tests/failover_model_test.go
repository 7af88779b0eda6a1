package tests

import (
	"context"
	"flag"
	"fmt"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	"sluice/replication/metadata"
)

var networkFaultSeeds = flag.Uint64("network-fault-seeds", 0, "further seeds of TestNetworkFault_WorkGoesOn, which draw their faults")

// The times are virtual.
const (
	goesOnWithin = 5 * time.Second
	workInterval = 250 * time.Millisecond
)

// A busyCluster is three nodes with nothing set. Each leads a partition of the topic t.
type busyCluster struct {
	*brokertest.Separate
	ctx     context.Context
	stop    context.CancelFunc
	running sync.WaitGroup

	mu      sync.Mutex
	doneAt  map[string]time.Time // by kind of work
	longest map[string]time.Duration
}

func startBusy(t *testing.T) *busyCluster {
	c := &busyCluster{Separate: brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3), doneAt: map[string]time.Time{}, longest: map[string]time.Duration{}}
	c.UseFirewall()
	c.Configure(map[string]string{
		"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
	})
	c.StartNodes()
	c.CreateAssigned("t", [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}})
	c.ctx, c.stop = context.WithCancel(c.Context())
	t.Cleanup(c.finish)
	return c
}

func (c *busyCluster) finish() {
	c.Drop()
	c.stop()
	c.running.Wait()
}

// roles returns the active controller and the two other nodes.
func (c *busyCluster) roles() (active, plain, other int32) {
	active = int32(c.Internals(1).Image().ControllerID())
	return active, active%3 + 1, (active+1)%3 + 1
}

func (c *busyCluster) done(kind string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before, known := c.doneAt[kind]; known {
		c.longest[kind] = max(c.longest[kind], time.Since(before))
	}
	c.doneAt[kind] = time.Now()
}

func (c *busyCluster) repeat(kind string, work func() error) {
	c.running.Go(func() {
		for tick := time.Tick(workInterval); c.ctx.Err() == nil; <-tick {
			if work() == nil && kind != "" {
				c.done(kind)
			}
		}
	})
}

// fastClient has the manual's settings for a fast failover.
func (c *busyCluster) fastClient(options ...kgo.Opt) *kgo.Client {
	return c.Client(append(options,
		kgo.ProduceRequestTimeout(2*time.Second), kgo.RequestTimeoutOverhead(500*time.Millisecond), kgo.FetchMaxWait(500*time.Millisecond),
		kgo.MetadataMinAge(250*time.Millisecond), kgo.MetadataMaxAge(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.DisableClientMetrics())...)
}

// work starts writes, commits, transactions and a queue on every node. The names differ in their last letter, so
// that each has another coordinator.
func (c *busyCluster) work() {
	const kinds = 4 * 3
	for p := range int32(3) {
		producer := c.fastClient()
		c.repeat(fmt.Sprint("writes to ", p), func() error { return producer.ProduceSync(c.ctx, &kgo.Record{Topic: "t", Partition: p}).FirstErr() })

		group, committer, offsets := fmt.Sprint("g", p), kadm.NewClient(c.fastClient()), kadm.Offsets{}
		offsets.AddOffset("t", 0, 0, -1)
		c.repeat("commits of "+group, func() error { return committer.CommitAllOffsets(c.ctx, group, offsets) })

		id := fmt.Sprint("x", p)
		transactional := c.fastClient(kgo.TransactionalID(id))
		c.repeat("transactions of "+id, func() error {
			err := c.transact(transactional)
			if err != nil && c.ctx.Err() == nil {
				transactional.Close()
				transactional = c.fastClient(kgo.TransactionalID(id))
			}
			return err
		})
	}
	worker := c.fastClient(kgo.ShareGroup("q"), kgo.ConsumeTopics("t"), kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		for _, r := range results {
			if r.Err == nil {
				c.done(fmt.Sprint("jobs of ", r.Partition))
			}
		}
	}))
	c.repeat("", func() error {
		worker.PollFetches(c.ctx).EachRecord(func(r *kgo.Record) { r.Ack(kgo.AckAccept) })
		return nil
	})
	c.Eventually("all work has begun", func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return len(c.doneAt) == kinds
	})
}

func (c *busyCluster) transact(client *kgo.Client) error {
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := client.ProduceSync(c.ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "t", Partition: 1}, &kgo.Record{Topic: "t", Partition: 2}).FirstErr(); err != nil {
		return err
	}
	return client.EndTransaction(c.ctx, kgo.TryCommit)
}

// wentOn checks the longest pause of each kind of work since the last call.
func (c *busyCluster) wentOn(what string, within time.Duration) {
	c.Helper()
	c.mu.Lock()
	defer c.mu.Unlock()
	for kind, at := range c.doneAt {
		if gap := max(c.longest[kind], time.Since(at)); gap > within {
			c.Errorf("%s: no %s for %v", what, kind, gap)
		}
	}
	clear(c.longest)
}

func (c *busyCluster) unfenced() int {
	active, _, _ := c.roles()
	return len(c.Internals(active).Image().ActiveBrokers())
}

// recover waits for the return of all replicas, and gives each node its partitions again.
func (c *busyCluster) recover() {
	c.Helper()
	c.Drop()
	c.Eventually("the preferred leaders lead", func() bool {
		c.Pass(time.Second)
		_, _ = c.Admin.ElectLeaders(c.ctx, kadm.ElectPreferredReplica, nil) // the loop is the retry
		for topic := range c.Internals(1).Image().Topics() {
			for _, p := range topic.Partitions {
				if len(p.ISR) < len(p.Replicas) || p.Leader != p.Replicas[0] {
					return false
				}
			}
		}
		return true
	})
}

type networkFault struct {
	name  string
	rules func(active, plain, other int32) []brokertest.Rule
}

func rules(all ...brokertest.Rule) []brokertest.Rule { return all }

func brokerPort(id int32) brokertest.Rule { return brokertest.Port(brokertest.BrokerAddress(id)) }

var networkFaults = []networkFault{
	{"a link between plain nodes", func(_, plain, other int32) []brokertest.Rule { return rules(brokertest.Link(plain, other)) }},
	{"a link to the controller", func(active, plain, _ int32) []brokertest.Rule { return rules(brokertest.Link(plain, active)) }},
	{"a plain node's port", func(_, plain, _ int32) []brokertest.Rule { return rules(brokerPort(plain)) }},
	{"the controller's broker port", func(active, _, _ int32) []brokertest.Rule { return rules(brokerPort(active)) }},
}

func TestNetworkFault_WorkGoesOn(t *testing.T) {
	t.Parallel()
	for i, f := range networkFaults {
		for _, singles := range []bool{false, true} {
			if singles && i == 1 { // a broker that does not reach the controller loses those partitions anyway
				continue
			}
			t.Run(fmt.Sprintf("%s, single replicas %t", f.name, singles), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					c := startBusy(t)
					if singles {
						c.CreateAssigned("single", [][]int32{{1}, {2}, {3}})
					}
					c.work()
					c.Drop(f.rules(c.roles())...)
					c.Pass(goesOnWithin + time.Second)
					if singles {
						for p := range int32(3) {
							c.SendTo("single", p, "x")
						}
					} else {
						c.Equal(c.unfenced(), "2")
					}
					c.recover()
					c.wentOn(f.name, goesOnWithin)
				})
			})
		}
	}
	for seed := range *networkFaultSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) { synctest.Test(t, func(t *testing.T) { drawNetworkFaults(t, seed) }) })
	}
}

// A write with acks=1 has a follower removed before the link counts as broken. The leader is then needed for
// the minimum, and the follower can return only under another.
func TestNetworkFault_BesideAcksOne(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBusy(t)
		c.work()
		for p := range int32(3) {
			producer := c.fastClient(kgo.DisableIdempotentWrite(), kgo.RequiredAcks(kgo.LeaderAck()))
			c.repeat(fmt.Sprint("writes with acks=1 to ", p), func() error { return producer.ProduceSync(c.ctx, &kgo.Record{Topic: "t", Partition: p}).FirstErr() })
		}
		_, plain, other := c.roles()
		c.Drop(brokertest.Link(plain, other))
		c.Pass(goesOnWithin + time.Second)
		c.Equal(c.unfenced(), "2")
		c.recover()
		c.wentOn("a link", goesOnWithin)
	})
}

func TestNetworkFault_WhileAReplicaIsBehind(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBusy(t)
		_, plain, other := c.roles()
		c.StopNode(other)
		c.Drop(brokerPort(plain))
		c.Launch(other)
		c.Settle(goesOnWithin)
		topic, _ := c.Internals(other).Image().Topic("t")
		for _, p := range topic.Partitions {
			if len(p.ISR) != 2 || slices.Contains(p.ISR, metadata.BrokerID(plain)) {
				t.Errorf("the port of node %d is blocked: %+v", plain, p)
			}
		}
		c.recover()
		c.Audit(c.BeginWork())
	})
}

func drawNetworkFaults(t *testing.T, seed uint64) {
	c, random := startBusy(t), rand.New(rand.NewPCG(seed, 1))
	if random.IntN(3) == 0 {
		c.CreateAssigned("single", [][]int32{{1}, {2}, {3}})
	}
	audited := c.BeginWork()
	c.work()
	for range 3 {
		c.Pass(time.Duration(random.IntN(2000)) * time.Millisecond)
		f, length := networkFaults[random.IntN(len(networkFaults))], time.Duration(random.IntN(15_000))*time.Millisecond
		c.Drop(f.rules(c.roles())...)
		c.Pass(length)
		c.recover()
		c.wentOn(fmt.Sprint(f.name, " for ", length), goesOnWithin)
	}
	c.finish()
	c.Audit(audited)
}

type onDisconnect func()

func (f onDisconnect) OnBrokerDisconnect(kgo.BrokerMetadata, net.Conn) { f() }

// All nodes lose each other, as when a switch restarts.
func TestNetworkFault_Blip_CostsNothing(t *testing.T) {
	t.Parallel()
	for _, length := range []time.Duration{1700 * time.Millisecond, 3200 * time.Millisecond, 6500 * time.Millisecond} {
		t.Run(length.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startBusy(t)
				var closed, jobs []string
				note := func(list *[]string, s string) {
					c.mu.Lock()
					defer c.mu.Unlock()
					*list = append(*list, s)
				}
				watched := kgo.WithHooks(onDisconnect(func() { note(&closed, time.Now().String()) }))
				c.CreateAssigned("jobs", [][]int32{{1, 2, 3}})
				c.Set(kmsg.ConfigResourceTypeGroupConfig, "q", "share.auto.offset.reset", "earliest")
				c.Send("jobs", "long")
				for range 2 {
					worker := c.Client(watched, kgo.ShareGroup("q"), kgo.ConsumeTopics("jobs"))
					c.running.Go(func() { worker.PollFetches(c.ctx).EachRecord(func(r *kgo.Record) { note(&jobs, string(r.Value)) }) })
				}
				sent := make([]int, 3)
				for p := range int32(3) {
					producer := c.Client(watched, kgo.DisableIdempotentWrite(), kgo.RecordPartitioner(kgo.ManualPartitioner()))
					c.repeat(fmt.Sprint("writes to ", p), func() error {
						err := producer.ProduceSync(context.Background(), &kgo.Record{Topic: "t", Partition: p}).FirstErr()
						sent[p]++
						return err
					})
				}
				c.Eventually("a worker has the job", func() bool {
					c.mu.Lock()
					defer c.mu.Unlock()
					return len(jobs) > 0
				})
				before, _ := c.Internals(1).Image().Topic("t")

				c.Drop(brokertest.Link(1, 2), brokertest.Link(1, 3), brokertest.Link(2, 3))
				c.Pass(length)
				c.Drop()
				c.Pass(10 * time.Second)

				c.wentOn("the blip", length+2*time.Second)
				c.mu.Lock()
				c.Equal(fmt.Sprint(jobs, closed), "[long] []")
				c.mu.Unlock()
				c.finish()
				after, _ := c.Internals(1).Image().Topic("t")
				for p := range after.Partitions {
					if after.Partitions[p].PartitionEpoch != before.Partitions[p].PartitionEpoch {
						t.Errorf("partition %d has changed to %+v", p, after.Partitions[p])
					}
				}
				c.Equal(c.SumOf(c.Admin.ListEndOffsets(c.Context(), "t")), fmt.Sprint(sent[0]+sent[1]+sent[2]))
			})
		})
	}
}

func TestNetworkFault_CutOffNode_GivesNoStaleAnswer(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBusy(t)
		active, plain, other := c.roles()
		accepts := func() bool {
			conn, err := c.Network.DialContext(c.ctx, "tcp", brokertest.BrokerAddress(plain))
			return err == nil && conn.Close() == nil
		}
		c.Drop(brokertest.Link(plain, active), brokertest.Link(plain, other))
		c.Pass(8 * time.Second)
		c.Equal(accepts(), "true")
		c.Pass(2 * time.Second)
		c.Equal(accepts(), "false")
		c.Contains(c.Internals(plain).Ready(), "has not reached most voters")

		c.Pass(5 * time.Second)
		c.Drop()
		c.Pass(goesOnWithin)
		c.Equal(c.Internals(plain).Ready(), "<nil>")
		topic, _ := c.Internals(active).Image().Topic("t")
		for _, p := range topic.Partitions {
			c.Equal(slices.Sorted(slices.Values(p.ISR)), "[1 2 3]")
		}
		c.Audit(c.BeginWork())
	})
}

// The others have stopped, and so have elected nobody. The last node's records are the current ones.
func TestNetworkFault_LastNode_ServesReads(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := startBusy(t)
		c.SendTo("t", 0, "kept")
		c.Crash(2, 3)
		c.Pass(30 * time.Second)
		c.Equal(len(c.Poll(c.ClientOf(1, kgo.ConsumeTopics("t")))), "1")
	})
}

func TestNetworkFault_WrongAdvertisedListener(t *testing.T) {
	t.Parallel()
	for address, cause := range map[string]string{"node3:9999": "refused", "node1:9092": "broker 1 responds there"} {
		synctest.Test(t, func(t *testing.T) {
			c := brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3)
			c.StartNodes()
			c.StopNode(3)
			c.Configs[2].Properties["advertised.listeners"] = "BROKER://" + address
			c.Launch(3)
			c.Settle(10 * time.Second)
			c.Contains(c.Internals(3).Ready(), "does not reach broker 3 at "+address)
			c.Contains(c.Internals(3).Ready(), cause)

			c.StopNode(3)
			delete(c.Configs[2].Properties, "advertised.listeners")
			c.StartNodes(3)
			c.Audit(c.BeginWork())
		})
	}
}
