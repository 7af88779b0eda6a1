package broker

import (
	"context"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// A follower that cannot write holds up acks=all only until the controller knows of it, not for
// replica.lag.time.max.ms. Time is virtual.
func TestFullFollower_DoesNotStallProducers(t *testing.T) {
	for _, topic := range []string{"events", "created later"} {
		t.Run(topic, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := newDiskCluster(t, []*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()})
				c.overrides = map[string]string{"log.segment.delete.delay.ms": "30000"} // the interval of retries to open a log
				var full atomic.Bool
				c.mount = func(node int, disk *vfs.Mem) vfs.FS {
					return errorfs.Wrap(disk, errorfs.FailWhen(func(op errorfs.Op, path string) bool {
						grows := op == errorfs.OpWrite || op == errorfs.OpCreate || op == errorfs.OpMkdirAll
						return node == 2 && full.Load() && grows && strings.Contains(path, "/events-0")
					}, syscall.ENOSPC))
				}
				c.must(c.start())
				full.Store(topic == "created later")
				c.createTopic("events", "delete")
				if topic == "events" {
					c.must(c.lead(0))
					c.produce(c.client(), "events", "a")
					full.Store(true)
				}
				began := time.Now()
				c.produce(c.client(), "events", "b", "c")
				if waited := time.Since(began); waited > 10*time.Second {
					t.Errorf("acknowledged after %v", waited)
				}

				full.Store(false)
				time.Sleep(40 * time.Second)
				c.must(c.lead(2))
			})
		})
	}
}

// If no replica can create its log, the partition gets a leader once they can.
func TestFullFollower_AllReplicasFull(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newDiskCluster(t, []*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()})
		var full atomic.Bool
		c.mount = func(_ int, disk *vfs.Mem) vfs.FS {
			return errorfs.Wrap(disk, errorfs.FailWhen(func(op errorfs.Op, path string) bool {
				return full.Load() && op.Mutates() && strings.Contains(path, "/events-0")
			}, syscall.ENOSPC))
		}
		c.must(c.start())
		full.Store(true)
		c.createTopic("events", "delete")
		time.Sleep(10 * time.Second)
		full.Store(false)
		time.Sleep(40 * time.Second)
		topics, err := kadm.NewClient(c.client()).ListTopics(t.Context(), "events")
		c.must(err)
		if p := topics["events"].Partitions[0]; p.Leader < 0 || len(p.ISR) != 3 {
			t.Fatalf("%+v\n%s", p, c.logged())
		}
		c.produce(c.client(), "events", "a")
	})
}

// Only node 1 ignores case, so only it cannot store the second topic. The others serve that topic.
func TestUnusableName_ReplicaGivesWay(t *testing.T) {
	for _, replicas := range [][]int32{{1, 2, 3}, {2, 3, 1}} {
		synctest.Test(t, func(t *testing.T) {
			c := newDiskCluster(t, []*vfs.Mem{vfs.NewMem(), vfs.NewMem(), vfs.NewMem()})
			c.disks[0].SetRules(vfs.Rules{FoldCase: true})
			c.must(c.startNodes(1, 2))
			c.must(c.start())
			c.createTopic("events", "delete")
			request := kmsg.NewPtrCreateTopicsRequest()
			request.Topics = []kmsg.CreateTopicsRequestTopic{{
				Topic: "Events", NumPartitions: -1, ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
			}}
			response, err := request.RequestWith(t.Context(), c.client())
			c.must(err)
			c.must(kerr.ErrorForCode(response.Topics[0].ErrorCode))
			ctx, cancel := context.WithTimeout(t.Context(), 20*time.Second)
			defer cancel()
			c.must(c.client().ProduceSync(ctx, &kgo.Record{Topic: "Events"}).FirstErr())
		})
	}
}
