package broker

import (
	"context"
	"fmt"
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
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// lossCluster is three nodes with one partition, t-0, that has a segment for every 10 records.
type lossCluster struct {
	*crashing
	logs    *observer.ObservedLogs
	written int
}

func runLossCluster(t *testing.T, minISR string, replicas []int32, test func(*lossCluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := &lossCluster{crashing: newCrashing(t)}
		defer c.stop(0, 1, 2)
		core, logs := observer.New(zap.ErrorLevel)
		c.log, c.logs = zap.New(zapcore.NewTee(core, c.log.Core())), logs
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{
				Topic: "t", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
				Configs: []kmsg.CreateTopicsRequestTopicConfig{
					{Name: "min.insync.replicas", Value: &minISR}, {Name: "segment.ms", Value: kmsg.StringPtr("50")},
				},
			}}
			_, err := request.RequestWith(ctx, cl)
			c.must(err)
		})
		for range 3 {
			c.writeSegment()
		}
		test(c)
	})
}

func (c *lossCluster) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func (c *lossCluster) withClient(f func(context.Context, *kgo.Client), opts ...kgo.Opt) {
	cl, err := kgo.NewClient(append(opts, kgo.SeedBrokers(c.address(0)), kgo.Dialer(c.network.DialContext),
		kgo.MetadataMinAge(50*time.Millisecond))...)
	c.must(err)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.t.Context(), time.Minute)
	defer cancel()
	f(ctx, cl)
}

func (c *lossCluster) writeSegment() {
	time.Sleep(100 * time.Millisecond)
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		at := time.Now()
		for range 10 {
			c.must(cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Timestamp: at, Value: fmt.Append(nil, c.written)}).FirstErr())
			c.written++
		}
	})
}

func (c *lossCluster) shutDown(nodes ...int) {
	for _, i := range nodes {
		c.must(c.nodes[i].Stop(c.t.Context()))
	}
}

// startApart starts nodes two seconds apart, and lets the cluster settle.
func (c *lossCluster) startApart(nodes ...int) {
	var all sync.WaitGroup
	for _, i := range nodes {
		all.Go(func() { c.start(i) })
		time.Sleep(2 * time.Second)
	}
	all.Wait()
	time.Sleep(10 * time.Second)
}

func (c *lossCluster) removeSegment(node, base int) {
	c.must(c.disks[node].Remove(fmt.Sprintf("/data/t-0/%020d.log", base)))
}

func (c *lossCluster) cutSegment(node, base, size int) {
	name := fmt.Sprintf("/data/t-0/%020d.log", base)
	content, err := checkpoint.ReadFile(c.disks[node], name, checkpoint.MaxBytes)
	c.must(err)
	c.must(checkpoint.WriteFile(c.disks[node], name, content[:size]))
}

func (c *lossCluster) restorePartition(node int, backup *vfs.Mem) {
	c.must(c.disks[node].RemoveAll("/data/t-0"))
	c.must(c.disks[node].MkdirAll("/data/t-0", 0o755))
	c.restoreFiles(node, backup, "/data/t-0")
}

// restoreFiles copies the files of one directory, without its subdirectories.
func (c *lossCluster) restoreFiles(node int, backup *vfs.Mem, dir string) {
	files, err := backup.ReadDir(dir)
	c.must(err)
	for _, f := range files {
		if f.IsDir() {
			continue
		}
		content, err := checkpoint.ReadFile(backup, dir+"/"+f.Name(), checkpoint.MaxBytes)
		c.must(err)
		c.must(checkpoint.WriteFile(c.disks[node], dir+"/"+f.Name(), content))
	}
}

