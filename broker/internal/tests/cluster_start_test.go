package tests

import (
	"context"
	"io/fs"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/assembly/broker"
	"sluice/broker/assembly/hooks"
	"sluice/broker/memnet"
	"sluice/storage/vfs"
)

// slowThirdNode keeps node 3 from opening its data directory until a given time.
type slowThirdNode struct {
	vfs.FS
	until time.Time
}

func (s slowThirdNode) MkdirAll(path string, perm fs.FileMode) error {
	if strings.Contains(path, "node3") {
		time.Sleep(time.Until(s.until))
	}
	return s.FS.MkdirAll(path, perm)
}

// The first client of a cluster finds every node, so that it can create a replicated topic. A node
// that takes very long to start does not keep clients from the others.
func TestStartCluster_FirstClientFindsEveryNode(t *testing.T) {
	t.Parallel()
	for delay, want := range map[time.Duration]int{0: 3, 5 * time.Second: 3, time.Minute: 2} {
		synctest.Test(t, func(t *testing.T) {
			network := new(memnet.Network)
			found := make(chan int, 1)
			go func() { found <- firstBrokerCount(t, network) }()

			ctx, slow := t.Context(), hooks.Hooks{Disk: slowThirdNode{vfs.NewMem(), time.Now().Add(delay)}}
			cluster, err := broker.StartCluster(ctx, broker.Config{Hooks: slow, Dev: true, Network: network, DataDir: "/data"}, 3)
			if err != nil {
				t.Fatal(err)
			}
			if got := <-found; got != want {
				t.Errorf("node 3 starts after %v: the first client found %d brokers, want %d", delay, got, want)
			}
			if err := cluster.Stop(context.Background()); err != nil {
				t.Error(err)
			}
		})
	}
}

// firstBrokerCount returns the number of brokers in the first Metadata response of node 1.
func firstBrokerCount(t *testing.T, network *memnet.Network) int {
	cl, err := kgo.NewClient(kgo.SeedBrokers("localhost:9092"), kgo.Dialer(network.DialContext), kgo.RequestRetries(0))
	if err != nil {
		t.Error(err)
		return 0
	}
	defer cl.Close()
	for ; t.Context().Err() == nil; time.Sleep(time.Millisecond) {
		if brokers, err := kadm.NewClient(cl).ListBrokers(t.Context()); err == nil {
			return len(brokers)
		}
	}
	return 0
}
