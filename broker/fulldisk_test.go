package broker

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/addon/queue"
	"sluice/storage/vfs"
)

const smallDiskBytes = 8 << 20

// smallDisks starts a cluster whose disks have the rules of Windows, which are the strictest.
func smallDisks(t *testing.T, nodes int) *diskCluster {
	disks := make([]*vfs.Mem, nodes)
	for i := range disks {
		disks[i] = vfs.NewMem()
		disks[i].SetRules(vfs.Rules{FoldCase: true, WindowsSharing: true})
		disks[i].SetFreeBytes(smallDiskBytes)
	}
	c := newDiskCluster(t, disks)
	c.must(c.start())
	return c
}

// write reports whether one large record was acknowledged.
func (c *diskCluster) write(topic string) bool {
	client := c.client(kgo.DisableIdempotentWrite(), kgo.ProduceRequestTimeout(5*time.Second), kgo.RecordDeliveryTimeout(10*time.Second))
	defer client.Close()
	return client.ProduceSync(c.t.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 500<<10)}).FirstErr() == nil
}

// fill produces until the disks refuse, and then takes their last free byte.
func (c *diskCluster) fill(topic string) (acknowledged int) {
	for c.write(topic) {
		acknowledged++
	}
	if acknowledged < 10 {
		c.t.Fatalf("only %d records fit\n%s", acknowledged, c.logged())
	}
	for _, disk := range c.disks {
		disk.SetFreeBytes(0)
	}
	return acknowledged
}

func (c *diskCluster) setTopicConfig(topic, key, value string) {
	altered, err := kadm.NewClient(c.client()).AlterTopicConfigs(c.t.Context(), []kadm.AlterConfig{{Name: key, Value: &value}}, topic)
	c.must(err)
	c.must(altered[0].Err)
}

// Everything that deletes records frees a disk without a free byte, also after a restart on it.
// Writes then resume on every replica.
func TestFullDisk_CanBeFreed(t *testing.T) {
	frees := map[string]func(c *diskCluster, records int){
		"retention": func(c *diskCluster, _ int) {
			c.setTopicConfig("jobs", "retention.ms", "1000")
		},
		"DeleteRecords": func(c *diskCluster, _ int) {
			var all kadm.Offsets
			all.AddOffset("jobs", 0, -1, -1)
			deleted, err := kadm.NewClient(c.client()).DeleteRecords(c.t.Context(), all)
			c.must(errors.Join(err, deleted.Error()))
		},
		"topic deletion": func(c *diskCluster, _ int) {
			_, err := kadm.NewClient(c.client()).DeleteTopic(c.t.Context(), "jobs")
			c.must(err)
		},
		"delete on ack": func(c *diskCluster, records int) {
			worker := c.client(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"))
			ctx, cancel := context.WithTimeout(c.t.Context(), 2*time.Minute)
			defer cancel()
			for records > 0 && ctx.Err() == nil {
				for _, r := range worker.PollFetches(ctx).Records() {
					r.Ack(kgo.AckAccept)
					records--
				}
			}
			c.must(worker.FlushAcks(ctx))
		},
	}
	for name, free := range frees {
		for _, nodes := range []int{1, 3} {
			for _, restart := range []string{"running", "stopped", "killed"} {
				t.Run(fmt.Sprintf("%s/%d/%s", name, nodes, restart), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := smallDisks(t, nodes)
						c.createTopic("other", "delete")
						_, err := queue.NewClient(c.client()).Create(t.Context(), queue.Spec{Name: "jobs", Partitions: 1, DeleteOnAck: true, NoDeadLetters: true})
						c.must(err)
						records := c.fill("jobs")
						if restart != "running" {
							killed := cloneDisks(c.disks)
							c.must(c.stop())
							if restart == "killed" {
								c.disks = killed
							}
							for _, disk := range c.disks {
								disk.SetFreeBytes(0)
							}
							c.must(c.start())
							time.Sleep(20 * time.Second)
						}
						if got := len(c.consume(t.Context(), c.client(), "jobs")); got < records {
							t.Fatalf("%d of %d records are readable\n%s", got, records, c.logged())
						}
						free(c, records)
						time.Sleep(30 * time.Second)
						for range 5 {
							if !c.write("other") {
								t.Fatalf("writes do not resume\n%s", c.logged())
							}
						}
						for i, b := range c.nodes {
							if err := b.Ready(); err != nil {
								t.Errorf("node %d: %v", i+1, err)
							}
						}
					})
				})
			}
		}
	}
}

