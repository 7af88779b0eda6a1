// Package brokertest starts the clusters of this module's tests. By default a cluster keeps its data
// in memory, uses an in-memory network and runs in a testing/synctest bubble, so that delays and
// timeouts take no real time:
//
//	brokertest.Run(t, 3, func(c *brokertest.Cluster) {
//		c.CreateTopic("orders", 1)
//		c.Send("orders", "key:value")
//		c.Must(c.Controls.StopNode(c.Context(), 2)) // node IDs begin at 1
//	}, "min.insync.replicas=2")
//
// Inside the function, use c in place of t: the context of the outer t belongs to no bubble, and crashes
// the test binary.
//
// Run and Start keep all nodes in one host, with common test controls. The nodes of a Separate cluster
// start and stop alone, as processes do. With NewOnDisks they can also crash, on disks that a test can
// damage.
//
// A cluster has only the add-ons in Addons. Importing this package links the whole broker, which takes
// seconds for each test binary. Add such tests to a package that imports it already.
package brokertest

import (
	"context"
	"maps"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/assembly"
	"sluice/broker/assembly/broker"
	"sluice/broker/memnet"
	"sluice/client/queue"
	"sluice/client/queue/jobtext"
)

// Cluster is one node or several, with clients. Its methods fail the test on an error, and all that
// they start or open ends with the test.
type Cluster struct {
	*testing.T
	Nodes    []*broker.Broker // in order of id
	Controls Controls
	Network  *memnet.Network        // nil on loopback
	Logs     *observer.ObservedLogs // the nodes' warnings and errors, unless the config has a Log

	// Kafka is a Client without options. Admin and Queues use it.
	Kafka  *kgo.Client
	Admin  *kadm.Client
	Queues *queue.Client

	// ClientOptions apply to every later client, before its own options.
	ClientOptions []kgo.Opt

	active    func() *broker.Broker
	connected func() []*assembly.Node // the nodes that run and are not isolated
	users     []broker.User
	stop      func(context.Context) error
	// quiescing has a token during Quiesce, because two calls of synctest.Wait must not overlap. It is nil
	// outside a bubble.
	quiescing chan struct{}

	mu      sync.Mutex
	clients []*kgo.Client // those made since the last Disconnect
}

// cheapDefaults replace what would dominate the cost of a test: the 50 partitions of each internal
// topic, and the two records that an idle controller commits in every second of virtual time.
var cheapDefaults = map[string]string{
	"metadata.max.idle.interval.ms":                "10000",
	"offsets.topic.num.partitions":                 "3",
	"share.coordinator.state.topic.num.partitions": "3",
	"transaction.state.log.num.partitions":         "1",
}

// Run runs a test in virtual time, on a cluster with broker configs of the form KEY=VALUE.
func Run(t *testing.T, nodes int, test func(*Cluster), configs ...string) {
	RunWith(t, nodes, broker.Config{Overrides: jobtext.Pairs(configs...)}, test)
}

// RunWith is Run with a whole config, which it completes as Start does.
func RunWith(t *testing.T, nodes int, config broker.Config, test func(*Cluster)) {
	synctest.Test(t, func(t *testing.T) { test(Start(t, nodes, config)) })
}

// Start starts a cluster on an in-memory network, inside or outside a bubble. It selects the dev
// profile unless config has AutoFormat, keeps the data in memory unless config names a directory,
// and adds the cheapDefaults that config does not set. It ends with Converge.
func Start(t *testing.T, nodes int, config broker.Config) *Cluster {
	t.Helper()
	c, err := TryStart(t, nodes, config)
	if err != nil {
		t.Fatal(err)
	}
	c.Converge()
	return c
}

// TryStart is Start without Converge, for a start that may fail or a test of the first moments.
func TryStart(t *testing.T, nodes int, config broker.Config) (*Cluster, error) {
	if config.Network == nil {
		config.Network = new(memnet.Network)
	}
	return start(t.Context(), t, nodes, config)
}

// RunAsFixture is RunWith for a cluster whose admin ports serve a test fixture's calls below /key.
func RunAsFixture(t *testing.T, nodes int, config broker.Config, test func(*Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		config.Network = new(memnet.Network)
		config.Admin = "localhost:0"
		config.Hooks.FixtureKey = "key"
		c, err := start(t.Context(), t, nodes, config)
		if err != nil {
			t.Fatal(err)
		}
		test(c)
	})
}

