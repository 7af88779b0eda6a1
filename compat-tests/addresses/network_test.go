package addresses

import (
	"fmt"
	"os/exec"
	"strings"
	"testing"

	"sluice/compat-tests/sluicetest"
)

// Addresses of the test network, as a container engine would give them out.
const (
	gatewayIP = "172.30.77.1"
	brokerIP  = "172.30.77.2"
	peerIP    = "172.30.77.3"
)

// network is a host and two containers: three network namespaces of the test's own, joined by a bridge whose address is the containers' gateway.
type network struct{ host, broker, peer sluicetest.Namespace }

func newNetwork(t *testing.T) *network {
	t.Helper()
	sluicetest.Need(t, "nft", "nftables")
	n := &network{host: sluicetest.NewNamespace(t, "host"), broker: sluicetest.NewNamespace(t, "broker"), peer: sluicetest.NewNamespace(t, "peer")}
	n.host.Run(t, "ip link add bridge type bridge")
	n.host.Run(t, "ip addr add "+gatewayIP+"/24 dev bridge")
	n.host.Run(t, "ip link set bridge up")
	n.host.Run(t, "sysctl -q net.ipv4.ip_forward=1 net.ipv4.conf.all.route_localnet=1 net.ipv4.conf.bridge.route_localnet=1")
	for container, address := range map[sluicetest.Namespace]string{n.broker: brokerIP, n.peer: peerIP} {
		port := "port" + address[strings.LastIndex(address, ".")+1:]
		n.host.Run(t, "ip link add "+port+" type veth peer name eth0 netns "+string(container))
		n.host.Run(t, "ip link set "+port+" master bridge up")
		container.Run(t, "ip addr add "+address+"/24 dev eth0")
		container.Run(t, "ip link set eth0 up")
		container.Run(t, "ip route add default via "+gatewayIP)
	}
	return n
}

// publish rewrites connections to a port of the host, as container engines do.
func (n *network) publish(t *testing.T, outside, inside int) {
	t.Helper()
	rules := fmt.Sprintf(`table ip published%[1]d {
  chain prerouting { type nat hook prerouting priority dstnat; tcp dport %[1]d fib daddr type local dnat to %[3]s:%[2]d; }
  chain output { type nat hook output priority -100; tcp dport %[1]d fib daddr type local dnat to %[3]s:%[2]d; }
  chain postrouting { type nat hook postrouting priority srcnat; oifname "bridge" ip saddr 127.0.0.0/8 masquerade; }
}`, outside, inside, brokerIP)
	cmd := exec.Command("ip", append(n.host.Exec()[1:], "nft", "-f", "-")...)
	cmd.Stdin = strings.NewReader(rules)
	if out, err := cmd.CombinedOutput(); err != nil {
		sluicetest.SkipMissing(t, "ports cannot be published, as nftables does not work here (%v: %s)", err, strings.TrimSpace(string(out)))
	}
}
