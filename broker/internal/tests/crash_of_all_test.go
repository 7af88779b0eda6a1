package tests

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/storage/vfs"
)

// outage is a cluster with the default replication whose replicas all lose power. The topic t has a
// partition for each order of its three replicas, so every node is the controller's choice somewhere.
type outage struct {
	*brokertest.Separate
	replicas []int32
	written  int // records in each partition
}

const outagePartitions = 3

// runOutage uses three combined nodes or, if apart, a controller that stays up and three more brokers.
func runOutage(t *testing.T, apart bool, test func(*outage)) {
	synctest.Test(t, func(t *testing.T) {
		c := &outage{Separate: brokertest.NewOnDisks(t, brokertest.NewDisks(3), 3), replicas: []int32{1, 2, 3}}
		if apart {
			c = &outage{Separate: brokertest.NewOnDisks(t, brokertest.NewDisks(4), 1), replicas: []int32{2, 3, 4}}
		}
		c.Configure(map[string]string{
			"offsets.topic.num.partitions": "3", "transaction.state.log.num.partitions": "3", "share.coordinator.state.topic.num.partitions": "3",
		})
		c.StartNodes()
		c.create("t")
		c.write(5)
		test(c)
	})
}

func (c *outage) create(topic string, configs ...string) {
	var assignment [][]int32
	for i := range outagePartitions {
		assignment = append(assignment, slices.Concat(c.replicas[i:], c.replicas[:i]))
	}
	c.CreateAssigned(topic, assignment, configs...)
}

func (c *outage) running() int32 {
	return c.IDs()[slices.IndexFunc(c.IDs(), func(id int32) bool { return c.Node(id) != nil })]
}

func (c *outage) write(count int) {
	c.Helper()
	client := c.ClientOf(c.running(), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
	defer client.Close()
	ctx, cancel := context.WithTimeout(c.Context(), time.Minute)
	defer cancel()
	for range count {
		for p := range int32(outagePartitions) {
			c.Must(client.ProduceSync(ctx, &kgo.Record{Topic: "t", Partition: p, Value: fmt.Append(nil, c.written)}).FirstErr())
		}
		c.written++
	}
}

func (c *outage) start(ids ...int32) {
	c.Must(c.TryStartNodes(ids...))
	c.Settle(20 * time.Second)
}

// leaders counts the partitions of a topic that a replica serves.
func (c *outage) leaders(topic string) (count int) {
	for _, id := range c.replicas {
		for p := range int32(outagePartitions) {
			if c.Node(id) == nil {
				continue
			}
			if r, err := c.Internals(id).Replicas().Get(topic, p); err == nil {
				if leader, _ := r.Leader(); int32(leader) == id {
					count++
				}
			}
		}
	}
	return count
}

// expectAll writes new records, and checks that a consumer gets every one in its place, and that no
// replica has removed a committed record.
func (c *outage) expectAll() {
	c.Helper()
	c.write(2)
	records := c.CommittedRecords("t")
	for _, r := range records {
		if string(r.Value) != fmt.Sprint(r.Offset) {
			c.Fatalf("partition %d has record %s at offset %d", r.Partition, r.Value, r.Offset)
		}
	}
	c.Equal(len(records), fmt.Sprint(c.written*outagePartitions))
	for _, id := range c.replicas {
		if c.Node(id) != nil {
			c.Equal(c.Internals(id).Replicas().Losses().Truncations, "0")
		}
	}
}

func (c *outage) snapshot(id int32) *vfs.Mem {
	c.Quiesce()
	return c.Disk(id).CrashClone(vfs.CrashConfig{})
}

func others(ids []int32, not int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return id == not })
}

func TestCrashOfAll_TwoOfThreeServe(t *testing.T) {
	t.Parallel()
	for i, third := range []string{"returns", "has an empty disk", "was ahead of the second"} {
		for _, missing := range brokertest.Sample[int32](i, 1, 2, 3) {
			t.Run(fmt.Sprint(third, "/", missing), func(t *testing.T) {
				runOutage(t, false, func(c *outage) {
					work, returning := c.BeginWork(), others(c.replicas, missing)
					c.create("unwritten") // its directories are not yet durable
					if third == "was ahead of the second" {
						c.CutPower(nil, returning[0])
						c.Settle(10 * time.Second)
						c.write(5)
						c.Settle(10 * time.Second)
					}
					c.CutPower(nil, c.replicas...)
					c.start(returning...)
					c.Converge()
					c.Equal(c.leaders("unwritten"), "3")
					c.expectAll()
					c.Audit(work)
					if third == "has an empty disk" {
						c.emptyDataDisk(missing)
					}
					c.start(missing)
					c.expectAll()
				})
			})
		}
	}
}

// emptyDataDisk leaves a node only its identity and its metadata log.
func (c *outage) emptyDataDisk(id int32) {
	entries, err := c.Disk(id).ReadDir(brokertest.DataDir)
	c.Must(err)
	for _, e := range entries {
		if e.Name() != "__cluster_metadata-0" && e.Name() != "meta.properties" && e.Name() != "bootstrap.checkpoint" {
			c.Must(c.Disk(id).RemoveAll(path.Join(brokertest.DataDir, e.Name())))
		}
	}
}

