package node_test

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/memnet"
	"sluice/broker/node"
)

func TestPrepare_WaitsUntilTheNeighboursHaveStarted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var neighbours atomic.Int32
		o := optionsOf(t, new(memnet.Network), 1)[0]
		o.Prepares = true
		o.Prepared = make(chan struct{})
		o.ClusterSize = 2
		var n *node.Node
		o.Neighbours = func() []*node.Node { return []*node.Node{n}[:neighbours.Load()] }
		n = node.New(o)
		started := make(chan error)
		go func() { started <- n.Start(t.Context()) }()

		time.Sleep(5 * time.Second)
		if n.Serving() != nil || n.Ready() == nil {
			t.Errorf("before the neighbour has started: serving: %v, ready: %v", n.Serving(), n.Ready())
		}
		neighbours.Store(1)
		time.Sleep(time.Second)
		must(t, n.Ready())
		must(t, <-started)
		must(t, stop(n, true))
	})
}
