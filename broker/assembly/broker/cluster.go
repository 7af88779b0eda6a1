package broker

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/config"
	"sluice/protocol/uuid"
	"sluice/storage/checkpoint"
	"sluice/storage/vfs"
)

// MaxClusterNodes is the largest cluster that StartCluster runs.
const MaxClusterNodes = 9

// Cluster is several nodes in this process, each a broker and a controller, that make up one Kafka cluster.
type Cluster struct {
	nodes    []*Broker
	failed   chan struct{} // closed when a node fails
	once     sync.Once
	stopping chan struct{} // closed by Stop
	stopped  sync.Once
}

// StartCluster is the StartCluster of sluice/broker, with only the given add-ons.
func StartCluster(ctx context.Context, c Config, n int, addons ...addon.Definition) (*Cluster, error) {
	switch {
	case n < 1 || n > MaxClusterNodes:
		return nil, fmt.Errorf("a cluster of %d nodes: want 1 to %d", n, MaxClusterNodes)
	case !c.Dev:
		return nil, errors.New("several nodes in one process are for the dev profile; with a properties file each node is a process")
	}
	c.Log = cmp.Or(c.Log, zap.NewNop())
	configs, err := c.ofCluster(n)
	if err != nil {
		return nil, err
	}
	nodes, err := startAll(ctx, c.Log, addons, configs...)
	if err != nil {
		closeBound(configs)
		return nil, err
	}
	cluster := &Cluster{nodes: nodes, failed: make(chan struct{}), stopping: make(chan struct{})}
	for _, b := range cluster.nodes {
		go func() {
			select {
			case <-b.Failed():
				cluster.once.Do(func() { close(cluster.failed) })
			case <-cluster.stopping:
			}
		}()
	}
	return cluster, nil
}

// closeBound closes the listeners that ofCluster bound and a failed start may have left open.
func closeBound(configs []Config) {
	for _, c := range configs {
		for _, l := range c.bound {
			_ = l.Close()
		}
	}
}

// ofCluster derives the configurations of n nodes. It binds the controller listeners, because each
// node needs all of their addresses.
func (c Config) ofCluster(n int) ([]Config, error) {
	if err := c.checkShared(); err != nil {
		return nil, err
	}
	if err := c.checkStoredNodes(n); err != nil {
		return nil, err
	}
	host, port, err := net.SplitHostPort(cmp.Or(c.Listen, "localhost:9092"))
	if err != nil {
		return nil, fmt.Errorf("listen address %s: %w", c.Listen, err)
	}
	first, err := strconv.ParseUint(port, 10, 16)
	if err != nil || first > 0 && first+uint64(n)-1 > 65535 {
		return nil, fmt.Errorf("listen address %s: want a port from 0 to %d", c.Listen, 65536-n)
	}
	c.ClusterID, err = c.clusterIDOf(n)
	if err != nil {
		return nil, err
	}
	configs := make([]Config, n)
	var voters []string
	for i := range configs {
		node := c
		node.nodes = n
		listener, err := c.listen("127.0.0.1:0")
		if err != nil {
			return nil, fmt.Errorf("the controller of node %d: %w", i+1, err)
		}
		address := listener.Addr().String()
		voters = append(voters, fmt.Sprintf("%d@%s", i+1, address))
		node.bound = map[string]net.Listener{address: listener}
		node.Listen = net.JoinHostPort(host, strconv.FormatUint(first+min(first, 1)*uint64(i), 10))
		node.DataDir, node.DefaultDataDir = nodeDir(c.DataDir, i), nodeDir(c.DefaultDataDir, i)
		if c.Ephemeral {
			node.DataDir, node.DefaultDataDir = "", ""
		}
		node.Admin = nextAddress(c.Admin, i)
		for _, e := range endpoints {
			*e.field(&node) = nextAddress(e.address(c), i)
		}
		node.Log = c.Log.With(zap.Int("node", i+1))
		node.profile = map[string]string{
			"listeners": "CONTROLLER://" + address,
			// Loopback is reliable, so shorter timeouts safely speed up start and stop.
			"controller.quorum.election.timeout.ms": "200", "broker.heartbeat.interval.ms": "300",
		}
		node.Overrides = maps.Clone(c.Overrides)
		if node.Overrides == nil {
			node.Overrides = map[string]string{}
		}
		node.Overrides["node.id"], node.Overrides["controller.listener.names"] = strconv.Itoa(i+1), "CONTROLLER"
		configs[i] = node
	}
	for i := range configs {
		configs[i].Overrides["controller.quorum.voters"] = strings.Join(voters, ",")
	}
	return configs, nil
}