func TestCrashOfAll_ThirdStartsWithAnEmptyDisk(t *testing.T) {
	t.Parallel()
	for empty := int32(2); empty <= 4; empty++ {
		runOutage(t, true, func(c *outage) {
			c.CutPower(nil, c.replicas...)
			c.Disks[empty-1] = vfs.NewMem()
			c.start(empty)
			c.start(others(c.replicas, empty)...)
			c.expectAll()
		})
	}
}

// The machines boot minutes apart. The first gives up the leadership meanwhile, and must stay eligible.
func TestCrashOfAll_SecondReturnsMuchLater(t *testing.T) {
	t.Parallel()
	for first := int32(2); first <= 4; first++ {
		for _, second := range others([]int32{2, 3, 4}, first) {
			runOutage(t, true, func(c *outage) {
				c.CutPower(nil, c.replicas...)
				c.start(first)
				c.Settle(2 * time.Minute)
				c.Equal(c.leaders("t"), "0")
				c.start(second)
				c.expectAll()
			})
		}
	}
}

// The controller has seen the first two crash again while they waited.
func TestCrashOfAll_Twice(t *testing.T) {
	t.Parallel()
	runOutage(t, true, func(c *outage) {
		c.CutPower(nil, c.replicas...)
		for _, id := range []int32{2, 3} {
			c.start(id)
			c.CutPower(nil, id)
		}
		c.start(2, 3)
		c.expectAll()
	})
}

func TestCrashOfAll_TopicThatDoesNotSyncWaitsForTheLastReplica(t *testing.T) {
	t.Parallel()
	runOutage(t, false, func(c *outage) {
		c.create("clicks", "sluice.sync.enable=false")
		c.CutPower(nil, c.replicas...)
		c.start(1, 2)
		c.expectAll()
		c.Equal(c.leaders("clicks"), "0")
		c.start(3)
		c.Equal(c.leaders("clicks"), "3")
	})
}

// Each of these disks looks like one that has only crashed. Whichever two nodes return first, and however
// late the third is, nothing may be lost.
func TestCrashOfAll_DeceivedByADisk(t *testing.T) {
	t.Parallel()
	deceptions := map[string]func(c *outage, victim int32) *vfs.Mem{
		"drops flushed data": func(c *outage, victim int32) *vfs.Mem {
			old := c.snapshot(victim)
			c.write(5) // after the last checkpoint of any replica
			return old
		},
		"drops a change of leader": func(c *outage, victim int32) *vfs.Mem {
			old := c.snapshot(victim)
			other := others(c.replicas, victim)[0]
			c.StopNode(other)
			c.StartNodes(other)
			c.Settle(time.Second)
			c.write(5)
			return old
		},
		"old snapshot": func(c *outage, victim int32) *vfs.Mem {
			old := c.snapshot(victim)
			c.write(5)
			c.Settle(time.Minute)
			return old
		},
		"snapshot of an earlier run": func(c *outage, victim int32) *vfs.Mem {
			old := c.snapshot(victim)
			c.StopNode(victim)
			c.start(victim)
			c.write(5)
			return old
		},
	}
	for i, name := range slices.Sorted(maps.Keys(deceptions)) {
		deceive := deceptions[name]
		for _, order := range brokertest.Sample(i, [][]int32{{2, 3, 4}, {3, 2, 4}, {3, 4, 2}, {2, 4, 3}, {4, 2, 3}}...) {
			t.Run(fmt.Sprint(name, order), func(t *testing.T) {
				runOutage(t, true, func(c *outage) {
					old := deceive(c, 2)
					c.CutPower(nil, c.replicas...)
					c.Disks[1] = old
					for _, id := range order {
						c.start(id)
						c.Settle(time.Minute)
					}
					c.expectAll()
				})
			})
		}
	}
}

// Broker 3 proves that the snapshot is short, but has itself missed the last records.
func TestCrashOfAll_SnapshotBesideALaggingReplica(t *testing.T) {
	t.Parallel()
	runOutage(t, true, func(c *outage) {
		old := c.snapshot(2)
		c.write(5)
		c.StopNode(3)
		c.write(5)
		c.CutPower(nil, 2, 4)
		c.Disks[1] = old
		c.start(2, 3)
		c.Settle(2 * time.Minute)
		c.Equal(c.leaders("t"), "0")
		c.start(4)
		c.expectAll()
	})
}

// No other replica is eligible, so there is nothing to wait for.
func TestCrash_LastOfTwoReplicasLeadsAlone(t *testing.T) {
	t.Parallel()
	runOutage(t, true, func(c *outage) {
		c.CreateAssigned("pair", [][]int32{{2, 3}, {3, 2}, {2, 3}})
		c.StopNode(3)
		c.CutPower(nil, 2)
		c.start(2)
		c.Equal(c.leaders("pair"), "3")
	})
}

func TestCrash_UncleanElectionDoesNotWaitForASecondReplica(t *testing.T) {
	t.Parallel()
	runOutage(t, true, func(c *outage) {
		c.create("available", "unclean.leader.election.enable=true")
		c.StopNode(4)
		c.CutPower(nil, 2, 3)
		c.start(2)
		c.Equal(c.leaders("available"), "3")
		c.Equal(c.leaders("t"), "0")
	})
}
