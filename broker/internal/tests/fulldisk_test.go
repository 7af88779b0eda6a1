package tests

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/brokertest"
	queueclient "sluice/client/queue"
	"sluice/storage/vfs"
)

const smallDiskBytes = 8 << 20

// fillable is a cluster with small disks.
type fillable struct{ *brokertest.Separate }

// smallDisks starts a cluster whose disks have the rules of Windows, which are the strictest.
func smallDisks(t *testing.T, nodes int) fillable {
	c := fillable{brokertest.NewReplicated(t, brokertest.NewDisks(nodes))}
	for _, disk := range c.Disks {
		disk.SetRules(vfs.Rules{FoldCase: true, WindowsSharing: true})
		disk.SetFreeBytes(smallDiskBytes)
	}
	c.StartNodes()
	return c
}

// write reports whether one large record was acknowledged.
func (c fillable) write(topic string) bool {
	client := c.Client(kgo.DisableIdempotentWrite(), kgo.ProduceRequestTimeout(5*time.Second), kgo.RecordDeliveryTimeout(10*time.Second))
	defer client.Close()
	return client.ProduceSync(c.Context(), &kgo.Record{Topic: topic, Value: make([]byte, 500<<10)}).FirstErr() == nil
}

// fill produces until the disks refuse, and then takes their last free byte.
func (c fillable) fill(topic string) (acknowledged int) {
	for c.write(topic) {
		acknowledged++
	}
	if acknowledged < 10 {
		c.Fatalf("only %d records fit\n%s", acknowledged, c.Warnings())
	}
	for _, disk := range c.Disks {
		disk.SetFreeBytes(0)
	}
	return acknowledged
}

