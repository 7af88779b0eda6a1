package tests

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/broker/node/datadir"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// These tests run in real time, and assert no timing. A fault lasts until the test ends it, and the
// sessions and replica.lag.time.max.ms never help, so the work can only go on through the watch.

// diskFault is called before each operation on a node's disk. It may wait until ended is closed.
type diskFault func(node int32, op errorfs.Op, path string, ended <-chan struct{}) error

type sickCluster struct {
	*brokertest.Separate
	fault atomic.Pointer[func(node int32, op errorfs.Op, path string) error]
}

func startSick(t *testing.T, nodes, voters int, configs ...string) *sickCluster {
	c := &sickCluster{Separate: brokertest.NewInRealTime(t, brokertest.NewDisks(nodes), voters)}
	replicas := fmt.Sprint(min(nodes, 3))
	c.Configure(map[string]string{
		"sluice.failover.timeout.ms": "1000", "broker.session.timeout.ms": "600000", "replica.lag.time.max.ms": "600000",
		"default.replication.factor": replicas, "offsets.topic.replication.factor": replicas, "offsets.topic.num.partitions": "3",
		"transaction.state.log.replication.factor": replicas, "transaction.state.log.num.partitions": "3",
		"share.coordinator.state.topic.replication.factor": replicas, "share.coordinator.state.topic.num.partitions": "3",
	})
	for _, config := range configs {
		key, value, _ := strings.Cut(config, "=")
		c.Configure(map[string]string{key: value})
	}
	c.ClientOptions = append(c.ClientOptions, kgo.MetadataMinAge(250*time.Millisecond))
	c.Mount = func(id int32, disk *vfs.Mem) vfs.FS {
		return errorfs.Wrap(disk, func(op errorfs.Op, path string, _ int) error {
			if fault := c.fault.Load(); fault != nil && op.Mutates() {
				return (*fault)(id, op, path)
			}
			return nil
		})
	}
	for i := range c.Configs {
		c.Configs[i].Admin = "localhost:0"
	}
	c.StartNodes()
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(c.Warnings())
		}
	})
	return c
}

func (c *sickCluster) inject(fault diskFault) (end func()) {
	ended := make(chan struct{})
	c.fault.Store(new(func(node int32, op errorfs.Op, path string) error { return fault(node, op, path, ended) }))
	end = sync.OnceFunc(func() {
		c.fault.Store(nil)
		close(ended)
	})
	c.Cleanup(end)
	return end
}

// stall holds every change below dir on the given nodes.
func stall(dir string, nodes ...int32) diskFault {
	return func(node int32, _ errorfs.Op, path string, ended <-chan struct{}) error {
		if slices.Contains(nodes, node) && strings.HasPrefix(path, dir) {
			<-ended
		}
		return nil
	}
}

// crawl delays each sync by less than the timeout of a stall.
func crawl(nodes ...int32) diskFault {
	return func(node int32, op errorfs.Op, _ string, ended <-chan struct{}) error {
		if slices.Contains(nodes, node) && op == errorfs.OpSync {
			select {
			case <-time.After(400 * time.Millisecond):
			case <-ended:
			}
		}
		return nil
	}
}

func (c *sickCluster) controller() (id int32) {
	c.Eventually("a controller is active", func() bool {
		id = int32(c.Internals(1).Image().ControllerID())
		return id > 0
	})
	return id
}

// spread creates a topic of which each of the first three nodes leads a partition.
func (c *sickCluster) spread() { c.CreateAssigned("t", [][]int32{{1, 2, 3}, {2, 3, 1}, {3, 1, 2}}) }

// write starts a write to each partition. The client's own timeout never ends a request.
func (c *sickCluster) write(topic string, partitions int32) (wait func()) {
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProduceRequestTimeout(10*time.Minute))
	results := make(chan error, partitions)
	for p := range partitions {
		client.Produce(c.Context(), &kgo.Record{Topic: topic, Partition: p}, func(_ *kgo.Record, err error) { results <- err })
	}
	return func() {
		c.Helper()
		c.Eventually("the writes are answered", func() bool { return len(results) == cap(results) })
		for range partitions {
			c.Must(<-results)
		}
	}
}

// inISRs counts the partitions of a topic that have node in their ISR, as another node sees it.
func (c *sickCluster) inISRs(topic string, node int32) (n int) {
	t, _ := c.Internals(node%3 + 1).Image().Topic(topic)
	for _, p := range t.Partitions {
		if slices.Contains(p.ISR, metadata.BrokerID(node)) {
			n++
		}
	}
	return n
}