// A disk that ignores case has room for one spelling of a topic's name.
func TestCaseInsensitiveDisk_RefusesASecondSpelling(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := smallDisks(t, 1)
		admin := kadm.NewClient(c.client())
		c.createTopic("orders", "delete")
		c.produce(c.client(), "orders", "a", "b", "c")
		created, err := admin.CreateTopics(t.Context(), 1, 1, nil, "Orders", "__Consumer_Offsets", "__CLUSTER_METADATA", "new", "NEW")
		c.must(err)
		for name, result := range created {
			if refused := errors.Is(result.Err, kerr.InvalidTopicException); refused == (name == "new") {
				t.Errorf("create %s: %v", name, result.Err)
			}
		}
		if want := "Topic 'Orders' collides with existing topic: orders. The log directory's file system ignores case, so it cannot store both."; created["Orders"].ErrMessage != want {
			t.Errorf("the reason is %q", created["Orders"].ErrMessage)
		}
		_, err = admin.DeleteTopic(t.Context(), "orders")
		c.must(err)
		c.createTopic("Orders", "delete")
		if got := c.consume(t.Context(), c.client(), "Orders"); len(got) != 0 {
			t.Errorf("the new topic has %d records", len(got))
		}
	})
}

// The controller cannot see a broker's disk. That broker keeps the first spelling intact, and
// stores the second once the first is deleted.
func TestCaseInsensitiveDisk_OfOneBroker(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDiskCluster(t, []*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()})
		c.disks[2].SetRules(vfs.Rules{FoldCase: true})
		c.must(c.startNodes(0, 1)) // one of these becomes the active controller
		c.must(c.start())
		c.createTopic("orders", "delete")
		c.createTopic("Orders", "delete")
		c.produce(c.client(), "orders", "a", "b", "c")
		c.produce(c.client(), "Orders", "d")
		wantEnd := func(topic string, want int64) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if r, err := c.nodes[2].slot.Node().Replicas().Get(topic, 0); err != nil || r.LogEndOffset() != want {
				t.Fatalf("the replica of %s: %v\n%s", topic, err, c.logged())
			}
		}
		wantEnd("orders", 3)
		_, err := kadm.NewClient(c.client()).DeleteTopic(t.Context(), "orders")
		c.must(err)
		wantEnd("Orders", 1)
	})
}

// Whichever file another program holds open on Windows, the broker goes on: it accepts records,
// applies retention, and deletes and recreates the topic once it can.
func TestWindowsSharing_AnyFileMayBeOpen(t *testing.T) {
	for _, name := range []string{
		"replication-offset-checkpoint", "log-start-offset-checkpoint", "t-0/partition.metadata", "t-0/leader-epoch-checkpoint",
		"t-0/00000000000000000000.log", "t-0/00000000000000000000.index", "t-0/00000000000000000001.snapshot",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := smallDisks(t, 1)
				admin := kadm.NewClient(c.client())
				c.createTopic("t", "delete")
				for range 3 {
					c.produce(c.client(), "t", "old")
					time.Sleep(time.Minute) // rolls and checkpoints
				}
				scanner, err := c.disks[0].Open(damageDataDir + "/" + name)
				c.must(err)
				c.setTopicConfig("t", "retention.ms", "1")
				for range 2 {
					time.Sleep(6 * time.Minute)
					c.produce(c.client(), "t", "new")
				}
				_, err = admin.DeleteTopic(t.Context(), "t")
				c.must(err)
				c.createTopic("t", "delete")
				c.must(scanner.Close())
				c.produce(c.client(), "t", "recreated")
				c.must(c.stop())
				c.must(c.start())
				if got := c.consume(t.Context(), c.client(), "t"); len(got) != 1 || string(got[0].Key) != "recreated" {
					t.Errorf("the recreated topic has %d records\n%s", len(got), c.logged())
				}
			})
		})
	}
}
