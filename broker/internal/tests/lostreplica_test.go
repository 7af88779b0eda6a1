package tests

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/brokertest"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// lossCluster is three nodes with one partition, t-0, that has a segment for every 10 records.
type lossCluster struct {
	*brokertest.Separate
	logs    *observer.ObservedLogs // the errors of the nodes that have started again
	written int
}

func runLossCluster(t *testing.T, minISR string, replicas []int32, test func(*lossCluster)) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.ErrorLevel)
		c := &lossCluster{Separate: startThreeNodes(t), logs: logs}
		for i := range c.Configs {
			c.Configs[i].Log = zap.New(core)
		}
		c.CreateAssigned("t", [][]int32{replicas}, "min.insync.replicas="+minISR, "segment.ms=50")
		work := c.BeginWork()
		for range 3 {
			c.writeSegment()
		}
		test(c)
		c.Audit(work)
	})
}

func (c *lossCluster) withClient(f func(context.Context, *kgo.Client), opts ...kgo.Opt) {
	cl := c.ClientOf(1, append(opts, kgo.MetadataMinAge(50*time.Millisecond))...)
	defer cl.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	f(ctx, cl)
}

func (c *lossCluster) writeSegment() {
	time.Sleep(100 * time.Millisecond)
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		at := time.Now()
		for range 10 {
			c.Must(cl.ProduceSync(ctx, &kgo.Record{Topic: "t", Timestamp: at, Value: fmt.Append(nil, c.written)}).FirstErr())
			c.written++
		}
	})
}

func (c *lossCluster) shutDown(ids ...int32) {
	for _, id := range ids {
		c.StopNode(id)
	}
}

// startApart starts nodes two seconds apart, and lets the cluster settle.
func (c *lossCluster) startApart(ids ...int32) {
	for _, id := range ids {
		c.Launch(id)
		time.Sleep(2 * time.Second)
	}
	c.StartNodes(ids...)
	time.Sleep(10 * time.Second)
}

func (c *lossCluster) removeSegment(id int32, base int) {
	c.Must(c.Disk(id).Remove(fmt.Sprintf("/data/t-0/%020d.log", base)))
}

func (c *lossCluster) cutSegment(id int32, base, size int) {
	name := fmt.Sprintf("/data/t-0/%020d.log", base)
	content, err := checkpoint.ReadFile(c.Disk(id), name, checkpoint.MaxBytes)
	c.Must(err)
	c.Must(checkpoint.WriteFile(c.Disk(id), name, content[:size]))
}

func (c *lossCluster) restorePartition(id int32, backup *vfs.Mem) {
	c.Must(c.Disk(id).RemoveAll("/data/t-0"))
	c.Must(c.Disk(id).MkdirAll("/data/t-0", 0o755))
	c.restoreFiles(id, backup, "/data/t-0")
}

// restoreFiles copies the files of one directory, without its subdirectories.
func (c *lossCluster) restoreFiles(id int32, backup *vfs.Mem, dir string) {
	files, err := backup.ReadDir(dir)
	c.Must(err)
	for _, f := range files {
		if f.IsDir() {
			continue
		}
		content, err := checkpoint.ReadFile(backup, dir+"/"+f.Name(), checkpoint.MaxBytes)
		c.Must(err)
		c.Must(checkpoint.WriteFile(c.Disk(id), dir+"/"+f.Name(), content))
	}
}

// expectRecords checks that a consumer reads the first count records, and that all replicas hold them.
func (c *lossCluster) expectRecords(count int) {
	c.Helper()
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		for next := 0; next < count; {
			fetches := cl.PollFetches(ctx)
			if ctx.Err() != nil {
				c.Fatalf("read %d of %d records", next, count)
			}
			for _, r := range fetches.Records() {
				if string(r.Value) != fmt.Sprint(next) {
					c.Fatalf("record %d is %s", next, r.Value)
				}
				next++
			}
		}
	}, kgo.ConsumeTopics("t"))
	var sizes []int64
	for i, id := range c.IDs() {
		r, err := c.Internals(id).Replicas().Get("t", 0)
		c.Must(err)
		c.Must(r.Incomplete())
		sizes = append(sizes, r.SizeBytes())
		if r.LogEndOffset() != int64(count) || sizes[i] != sizes[0] {
			c.Errorf("node %d ends at %d, want %d; sizes %v", id, r.LogEndOffset(), count, sizes)
		}
	}
}