// Everything that deletes records frees a disk without a free byte, also after a restart on it.
// Writes then resume on every replica.
func TestFullDisk_CanBeFreed(t *testing.T) {
	t.Parallel()
	frees := map[string]func(c fillable, records int){
		"retention": func(c fillable, _ int) {
			c.Set(kmsg.ConfigResourceTypeTopic, "jobs", "retention.ms", "1000")
		},
		"DeleteRecords": func(c fillable, _ int) {
			var all kadm.Offsets
			all.AddOffset("jobs", 0, -1, -1)
			deleted, err := kadm.NewClient(c.Client()).DeleteRecords(c.Context(), all)
			c.Must(errors.Join(err, deleted.Error()))
		},
		"topic deletion": func(c fillable, _ int) {
			_, err := kadm.NewClient(c.Client()).DeleteTopic(c.Context(), "jobs")
			c.Must(err)
		},
		"delete on ack": func(c fillable, records int) {
			worker := c.Client(kgo.ShareGroup("jobs"), kgo.ConsumeTopics("jobs"))
			ctx, cancel := context.WithTimeout(c.Context(), 2*time.Minute)
			defer cancel()
			for records > 0 && ctx.Err() == nil {
				for _, r := range worker.PollFetches(ctx).Records() {
					r.Ack(kgo.AckAccept)
					records--
				}
			}
			c.Must(worker.FlushAcks(ctx))
		},
	}
	for i, name := range slices.Sorted(maps.Keys(frees)) {
		free := frees[name]
		for j, nodes := range []int{1, 3} {
			for _, restart := range brokertest.Sample(i+j, "running", "stopped", "killed") {
				t.Run(fmt.Sprintf("%s/%d/%s", name, nodes, restart), func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						c := smallDisks(t, nodes)
						c.CreateTopic("other", 1)
						_, err := queueclient.NewClient(c.Client()).Create(t.Context(), queueclient.Spec{Name: "jobs", Partitions: 1, DeleteOnAck: true, NoDeadLetters: true})
						c.Must(err)
						records := c.fill("jobs")
						if restart != "running" {
							killed := brokertest.CloneDisks(c.Disks)
							c.StopNodes()
							if restart == "killed" {
								c.Disks = killed
							}
							for _, disk := range c.Disks {
								disk.SetFreeBytes(0)
							}
							c.StartNodes()
							time.Sleep(20 * time.Second)
						}
						if got := len(brokertest.FetchCommitted(t.Context(), c.Client(), "jobs")); got < records {
							t.Fatalf("%d of %d records are readable\n%s", got, records, c.Warnings())
						}
						free(c, records)
						time.Sleep(30 * time.Second)
						for range 5 {
							if !c.write("other") {
								t.Fatalf("writes do not resume\n%s", c.Warnings())
							}
						}
						for i, b := range c.Nodes {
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
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := smallDisks(t, 1)
		admin := kadm.NewClient(c.Client())
		c.CreateTopic("orders", 1)
		c.WriteKeys(c.Client(), "orders", "a", "b", "c")
		created, err := admin.CreateTopics(t.Context(), 1, 1, nil, "Orders", "__Consumer_Offsets", "__CLUSTER_METADATA", "new", "NEW")
		c.Must(err)
		for name, result := range created {
			if refused := errors.Is(result.Err, kerr.InvalidTopicException); refused == (name == "new") {
				t.Errorf("create %s: %v", name, result.Err)
			}
		}
		if want := "Topic 'Orders' collides with existing topic: orders. The log directory's file system ignores case, so it cannot store both."; created["Orders"].ErrMessage != want {
			t.Errorf("the reason is %q", created["Orders"].ErrMessage)
		}
		_, err = admin.DeleteTopic(t.Context(), "orders")
		c.Must(err)
		c.CreateTopic("Orders", 1)
		if got := brokertest.FetchCommitted(t.Context(), c.Client(), "Orders"); len(got) != 0 {
			t.Errorf("the new topic has %d records", len(got))
		}
	})
}

// The controller cannot see a broker's disk. That broker keeps the first spelling intact, and
// stores the second once the first is deleted.
func TestCaseInsensitiveDisk_OfOneBroker(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewReplicated(t, brokertest.NewDisks(3))
		c.Disk(3).SetRules(vfs.Rules{FoldCase: true})
		c.StartNodes(1, 2) // one of these becomes the active controller
		c.StartNodes()
		c.CreateTopic("orders", 1)
		c.CreateTopic("Orders", 1)
		c.WriteKeys(c.Client(), "orders", "a", "b", "c")
		c.WriteKeys(c.Client(), "Orders", "d")
		wantEnd := func(topic string, want int64) {
			t.Helper()
			time.Sleep(5 * time.Second)
			if r, err := c.Internals(3).Replicas().Get(topic, 0); err != nil || r.LogEndOffset() != want {
				t.Fatalf("the replica of %s: %v\n%s", topic, err, c.Warnings())
			}
		}
		wantEnd("orders", 3)
		_, err := kadm.NewClient(c.Client()).DeleteTopic(t.Context(), "orders")
		c.Must(err)
		wantEnd("Orders", 1)
	})
}

// Whichever file another program holds open on Windows, the broker goes on: it accepts records,
// applies retention, and deletes and recreates the topic once it can.
func TestWindowsSharing_AnyFileMayBeOpen(t *testing.T) {
	t.Parallel()
	for _, name := range []string{
		"replication-offset-checkpoint", "log-start-offset-checkpoint", "t-0/partition.metadata", "t-0/leader-epoch-checkpoint",
		"t-0/00000000000000000000.log", "t-0/00000000000000000000.index", "t-0/00000000000000000001.snapshot",
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := smallDisks(t, 1)
				admin := kadm.NewClient(c.Client())
				c.CreateTopic("t", 1)
				for range 3 {
					c.WriteKeys(c.Client(), "t", "old")
					time.Sleep(time.Minute) // rolls and checkpoints
				}
				scanner, err := c.Disk(1).Open(brokertest.DataDir + "/" + name)
				c.Must(err)
				c.Set(kmsg.ConfigResourceTypeTopic, "t", "retention.ms", "1")
				for range 2 {
					time.Sleep(6 * time.Minute)
					c.WriteKeys(c.Client(), "t", "new")
				}
				_, err = admin.DeleteTopic(t.Context(), "t")
				c.Must(err)
				c.CreateTopic("t", 1)
				c.Must(scanner.Close())
				c.WriteKeys(c.Client(), "t", "recreated")
				c.StopNodes()
				c.StartNodes()
				if got := brokertest.FetchCommitted(t.Context(), c.Client(), "t"); len(got) != 1 || string(got[0].Key) != "recreated" {
					t.Errorf("the recreated topic has %d records\n%s", len(got), c.Warnings())
				}
			})
		})
	}
}
