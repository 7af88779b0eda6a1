package sluicetest

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"
)

// The ports of a node that has an address of its own.
const (
	clusterBrokerPort     = 23092
	clusterControllerPort = 23093
	clusterAdminPort      = 23644
)

// clusterID is that of the script that starts Apache Kafka as the reference.
const clusterID = "MkU3OEVBNTcwNTJENDM2Qg"

// Cluster is some nodes, each a process with a data directory of its own. Node n (from 1) is Nodes[n-1].
type Cluster struct {
	Nodes []*Process
}

// A Layout is a cluster that is to be made, of Sluice or of Apache Kafka, with a node on each host.
type Layout struct {
	Hosts []Host
	// Properties are lines added to each server.properties.
	Properties []string
	// Dynamic keeps the voters in the metadata log, where they can be added and removed (KIP-853), and not in each server.properties.
	Dynamic bool
	// Format gives what the format command of a node (from 1) gets besides the id of the cluster and the configuration. nil: a dynamic quorum begins
	// with all controllers.
	Format func(id int) []string
	// Args gives what the serve command of a node (from 1) gets besides the configuration; nil for nothing.
	Args func(id int) []string
	// Binary formats and runs the nodes; empty for the broker under test.
	Binary string
}

// Host is where a node of a cluster runs.
type Host struct {
	// IP is its address.
	IP string
	// Roles is the node's process.roles; empty for a broker that is a controller, too.
	Roles string
	// Rack is the broker's rack; empty for none.
	Rack string
	// Under is a program, with arguments, that runs the node in its place, as `ip netns exec NAME` does; empty for none.
	Under []string
	// Records and Metadata are directories in which the node makes its log directory and the one of its metadata log; empty for a single temporary one.
	Records, Metadata string

	// The ports of a host from LocalHost; zero for a host that has an address of its own.
	brokerPort, controllerPort, adminPort int
}

// LocalHost returns a host with free ports at a shared address: 127.0.0.1, or localhost if the
// clients need a name.
func LocalHost(t testing.TB, address string) Host {
	t.Helper()
	return Host{IP: address, brokerPort: FreePorts(t, 0), controllerPort: FreePorts(t, 0), adminPort: FreePorts(t, 0)}
}

// Controller is the address of the node's controller listener.
func (h Host) Controller() string { return h.at(cmp.Or(h.controllerPort, clusterControllerPort)) }

// Broker is the address at which the node serves clients.
func (h Host) Broker() string { return h.at(cmp.Or(h.brokerPort, clusterBrokerPort)) }

// Admin is the address of the admin port.
func (h Host) Admin() string { return h.at(cmp.Or(h.adminPort, clusterAdminPort)) }

func (h Host) at(port int) string { return fmt.Sprintf("%s:%d", h.IP, port) }

func (h Host) is(role string) bool { return h.Roles == "" || strings.Contains(h.Roles, role) }

// DirectoryID is the id of the metadata directory of a node (from 1) with which a dynamic quorum begins.
func DirectoryID(id int) string { return fmt.Sprintf("directory-of-node-%03dA", id) }

// LoopbackHosts are n addresses of the loopback network that nobody listens on: Linux has them all. Connections within the machine leave from
// 127.0.0.1, so that none can take the port of a node that is down. Each call gives others.
func LoopbackHosts(t testing.TB, n int) []Host {
	t.Helper()
	for range 250 {
		third := networks.Add(1) % 250
		hosts := make([]Host, n)
		for i := range hosts {
			hosts[i].IP = fmt.Sprintf("127.%d.%d.%d", 1+os.Getpid()%250, third, i+1)
		}
		if free(hosts) {
			return hosts
		}
	}
	t.Fatal("no loopback addresses are free")
	return nil
}

// networks counts what LoopbackHosts has given.
var networks atomic.Int32

func free(hosts []Host) bool {
	for _, host := range hosts {
		for _, port := range []int{clusterBrokerPort, clusterControllerPort, clusterAdminPort} {
			l, err := net.Listen("tcp", fmt.Sprintf("%s:%d", host.IP, port))
			if err != nil {
				return false
			}
			l.Close()
		}
	}
	return true
}