// checkShared rejects settings that would give all nodes the same directory or address.
func (c Config) checkShared() error {
	given := config.Sources{Overrides: c.Overrides, Env: config.FromEnv(c.Environment), File: c.Properties}
	for _, one := range []struct{ key, instead string }{
		{"log.dirs", "use --data, which gives each node a subdirectory"},
		{"log.dir", "use --data, which gives each node a subdirectory"},
		{"metadata.log.dir", "omit it to keep each node's metadata log in its data directory"},
		{"advertised.listeners", "omit it so that each node advertises its own address"},
		{"listeners", "set the first node's address with --listen"},
	} {
		if value := setting(given, one.key); value != "" && !(c.Ephemeral && strings.Contains(one.key, "log.dir")) {
			return fmt.Errorf("%s=%s would be the same for all nodes: %s", one.key, value, one.instead)
		}
	}
	return nil
}

// clusterIDOf is the id of the cluster in the nodes' directories, or a new one.
func (c Config) clusterIDOf(n int) (string, error) {
	for i := range n {
		dir := nodeDir(cmp.Or(c.DataDir, c.DefaultDataDir), i)
		if c.Ephemeral || dir == "" {
			break
		}
		if meta, err := checkpoint.ReadMetaProperties(vfs.OS(), filepath.ToSlash(dir)); err == nil {
			return meta.ClusterID, nil
		}
	}
	if c.ClusterID != "" {
		return c.ClusterID, nil
	}
	id, err := uuid.New(rand.Reader)
	return id.String(), err
}

// nodeDir returns the data directory of node i+1. Its name is not a valid partition directory name,
// so a single node can use the parent directory.
func nodeDir(dir string, i int) string {
	if dir == "" {
		return ""
	}
	return filepath.Join(dir, "node"+strconv.Itoa(i+1))
}

// nextAddress adds i to the port of address, unless the port is missing or 0.
func nextAddress(address string, i int) string {
	if first, rest, isList := strings.Cut(address, ","); isList {
		return nextAddress(first, i) + "," + nextAddress(strings.TrimSpace(rest), i)
	}
	host, port, err := net.SplitHostPort(address)
	if err != nil {
		return address
	}
	n, err := strconv.ParseUint(port, 10, 16)
	if err != nil || n == 0 {
		return address
	}
	return net.JoinHostPort(host, strconv.FormatUint(n+uint64(i), 10))
}

// Nodes returns the nodes in order of id. Each can be stopped individually.
func (c *Cluster) Nodes() []*Broker { return slices.Clone(c.nodes) }

// Addresses returns the client HOST:PORT of each node.
func (c *Cluster) Addresses() []string {
	addresses := make([]string, len(c.nodes))
	for i, b := range c.nodes {
		addresses[i] = b.Address()
	}
	return addresses
}

// Controls returns the test controls.
func (c *Cluster) Controls() *Controls { return c.nodes[0].controls }

// Failed is closed when any node has a fatal error.
func (c *Cluster) Failed() <-chan struct{} { return c.failed }

// Err returns the fatal errors of all nodes, or nil.
func (c *Cluster) Err() error {
	var err error
	for i, b := range c.nodes {
		if b.Err() != nil {
			err = errors.Join(err, fmt.Errorf("node %d: %w", i+1, b.Err()))
		}
	}
	return err
}

// Stop shuts down the brokers one at a time while the quorum still runs, then closes all nodes.
func (c *Cluster) Stop(ctx context.Context) error {
	c.stopped.Do(func() { close(c.stopping) })
	h := c.nodes[0].host
	return h.Retire(ctx, h.Slots()...)
}

// ActiveController returns the active controller, or nil if there is none.
func (c *Cluster) ActiveController() *Broker {
	for _, b := range c.nodes {
		if b.slot.Node().Controller().Active() {
			return b
		}
	}
	return nil
}