func (c *sickCluster) awaitReturn(node int32) {
	c.Helper()
	c.Eventually("the node is back", func() bool { return c.Node(node).Ready() == nil && c.inISRs("t", node) == 3 })
}

func (c *sickCluster) handOvers() int {
	return c.Logs.FilterMessageSnippet("a disk does not keep up").Len()
}

// awaitBlocked waits until a node's report shows a stall. From then on, its metrics wait for no lock.
func (c *sickCluster) awaitBlocked(node int32) {
	c.Helper()
	c.Eventually("the node reports a stall", func() bool {
		self := report.OfNode.In(c.Internals(node).Reports().Describe(report.OfNode.Names()))
		return len(self.SlowDisks) > 0 && self.SlowDisks[0].Stalled
	})
}

// awaitOldest waits until a write of a stalled node has been running for some timeouts.
func (c *sickCluster) awaitOldest(node int32, seconds float64) {
	c.Helper()
	c.awaitBlocked(node)
	c.Eventually("a write is old", func() bool {
		_, rest, _ := strings.Cut(c.Get(node, "/metrics"), "\nsluice_disk_oldest_write_seconds{log_dir=\"/data\"} ")
		var age float64
		_, _ = fmt.Sscan(rest, &age)
		return age >= seconds
	})
}

// together runs subtests at once, whatever -parallel says, because they mostly wait.
func together(t *testing.T, tests map[string]func(*testing.T)) {
	var running sync.WaitGroup
	for name, test := range tests {
		running.Go(func() { t.Run(name, test) })
	}
	running.Wait()
}

func TestSickDisk_NodeHandsOverAndReturns(t *testing.T) {
	t.Parallel()
	tests := map[string]func(*testing.T){}
	for name, fault := range map[string]func(node int32) diskFault{
		"stalled": func(node int32) diskFault { return stall("/", node) },
		"slow":    func(node int32) diskFault { return crawl(node) },
	} {
		for role, offset := range map[string]int32{"controller": 0, "plain": 1} {
			tests[name+" "+role] = func(t *testing.T) {
				c := startSick(t, 3, 3)
				c.spread()
				work := c.BeginWork()
				node := (c.controller()-1+offset)%3 + 1
				end := c.inject(fault(node))
				c.write("t", 3)()
				c.Eventually("the node has left", func() bool { return c.inISRs("t", node) == 0 })
				c.Contains(c.Get(node, "/ready"), "the disk of /data is")
				c.Contains(c.Get(node, "/healthz"), "ok")
				c.Contains(c.Get(node, "/metrics"), "\nsluice_disk_handed_over 1\n")
				c.Eventually("another node is the controller", func() bool {
					active := c.Internals(node%3 + 1).Image().ControllerID()
					return active > 0 && int32(active) != node
				})
				c.Eventually("the node refuses clients", func() bool {
					conn, err := c.Network.DialContext(c.Context(), "tcp", brokertest.BrokerAddress(node))
					if err == nil {
						c.Must(conn.Close())
					}
					return err != nil
				})
				c.Audit(work)

				end()
				c.awaitReturn(node)
				c.Must(kadm.NewClient(c.ClientOf(node)).ElectLeaders(c.Context(), kadm.ElectPreferredReplica, nil))
				c.write("t", 3)()
				c.Audit(work)
				c.Equal(c.handOvers(), "1")
			}
		}
	}
	together(t, tests)
}