// NewCluster formats the nodes of a cluster; Launch and WaitReady start them. When the test ends the nodes are killed, and their last output is
// logged if it has failed.
func NewCluster(t testing.TB, l Layout) *Cluster {
	t.Helper()
	c := &Cluster{}
	for i := range l.Hosts {
		c.Nodes = append(c.Nodes, newNode(t, l, i+1))
	}
	return c
}

// properties is the server.properties of a node (from 1) that lives in a directory.
func (l Layout) properties(id int, dataDir string) string {
	var voters, servers, listeners []string
	for i, host := range l.Hosts {
		if host.is("controller") {
			voters = append(voters, fmt.Sprintf("%d@%s", i+1, host.Controller()))
			servers = append(servers, host.Controller())
		}
	}
	quorum := "controller.quorum.voters=" + strings.Join(voters, ",")
	if l.Dynamic {
		quorum = "controller.quorum.bootstrap.servers=" + strings.Join(servers, ",")
	}
	host := l.Hosts[id-1]
	if host.is("broker") {
		listeners = append(listeners, "PLAINTEXT://"+host.Broker())
	}
	if host.is("controller") {
		listeners = append(listeners, "CONTROLLER://"+host.Controller())
	}
	rack := "# no rack"
	if host.Rack != "" {
		rack = "broker.rack=" + host.Rack
	}
	metadata := "# the metadata log is among the others"
	if host.Metadata != "" {
		metadata = "metadata.log.dir=" + filepath.Join(host.Metadata, "data")
	}
	return strings.Join(append([]string{
		"process.roles=" + cmp.Or(host.Roles, "broker,controller"), fmt.Sprintf("node.id=%d", id), "log.dirs=" + dataDir, metadata, quorum, rack,
		"listeners=" + strings.Join(listeners, ","),
		"controller.listener.names=CONTROLLER", "listener.security.protocol.map=PLAINTEXT:PLAINTEXT,CONTROLLER:PLAINTEXT",
	}, l.Properties...), "\n") + "\n"
}

// format is what the format command of a node gets.
func (l Layout) format(id int, config string) []string {
	args := []string{"--cluster-id", clusterID, "--config", config}
	if l.Format != nil {
		return append(args, l.Format(id)...)
	}
	var voters []string
	for i, host := range l.Hosts {
		if host.is("controller") {
			voters = append(voters, fmt.Sprintf("%d@%s:%s", i+1, host.Controller(), DirectoryID(i+1)))
		}
	}
	if l.Dynamic && l.Hosts[id-1].is("controller") {
		args = append(args, "--initial-controllers", strings.Join(voters, ","))
	}
	return args
}

func newNode(t testing.TB, l Layout, id int) *Process {
	t.Helper()
	dir, host := t.TempDir(), l.Hosts[id-1]
	p := &Process{t: t, Binary: l.Binary, Under: host.Under, DataDir: filepath.Join(cmp.Or(host.Records, dir), "data"), Config: filepath.Join(dir, "server.properties"), Admin: host.Admin()}
	if host.is("broker") {
		p.Address = host.Broker()
	}
	if err := os.WriteFile(p.Config, []byte(l.properties(id, p.DataDir)), 0o644); err != nil {
		t.Fatal(err)
	}
	if out, code := runBinary(t, time.Minute, cmp.Or(l.Binary, Binary(t)), nil, append([]string{"format"}, l.format(id, p.Config)...)...); code != 0 {
		t.Fatalf("format node %d: exit code %d\n%s", id, code, out)
	}
	p.Args = []string{"--config", p.Config, "--admin", p.Admin}
	if l.Args != nil {
		p.Args = append(p.Args, l.Args(id)...)
	}
	t.Cleanup(func() {
		if p.Running() {
			p.Kill()
		}
		if t.Failed() && p.out != nil {
			t.Logf("the last output of node %d:\n%s", id, p.out)
		}
	})
	return p
}

// Launch starts all nodes that are not running.
func (c *Cluster) Launch() {
	for _, p := range c.Nodes {
		if !p.Running() {
			p.Launch()
		}
	}
}

// WaitReady waits until all nodes are ready.
func (c *Cluster) WaitReady() {
	for _, p := range c.Nodes {
		p.WaitReady()
	}
}

// Bootstrap is the addresses of all brokers.
func (c *Cluster) Bootstrap() []string {
	var addresses []string
	for _, p := range c.Nodes {
		if p.Address != "" {
			addresses = append(addresses, p.Address)
		}
	}
	return addresses
}
