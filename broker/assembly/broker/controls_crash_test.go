package broker

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/hooks"
	"sluice/broker/memnet"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// TestControls_PowerFailureDuringRestore starts a cluster from disks that lost power at points
// throughout a restore, including its stop and its start. All nodes must agree on one state.
func TestControls_PowerFailureDuringRestore(t *testing.T) {
	t.Parallel()
	for _, nodes := range []int{1, 3} {
		synctest.Test(t, func(t *testing.T) {
			ctx := t.Context()
			check := func(err error) {
				t.Helper()
				if err != nil {
					t.Fatal(err)
				}
			}
			start := func(disk vfs.FS) (*Broker, func(context.Context) error) {
				c := Config{Hooks: hooks.Hooks{Disk: disk}, Dev: true, DataDir: "/data", ClusterID: "MkU3OEVBNTcwNTJENDM2Qg", Network: new(memnet.Network)}
				if nodes == 1 {
					b, err := Start(ctx, c)
					check(err)
					return b, b.Stop
				}
				cluster, err := StartCluster(ctx, c, nodes)
				check(err)
				return cluster.nodes[0], cluster.Stop
			}
			disk := vfs.NewMem()
			watched := errorfs.Wrap(disk, func(errorfs.Op, string, int) error { return nil })
			b, stop := start(watched)
			client, err := kgo.NewClient(kgo.SeedBrokers(b.Address()), kgo.Dialer(b.slot.Options().Dial), kgo.AllowAutoTopicCreation())
			check(err)
			check(client.ProduceSync(ctx, &kgo.Record{Topic: "t"}).FirstErr())
			_, err = b.Controls().SaveSnapshot(ctx, "s")
			check(err)
			check(client.ProduceSync(ctx, &kgo.Record{Topic: "t"}, &kgo.Record{Topic: "later"}).FirstErr())
			client.Close()

			var mu sync.Mutex
			var crashed []*vfs.Mem
			random := rand.New(rand.NewPCG(1, 1))
			watched.SetInject(func(op errorfs.Op, _ string, _ int) error {
				mu.Lock()
				defer mu.Unlock()
				if op.Mutates() {
					crashed = append(crashed, disk.CrashClone(vfs.CrashConfig{Rand: random}))
				}
				return nil
			})
			check(b.Controls().RestoreSnapshot(ctx, "s"))
			check(stop(ctx))

			outcomes := map[string]bool{}
			for i := 0; i < len(crashed); i += 1 + len(crashed)/40 {
				b, stop := start(crashed[i])
				states := map[string]bool{}
				for _, node := range b.host.Nodes() {
					r, err := node.Replicas().Get("t", 0)
					check(err)
					state := fmt.Sprintf("%d topics, %d records", node.Image().TopicCount(), r.LogEndOffset())
					states[state], outcomes[state] = true, true
				}
				if len(states) != 1 {
					t.Errorf("crash %d: the nodes disagree: %v", i, states)
				}
				check(stop(ctx))
			}
			if got := fmt.Sprint(outcomes); got != "map[1 topics, 1 records:true 2 topics, 2 records:true]" {
				t.Errorf("%d nodes: %s", nodes, got)
			}
		})
	}
}