// expectRecords checks that a consumer reads the first count records, and that all replicas hold them.
func (c *lossCluster) expectRecords(count int) {
	c.t.Helper()
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		for next := 0; next < count; {
			fetches := cl.PollFetches(ctx)
			if ctx.Err() != nil {
				c.t.Fatalf("read %d of %d records", next, count)
			}
			for _, r := range fetches.Records() {
				if string(r.Value) != fmt.Sprint(next) {
					c.t.Fatalf("record %d is %s", next, r.Value)
				}
				next++
			}
		}
	}, kgo.ConsumeTopics("t"))
	var sizes []int64
	for i, b := range c.nodes {
		r, err := b.slot.Node().Replicas().Get("t", 0)
		c.must(err)
		c.must(r.Incomplete())
		sizes = append(sizes, r.SizeBytes())
		if r.LogEndOffset() != int64(count) || sizes[i] != sizes[0] {
			c.t.Errorf("node %d ends at %d, want %d; sizes %v", i+1, r.LogEndOffset(), count, sizes)
		}
	}
}

func (c *lossCluster) expectLeader(want int) {
	c.t.Helper()
	topic, _ := c.nodes[0].slot.Node().Image().Topic("t")
	if p := topic.Partitions[0]; int(p.Leader) != want {
		c.t.Fatalf("want leader %d: %+v", want, p)
	}
}

func (c *lossCluster) expectError(text string) {
	c.t.Helper()
	if !slices.ContainsFunc(c.logs.All(), func(e observer.LoggedEntry) bool {
		return strings.Contains(fmt.Sprint(e.Message, e.ContextMap()), text)
	}) {
		c.t.Errorf("no error mentions %q", text)
	}
}

func (c *lossCluster) electUnclean() {
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		results, err := kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		c.must(err)
		c.must(results["t"][0].Err)
	})
	time.Sleep(time.Second)
}

func (c *lossCluster) electPreferred() {
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		_, err := kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		c.must(err)
	})
	time.Sleep(time.Second)
}

var replicaLosses = map[string]func(*lossCluster){
	"directory":            func(c *lossCluster) { c.must(c.disks[0].RemoveAll("/data/t-0")) },
	"first segment":        func(c *lossCluster) { c.removeSegment(0, 0) },
	"middle segment":       func(c *lossCluster) { c.removeSegment(0, 10) },
	"last segment":         func(c *lossCluster) { c.removeSegment(0, 20) },
	"last segment emptied": func(c *lossCluster) { c.cutSegment(0, 20, 0) },
	"last segment cut":     func(c *lossCluster) { c.cutSegment(0, 20, 100) },
}

func TestLostReplica_LastLeaderIsRestored(t *testing.T) {
	for name, lose := range replicaLosses {
		for _, minISR := range []string{"1", "2"} {
			for _, stop := range []string{"stopped", "killed"} {
				t.Run(name+"/"+minISR+"/"+stop, func(t *testing.T) {
					runLossCluster(t, minISR, []int32{1, 2, 3}, func(c *lossCluster) {
						c.shutDown(2, 1)
						if stop == "killed" {
							c.kill(0)
						} else {
							c.shutDown(0)
						}
						lose(c)
						c.startApart(0, 1, 2)
						c.expectRecords(30)
					})
				})
			}
		}
	}
}

// Node 2 is available but stale. The partition waits for node 3, across a restart of node 1 too.
func TestLostReplica_WaitsForTheCompleteReplica(t *testing.T) {
	runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
		c.shutDown(1)
		c.writeSegment()
		c.shutDown(2, 0)
		replicaLosses["directory"](c)
		c.startApart(0, 1)
		c.expectLeader(-1)
		c.shutDown(0)
		c.startApart(0)
		time.Sleep(time.Minute)
		c.expectLeader(-1)
		c.startApart(2)
		c.expectRecords(40)
	})
}

func TestLostReplica_AllShort_LongestLeads(t *testing.T) {
	for longest := range 3 {
		runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
			c.shutDown(2, 1, 0)
			for i := range c.nodes {
				c.removeSegment(i, 20)
				if i != longest {
					c.removeSegment(i, 10)
				}
			}
			c.startApart(0, 1, 2)
			c.expectRecords(20)
		})
	}
}

// The high watermark checkpoints are ahead of what any replica had flushed.
func TestLostReplica_PowerFailureOfAll(t *testing.T) {
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		time.Sleep(10 * time.Second)
		synctest.Wait() // as in kill
		for i := range c.disks {
			c.disks[i] = c.disks[i].CrashClone(vfs.CrashConfig{})
		}
		c.stop(0, 1, 2)
		c.startApart(0, 1, 2)
		c.expectError("leading with an incomplete log")
		c.writeSegment()
	})
}

