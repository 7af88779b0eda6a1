package tests

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/brokertest"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A follower that cannot write holds up acks=all only until the controller knows of it, not for
// replica.lag.time.max.ms. Time is virtual.
func TestFullFollower_DoesNotStallProducers(t *testing.T) {
	t.Parallel()
	for _, topic := range []string{"events", "created later"} {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := brokertest.NewReplicated(t, brokertest.NewDisks(3))
				c.Configure(map[string]string{"log.segment.delete.delay.ms": "30000"}) // the interval of retries to open a log
				var full atomic.Bool
				c.Mount = func(id int32, disk *vfs.Mem) vfs.FS {
					return errorfs.Wrap(disk, errorfs.FailWhen(func(op errorfs.Op, path string) bool {
						grows := op == errorfs.OpWrite || op == errorfs.OpCreate || op == errorfs.OpMkdirAll
						return id == 3 && full.Load() && grows && strings.Contains(path, "/events-0")
					}, syscall.ENOSPC))
				}
				c.StartNodes()
				full.Store(topic == "created later")
				c.CreateTopic("events", 1)
				if topic == "events" {
					c.Must(c.Lead(1))
					c.WriteKeys(c.Client(), "events", "a")
					full.Store(true)
				}
				began := time.Now()
				c.WriteKeys(c.Client(), "events", "b", "c")
				if waited := time.Since(began); waited > 10*time.Second {
					t.Errorf("acknowledged after %v", waited)
				}

				full.Store(false)
				time.Sleep(40 * time.Second)
				c.Must(c.Lead(3))
			})
		})
	}
}

// If no replica can create its log, the partition gets a leader once they can.
func TestFullFollower_AllReplicasFull(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		c := brokertest.NewReplicated(t, brokertest.NewDisks(3))
		var full atomic.Bool
		c.Mount = func(_ int32, disk *vfs.Mem) vfs.FS {
			return errorfs.Wrap(disk, errorfs.FailWhen(func(op errorfs.Op, path string) bool {
				return full.Load() && op.Mutates() && strings.Contains(path, "/events-0")
			}, syscall.ENOSPC))
		}
		c.StartNodes()
		full.Store(true)
		c.CreateTopic("events", 1)
		time.Sleep(10 * time.Second)
		full.Store(false)
		time.Sleep(40 * time.Second)
		topics, err := kadm.NewClient(c.Client()).ListTopics(t.Context(), "events")
		c.Must(err)
		if p := topics["events"].Partitions[0]; p.Leader < 0 || len(p.ISR) != 3 {
			t.Fatalf("%+v\n%s", p, c.Warnings())
		}
		c.WriteKeys(c.Client(), "events", "a")
	})
}

// Only node 1 ignores case, so only it cannot store the second topic. The others serve that topic.
func TestUnusableName_ReplicaGivesWay(t *testing.T) {
	t.Parallel()
	for _, replicas := range [][]int32{{1, 2, 3}, {2, 3, 1}} {
		synctest.Test(t, func(t *testing.T) {
			c := brokertest.NewReplicated(t, brokertest.NewDisks(3))
			c.Disk(1).SetRules(vfs.Rules{FoldCase: true})
			c.StartNodes(2, 3)
			c.StartNodes()
			c.CreateTopic("events", 1)
			c.CreateAssigned("Events", [][]int32{replicas})
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			c.Must(c.Client().ProduceSync(ctx, &kgo.Record{Topic: "Events"}).FirstErr())
		})
	}
}