func (c *lossCluster) expectLeader(want int) {
	c.Helper()
	topic, _ := c.Internals(1).Image().Topic("t")
	if p := topic.Partitions[0]; int(p.Leader) != want {
		c.Fatalf("want leader %d: %+v", want, p)
	}
}

func (c *lossCluster) expectError(text string) {
	c.Helper()
	if !slices.ContainsFunc(c.logs.All(), func(e observer.LoggedEntry) bool {
		return strings.Contains(fmt.Sprint(e.Message, e.ContextMap()), text)
	}) {
		c.Errorf("no error mentions %q", text)
	}
}

func (c *lossCluster) electUnclean() {
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		results, err := kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectLiveReplica, kadm.TopicsSet{"t": {0: {}}})
		c.Must(err)
		c.Must(results["t"][0].Err)
	})
	time.Sleep(time.Second)
}

func (c *lossCluster) electPreferred() {
	c.withClient(func(ctx context.Context, cl *kgo.Client) {
		_, err := kadm.NewClient(cl).ElectLeaders(ctx, kadm.ElectPreferredReplica, nil)
		c.Must(err)
	})
	time.Sleep(time.Second)
}

var replicaLosses = map[string]func(*lossCluster){
	"directory":            func(c *lossCluster) { c.Must(c.Disk(1).RemoveAll("/data/t-0")) },
	"first segment":        func(c *lossCluster) { c.removeSegment(1, 0) },
	"middle segment":       func(c *lossCluster) { c.removeSegment(1, 10) },
	"last segment":         func(c *lossCluster) { c.removeSegment(1, 20) },
	"last segment emptied": func(c *lossCluster) { c.cutSegment(1, 20, 0) },
	"last segment cut":     func(c *lossCluster) { c.cutSegment(1, 20, 100) },
}

func TestLostReplica_LastLeaderIsRestored(t *testing.T) {
	t.Parallel()
	for i, name := range slices.Sorted(maps.Keys(replicaLosses)) {
		lose := replicaLosses[name]
		for _, minISR := range brokertest.Sample(i, "1", "2") {
			for _, stop := range brokertest.Sample(i/2, "stopped", "killed") {
				t.Run(name+"/"+minISR+"/"+stop, func(t *testing.T) {
					runLossCluster(t, minISR, []int32{1, 2, 3}, func(c *lossCluster) {
						c.shutDown(3, 2)
						if stop == "killed" {
							c.Crash(1)
						} else {
							c.shutDown(1)
						}
						lose(c)
						c.startApart(1, 2, 3)
						c.expectRecords(30)
					})
				})
			}
		}
	}
}

// Node 2 is available but stale. The partition waits for node 3, across a restart of node 1 too.
func TestLostReplica_WaitsForTheCompleteReplica(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
		c.shutDown(2)
		c.writeSegment()
		c.shutDown(3, 1)
		replicaLosses["directory"](c)
		c.startApart(1, 2)
		c.expectLeader(-1)
		c.shutDown(1)
		c.startApart(1)
		time.Sleep(time.Minute)
		c.expectLeader(-1)
		c.startApart(3)
		c.expectRecords(40)
	})
}

func TestLostReplica_AllShort_LongestLeads(t *testing.T) {
	t.Parallel()
	for longest := int32(1); longest <= 3; longest++ {
		runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
			c.shutDown(3, 2, 1)
			for _, id := range c.IDs() {
				c.removeSegment(id, 20)
				if id != longest {
					c.removeSegment(id, 10)
				}
			}
			c.startApart(1, 2, 3)
			c.expectRecords(20)
		})
	}
}

func TestPowerFailureOfAll_LosesNothing(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		c.cutPower()
		c.expectRecords(30)
		c.writeSegment()
		if logged := c.logs.All(); len(logged) > 0 {
			c.Errorf("the start logs errors: %v", logged)
		}
	})
}

func (c *lossCluster) cutPower() {
	time.Sleep(10 * time.Second)
	synctest.Wait() // as in Crash
	for i := range c.Disks {
		c.Disks[i] = c.Disks[i].CrashClone(vfs.CrashConfig{})
	}
	c.Halt(1, 2, 3)
	c.startApart(1, 2, 3)
}

// The high watermark checkpoints are ahead of what any replica of a topic that does not sync had flushed.
func TestLostReplica_PowerFailureOfAll(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		c.Must(c.Admin.AlterTopicConfigs(c.Context(), []kadm.AlterConfig{{Name: "sluice.sync.enable", Value: new("false")}}, "t"))
		c.writeSegment()
		c.cutPower()
		c.expectError("leading with an incomplete log")
		c.writeSegment()
	})
}