// StartOnLoopback is Start with real sockets on free ports, and therefore in real time. It is for
// clients that cannot take a dialer, such as other processes.
func StartOnLoopback(t *testing.T, nodes int, config broker.Config) *Cluster {
	t.Helper()
	if config.Listen == "" && config.Overrides["listeners"] == "" && config.Properties["listeners"] == "" {
		config.Listen = "127.0.0.1:0"
	}
	c, err := start(t.Context(), t, nodes, config)
	if err != nil {
		t.Fatal(err)
	}
	c.Converge()
	return c
}

func newCluster(t *testing.T, network *memnet.Network) *Cluster {
	c := &Cluster{T: t, Network: network}
	if inBubble() {
		c.quiescing = make(chan struct{}, 1)
		watchClock(t)
	}
	return c
}

func start(ctx context.Context, t *testing.T, nodes int, config broker.Config) (*Cluster, error) {
	c := newCluster(t, config.Network)
	c.users = config.Users
	if config.Log == nil {
		config.Log = c.observe()
	}
	config = withDefaults(config)
	config.Hooks.Started = c.follow
	if nodes == 1 {
		node, err := startNode(ctx, config)
		if err != nil {
			return nil, err
		}
		c.Nodes, c.stop = []*broker.Broker{node}, node.Stop
		c.active = func() *broker.Broker { return node }
	} else {
		cluster, err := startCluster(ctx, config, nodes)
		if err != nil {
			return nil, err
		}
		c.Nodes, c.stop = cluster.Nodes(), cluster.Stop
		c.active = cluster.ActiveController
	}
	t.Cleanup(c.Stop)
	c.Controls = Controls{c.Nodes[0].Controls(), c}
	c.connect()
	return c, nil
}

// follow lets Converge see the nodes of one process, also after the test controls have restarted them.
func (c *Cluster) follow(latest func() []*assembly.Node) {
	c.connected = func() []*assembly.Node {
		isolated := map[int32]bool{}
		for _, status := range c.Controls.Nodes() {
			isolated[status.ID] = status.Isolated
		}
		return slices.DeleteFunc(latest(), func(n *assembly.Node) bool { return !n.Running() || isolated[n.ID()] })
	}
}

func withDefaults(config broker.Config) broker.Config {
	config.Dev = !config.AutoFormat
	config.Ephemeral = config.DataDir == "" && config.Overrides["log.dirs"] == ""
	overrides := maps.Clone(cheapDefaults)
	maps.DeleteFunc(overrides, func(key, _ string) bool { return config.Properties[key] != "" })
	maps.Copy(overrides, config.Overrides)
	config.Overrides = overrides
	return config
}

// observe returns the logger that feeds c.Logs.
func (c *Cluster) observe() *zap.Logger {
	core, logs := observer.New(zap.WarnLevel)
	c.Logs = logs
	return zap.New(core)
}

// Stop stops all nodes before the test ends. It is harmless twice.
func (c *Cluster) Stop() {
	c.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if err := c.stop(ctx); err != nil {
		c.Errorf("stop the cluster: %v", err)
	}
}

// Clear removes all records under the running clients, as broker.Broker.Clear does.
func (c *Cluster) Clear() {
	c.Helper()
	c.Must(c.Nodes[0].Clear(c.Context()))
}

// ActiveController returns the active controller, or nil if there is none. A Separate cluster cannot
// tell.
func (c *Cluster) ActiveController() *broker.Broker { return c.active() }

// Restart stops a node, starts it again with its data, and ends with Converge.
func (c *Cluster) Restart(node int32) {
	c.Helper()
	c.Must(c.Controls.StopNode(c.Context(), node))
	c.Must(c.Controls.StartNode(c.Context(), node))
}

// RestartUnconverged is Restart for a test whose next request must meet a node that is still loading.
func (c *Cluster) RestartUnconverged(node int32) {
	c.Helper()
	c.Must(c.Controls.StopNode(c.Context(), node))
	c.Must(c.Controls.Controls.StartNode(c.Context(), node))
}