func TestLostReplica_WipedDataDirectory(t *testing.T) {
	for _, minISR := range []string{"1", "2"} {
		runLossCluster(t, minISR, []int32{1, 2, 3}, func(c *lossCluster) {
			c.shutDown(2, 1, 0)
			c.disks[0] = vfs.NewMem()
			c.startApart(1, 2, 0)
			if topic, _ := c.nodes[0].slot.Node().Image().Topic("t"); minISR == "1" && topic.Partitions[0].Leader < 0 {
				c.electUnclean() // the missing volume may hold records that no other replica has
			}
			c.expectRecords(30)
		})
	}
}

func TestLostReplica_OnlyReplica(t *testing.T) {
	for name, lose := range replicaLosses {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
				c.shutDown(0)
				lose(c)
				c.startApart(0)
				c.expectLeader(-1)
				c.expectError("/data/t-0")
				c.expectError("sluice cluster elect t --unclean")
				c.electUnclean()
				c.writeSegment()
				c.shutDown(0)
				c.startApart(0)
				c.expectLeader(1)
			})
		})
	}
}

func TestLostReplica_OnlyReplica_RestoredFromBackup(t *testing.T) {
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		c.shutDown(0)
		backup := c.disks[0].CrashClone(vfs.CrashConfig{ProcessOnly: true})
		c.removeSegment(0, 0)
		c.removeSegment(0, 20)
		c.startApart(0)
		c.shutDown(0)
		c.restorePartition(0, backup)
		c.startApart(0)
		c.expectLeader(1)
		r, err := c.nodes[0].slot.Node().Replicas().Get("t", 0)
		c.must(err)
		if at := r.Position(); at.LogStartOffset != 0 || at.HighWatermark != 30 {
			c.t.Errorf("restored log is at %+v", at)
		}
	})
}

// The last leader and the only ELR member both return to a backup. The last leader opens its log while
// the other still counts as eligible, and is elected once that one has registered too.
func TestLostReplica_LastLeaderAndEligibleReplicaFromBackup(t *testing.T) {
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		var backups []*vfs.Mem
		for i := range 2 {
			c.shutDown(i)
			backups = append(backups, c.disks[i].CrashClone(vfs.CrashConfig{ProcessOnly: true}))
			c.startApart(i)
		}
		c.electPreferred()
		c.expectLeader(1)
		c.writeSegment()
		c.shutDown(2, 1, 0)
		for i, backup := range backups {
			c.restorePartition(i, backup)
			c.restoreFiles(i, backup, "/data")
		}
		c.startApart(2, 0)
		c.startApart(1)
		c.expectRecords(40)
	})
}

// A coordinator loads its partition when a withheld leadership starts.
func TestLostReplica_GroupOffsets(t *testing.T) {
	runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			offsets := kadm.Offsets{}
			offsets.AddOffset("t", 0, 17, -1)
			c.must(kadm.NewClient(cl).CommitAllOffsets(ctx, "g", offsets))
		})
		c.kill(0, 1, 2)
		c.startApart(0, 1, 2)
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, "g")
			c.must(err)
			if o, _ := offsets.Lookup("t", 0); o.At != 17 {
				c.t.Errorf("committed offset is %d, want 17", o.At)
			}
		})
	})
}

// The last leader loses its partition directory, and cannot create it again at first. It must not
// lead with an empty log once it can, even after another restart.
func TestLostReplica_DirectoryOnAFullDisk(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
			c.shutDown(2, 1, 0)
			replicaLosses["directory"](c)
			c.disks[0].SetFreeBytes(512 << 10)
			c.startApart(0, 1, 2)
			if restarts {
				c.shutDown(0)
				c.startApart(0)
			}
			c.disks[0].SetFreeBytes(-1)
			time.Sleep(2 * time.Minute)
			c.expectRecords(30)
		})
	}
}