func TestLostReplica_WipedDataDirectory(t *testing.T) {
	t.Parallel()
	for _, minISR := range []string{"1", "2"} {
		runLossCluster(t, minISR, []int32{1, 2, 3}, func(c *lossCluster) {
			c.shutDown(3, 2, 1)
			c.Disks[0] = vfs.NewMem()
			c.startApart(2, 3, 1)
			if topic, _ := c.Internals(1).Image().Topic("t"); minISR == "1" && topic.Partitions[0].Leader < 0 {
				c.electUnclean() // the missing volume may hold records that no other replica has
			}
			c.expectRecords(30)
		})
	}
}

func TestLostReplica_OnlyReplica(t *testing.T) {
	t.Parallel()
	for name, lose := range replicaLosses {
		t.Run(name, func(t *testing.T) {
			runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
				c.shutDown(1)
				lose(c)
				c.startApart(1)
				c.expectLeader(-1)
				c.expectError("/data/t-0")
				c.expectError("sluice cluster elect t --unclean")
				c.electUnclean()
				c.writeSegment()
				c.shutDown(1)
				c.startApart(1)
				c.expectLeader(1)
			})
		})
	}
}

func TestLostReplica_OnlyReplica_RestoredFromBackup(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1}, func(c *lossCluster) {
		c.shutDown(1)
		backup := c.Disk(1).CrashClone(vfs.CrashConfig{ProcessOnly: true})
		c.removeSegment(1, 0)
		c.removeSegment(1, 20)
		c.startApart(1)
		c.shutDown(1)
		c.restorePartition(1, backup)
		c.startApart(1)
		c.expectLeader(1)
		r, err := c.Internals(1).Replicas().Get("t", 0)
		c.Must(err)
		if at := r.Position(); at.LogStartOffset != 0 || at.HighWatermark != 30 {
			c.Errorf("restored log is at %+v", at)
		}
	})
}

// The last leader and the only ELR member both return to a backup. The last leader opens its log while
// the other still counts as eligible, and is elected once that one has registered too.
func TestLostReplica_LastLeaderAndEligibleReplicaFromBackup(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "2", []int32{1, 2, 3}, func(c *lossCluster) {
		var backups []*vfs.Mem
		for _, id := range []int32{1, 2} {
			c.shutDown(id)
			backups = append(backups, c.Disk(id).CrashClone(vfs.CrashConfig{ProcessOnly: true}))
			c.startApart(id)
		}
		c.electPreferred()
		c.expectLeader(1)
		c.writeSegment()
		c.shutDown(3, 2, 1)
		for i, backup := range backups {
			c.restorePartition(int32(i+1), backup)
			c.restoreFiles(int32(i+1), backup, "/data")
		}
		c.startApart(3, 1)
		c.startApart(2)
		c.expectRecords(40)
	})
}

// A coordinator loads its partition when a withheld leadership starts.
func TestLostReplica_GroupOffsets(t *testing.T) {
	t.Parallel()
	runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			offsets := kadm.Offsets{}
			offsets.AddOffset("t", 0, 17, -1)
			c.Must(kadm.NewClient(cl).CommitAllOffsets(ctx, "g", offsets))
		})
		c.Crash(1, 2, 3)
		c.startApart(1, 2, 3)
		c.withClient(func(ctx context.Context, cl *kgo.Client) {
			offsets, err := kadm.NewClient(cl).FetchOffsets(ctx, "g")
			c.Must(err)
			if o, _ := offsets.Lookup("t", 0); o.At != 17 {
				c.Errorf("committed offset is %d, want 17", o.At)
			}
		})
	})
}

// The last leader loses its partition directory, and cannot create it again at first. It must not
// lead with an empty log once it can, even after another restart.
func TestLostReplica_DirectoryOnAFullDisk(t *testing.T) {
	t.Parallel()
	for _, restarts := range []bool{false, true} {
		runLossCluster(t, "1", []int32{1, 2, 3}, func(c *lossCluster) {
			c.shutDown(3, 2, 1)
			replicaLosses["directory"](c)
			c.Disk(1).SetFreeBytes(512 << 10)
			c.startApart(1, 2, 3)
			if restarts {
				c.shutDown(1)
				c.startApart(1)
			}
			c.Disk(1).SetFreeBytes(-1)
			time.Sleep(2 * time.Minute)
			c.expectRecords(30)
		})
	}
}
