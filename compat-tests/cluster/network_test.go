package cluster

import (
	"fmt"
	"net"
	"os/exec"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// network joins the nodes, each in a network namespace of its own, and the clients by a bridge. Which packets a node takes from which others is a
// matter of rules in its namespace.
type network struct {
	nodes []sluicetest.Namespace
	ips   []string
}

// bridgeIP is the address of the test itself.
const bridgeIP = "172.30.78.254"

// newNetwork makes one in the network namespace of the test itself, which must therefore be an empty one: `unshare --net` makes it.
func newNetwork(t *testing.T, count int) *network {
	t.Helper()
	sluicetest.Need(t, "nft", "nftables")
	interfaces, err := net.Interfaces()
	if err != nil || len(interfaces) != 1 {
		t.Fatalf("this network is in use (%d interfaces, %v): run the test under `unshare --net`, as make test-full PART=faults does", len(interfaces), err)
	}
	here := func(args ...string) {
		if out, err := exec.Command("ip", args...).CombinedOutput(); err != nil {
			t.Fatalf("ip %v: %v\n%s", args, err, out)
		}
	}
	here("link", "set", "lo", "up")
	here("link", "add", "bridge", "type", "bridge")
	here("addr", "add", bridgeIP+"/24", "dev", "bridge")
	here("link", "set", "bridge", "up")
	n := &network{}
	for i := range count {
		node, ip, port := sluicetest.NewNamespace(t, fmt.Sprintf("node%d", i+1)), fmt.Sprintf("172.30.78.%d", i+1), fmt.Sprintf("node%d", i+1)
		here("link", "add", port, "type", "veth", "peer", "name", "eth0", "netns", string(node))
		here("link", "set", port, "master", "bridge", "up")
		node.Run(t, "ip addr add "+ip+"/24 dev eth0")
		node.Run(t, "ip link set eth0 up")
		node.Run(t, "nft add table ip cut")
		node.Run(t, "nft add chain ip cut in { type filter hook input priority 0 ; }")
		n.nodes, n.ips = append(n.nodes, node), append(n.ips, ip)
	}
	return n
}

// hosts are where the nodes run.
func (n *network) hosts() []sluicetest.Host {
	var hosts []sluicetest.Host
	for i, node := range n.nodes {
		hosts = append(hosts, sluicetest.Host{IP: n.ips[i], Under: node.Enter()})
	}
	return hosts
}

// deafen makes a node (from 0) lose every packet that another one sends it.
func (n *network) deafen(t *testing.T, node, to int) {
	t.Helper()
	n.nodes[node].Run(t, "nft add rule ip cut in ip saddr "+n.ips[to]+" counter drop")
}

// block makes a node lose what another one sends to its broker port.
func (n *network) block(t *testing.T, node, from int) {
	t.Helper()
	_, port, _ := net.SplitHostPort(n.hosts()[node].Broker())
	n.nodes[node].Run(t, "nft add rule ip cut in ip saddr "+n.ips[from]+" tcp dport "+port+" counter drop")
}

// cut keeps two nodes apart in both directions.
func (n *network) cut(t *testing.T, a, b int) {
	t.Helper()
	n.deafen(t, a, b)
	n.deafen(t, b, a)
}

// isolate keeps a node apart from all others; clients still reach it, and it may still think that it leads.
func (n *network) isolate(t *testing.T, node int) {
	t.Helper()
	for other := range n.nodes {
		if other != node {
			n.cut(t, node, other)
		}
	}
}

// heal lets all packets through.
func (n *network) heal(t *testing.T) {
	t.Helper()
	for _, node := range n.nodes {
		node.Run(t, "nft flush chain ip cut in")
	}
}