func TestSickDisk_Layouts(t *testing.T) {
	t.Parallel()
	together(t, map[string]func(*testing.T){
		"one of several directories": func(t *testing.T) {
			c := startSick(t, 3, 3, "log.dirs=/data,/more")
			c.spread()
			end := c.inject(stall("/more", 2))
			c.write("t", 3)()
			c.Contains(c.Node(2).Ready(), "the disk of /more is stalled")
			end()
			c.awaitReturn(2)
		},
		"a stalled directory that blocks the metadata of a broker that only yields": func(t *testing.T) {
			c := startSick(t, 3, 3, "log.dirs=/data,/more")
			c.CreateAssigned("single", [][]int32{{2}}) // in /data
			c.spread()
			work := c.BeginWork()
			end := c.inject(stall("/more", 2))
			c.write("t", 3)() // hangs with the lock of a replica
			c.Eventually("the node has left", func() bool { return c.Node(2).Ready() != nil })
			c.Audit(work)
			end()
			c.awaitReturn(2)
			c.write("single", 1)()
		},
		"a broker without replicas": func(t *testing.T) {
			c := startSick(t, 3, 3)
			node := c.controller()%3 + 1
			end := c.inject(stall("/", node))
			c.Must(kadm.NewClient(c.ClientOf(node%3+1)).AlterBrokerConfigs(c.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: new("1000000")}}))
			c.Eventually("the node has left", func() bool { return c.Node(node).Ready() != nil })
			end()
			c.Eventually("the node is back", func() bool { return c.Node(node).Ready() == nil })
			c.spread()
			c.write("t", 3)()
		},
		"a broker that does not vote": func(t *testing.T) {
			c := startSick(t, 3, 1)
			c.spread()
			end := c.inject(stall("/", 3))
			c.write("t", 3)()
			end()
			c.awaitReturn(3)
		},
		"a partition without another replica stays on a slow disk": func(t *testing.T) {
			c := startSick(t, 3, 3)
			c.spread()
			c.CreateAssigned("single", [][]int32{{2}})
			end := c.inject(crawl(2))
			c.Eventually("the node has yielded", func() bool { return c.handOvers() == 1 })
			c.write("single", 1)() // meanwhile its idle followers rejoin their ISRs
			c.write("t", 3)()
			c.Must(c.Node(2).Ready())
			c.Eventually("the node has left the replicated partitions", func() bool { return c.inISRs("t", 2) == 0 })
			end()
			c.awaitReturn(2)
		},
		"a full node leaves, deletes and returns": func(t *testing.T) {
			c := startSick(t, 3, 3)
			c.spread()
			c.CreateAssigned("old", [][]int32{{2}})
			c.Must(c.Client().ProduceSync(c.Context(), &kgo.Record{Topic: "old"}).FirstErr())
			end := c.inject(func(node int32, op errorfs.Op, path string, _ <-chan struct{}) error {
				if node == 2 && op == errorfs.OpWrite && strings.Contains(path, "/t-") {
					return syscall.ENOSPC
				}
				return nil
			})
			c.write("t", 3)()
			c.Eventually("the node has left", func() bool { return c.inISRs("t", 2) == 0 })
			c.Must(c.Admin.DeleteTopic(c.Context(), "old"))
			end()
			c.awaitReturn(2)
		},
	})
}

func TestSickDisk_InnocentNodesStay(t *testing.T) {
	t.Parallel()
	stays := func(c *sickCluster, partitions int32, fault diskFault, await func()) {
		end := c.inject(fault)
		wait := c.write("t", partitions)
		await()
		c.Must(c.Node(1).Ready())
		end()
		wait()
		c.write("t", partitions)()
		c.Equal(c.handOvers(), "0")
	}
	together(t, map[string]func(*testing.T){
		"a single node": func(t *testing.T) {
			c := startSick(t, 1, 1, "transaction.state.log.min.isr=1", "share.coordinator.state.topic.min.isr=1")
			c.CreateTopic("t", 1)
			stays(c, 1, stall("/", 1), func() { c.awaitOldest(1, 4) })
			c.Logged("the disk is slow to sync", "dir", "/data")
		},
		"all on one volume": func(t *testing.T) {
			c := startSick(t, 3, 3)
			c.spread()
			stays(c, 3, stall("/", 1, 2, 3), func() { c.awaitOldest(1, 4) })
		},
		"a long sync on a disk that progresses": func(t *testing.T) {
			c := startSick(t, 3, 3)
			c.spread()
			var probes atomic.Int32 // twenty take over three timeouts
			stays(c, 3, func(node int32, op errorfs.Op, path string, ended <-chan struct{}) error {
				switch {
				case node != 1 || op != errorfs.OpSync:
				case strings.HasSuffix(path, datadir.ReserveFile):
					probes.Add(1)
				default:
					<-ended
				}
				return nil
			}, func() { c.Eventually("the node has probed", func() bool { return probes.Load() >= 20 }) })
		},
	})
}

func TestSickDisk_StopDoesNotHang(t *testing.T) {
	t.Parallel()
	c := startSick(t, 3, 3)
	c.spread()
	c.inject(stall("/", 2))
	c.write("t", 3)()
	stopped := make(chan error, 1)
	node := c.Node(2)
	c.Nodes[1] = nil
	go func() { stopped <- node.Stop(context.Background()) }()
	c.Eventually("the node has stopped", func() bool { return len(stopped) > 0 })
	c.Contains(<-stopped, "the disk of /data has completed no write")
}
