package advertise

import (
	"maps"
	"net"
	"net/netip"
	"os"
	"slices"
	"strconv"
	"strings"
	"testing"

	"sluice/broker/backend"
	"sluice/broker/config"
)

// TestAdvertised says what a client is told, by the way that it came.
func TestAdvertised(t *testing.T) {
	listeners := map[string]config.Listener{
		"PLAINTEXT": {Name: "PLAINTEXT", Port: 9092},
		"SECOND":    {Name: "SECOND", Host: "0.0.0.0", Port: 9094},
		"FIXED":     {Name: "FIXED", Host: "kafka.example", Port: 19092},
	}
	machine := published{listener: "PLAINTEXT"}
	container := published{active: true, listener: "PLAINTEXT"}
	elsewhere := published{active: true, listener: "PLAINTEXT", port: 29092}
	for _, test := range []struct {
		published                           published
		listener, local, remote, serverName string
		want                                string
	}{
		// On a machine without containers: the address that was reached, gateway or not.
		{machine, "PLAINTEXT", "127.0.0.1:9092", "127.0.0.1:50000", "", "localhost:9092"},
		{machine, "PLAINTEXT", "127.0.0.2:9092", "127.0.0.1:50000", "", "localhost:9092"},
		{machine, "PLAINTEXT", "[::1]:9092", "[::1]:50000", "", "localhost:9092"},
		{machine, "PLAINTEXT", "[::ffff:127.0.0.1]:9092", "[::ffff:127.0.0.1]:50000", "", "localhost:9092"},
		{machine, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.3:50000", "", "172.18.0.2:9092"},
		{machine, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.1:50000", "", "172.18.0.2:9092"},
		{machine, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.2:50000", "", "172.18.0.2:9092"},
		{machine, "PLAINTEXT", "[2001:db8::2]:9092", "[2001:db8::3]:50000", "", "[2001:db8::2]:9092"},
		{machine, "PLAINTEXT", "[fe80::2%eth0]:9092", "[fe80::3%eth0]:50000", "", "[fe80::2]:9092"},
		// In a container: through the gateway, or from its own address (Podman), comes who uses a published port.
		{container, "PLAINTEXT", "127.0.0.1:9092", "127.0.0.1:50000", "", "localhost:9092"},
		{container, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.1:50000", "", "localhost:9092"},
		{container, "PLAINTEXT", "[fe80::2%eth0]:9092", "[fe80::1%eth0]:50000", "", "localhost:9092"},
		{container, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.2:50000", "", "localhost:9092"},
		{container, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.3:50000", "", "172.18.0.2:9092"},
		{container, "PLAINTEXT", "172.18.0.2:9092", "192.168.1.9:50000", "", "172.18.0.2:9092"},
		// Published under another port: the first listener's only, and not for those inside.
		{elsewhere, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.1:50000", "", "localhost:29092"},
		{elsewhere, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.3:50000", "", "172.18.0.2:9092"},
		{elsewhere, "PLAINTEXT", "127.0.0.1:9092", "127.0.0.1:50000", "", "localhost:9092"},
		{elsewhere, "SECOND", "172.18.0.2:9094", "172.18.0.1:50000", "", "localhost:9094"},
		// TLS: the name that was asked for, on the port of the way that was taken; nonsense is not repeated.
		{machine, "PLAINTEXT", "10.0.0.2:9092", "10.0.0.9:50000", "broker-1.example", "broker-1.example:9092"},
		{machine, "PLAINTEXT", "127.0.0.1:9092", "127.0.0.1:50000", "broker-1.example", "broker-1.example:9092"},
		{elsewhere, "PLAINTEXT", "172.18.0.2:9092", "172.18.0.1:50000", "broker-1.example", "broker-1.example:29092"},
		{machine, "PLAINTEXT", "10.0.0.2:9092", "10.0.0.9:50000", "a\x00b", "10.0.0.2:9092"},
		{machine, "PLAINTEXT", "10.0.0.2:9092", "10.0.0.9:50000", strings.Repeat("a", 254), "10.0.0.2:9092"},
		// What is configured wins over all of it.
		{elsewhere, "FIXED", "127.0.0.1:19092", "127.0.0.1:50000", "", "kafka.example:19092"},
		{elsewhere, "FIXED", "172.18.0.2:19092", "172.18.0.1:50000", "other.example", "kafka.example:19092"},
		{machine, "CONTROLLER", "127.0.0.1:9093", "127.0.0.1:50000", "", "none"},
	} {
		a := &Resolver{listeners: func() []config.Listener { return slices.Collect(maps.Values(listeners)) }, published: test.published, gateways: func() []netip.Addr {
			return []netip.Addr{netip.MustParseAddr("172.18.0.1"), netip.MustParseAddr("fe80::1")}
		}}
		got := "none"
		if host, port, ok := a.Advertised(backend.Arrival{Listener: test.listener, Local: tcpAddr(t, test.local), Remote: tcpAddr(t, test.remote), ServerName: test.serverName}); ok {
			got = net.JoinHostPort(host, strconv.Itoa(int(port)))
		}
		if got != test.want {
			t.Errorf("%+v: told %s", test, got)
		}
	}
	a := &Resolver{listeners: func() []config.Listener { return slices.Collect(maps.Values(listeners)) }}
	if host, port, ok := a.Advertised(backend.Arrival{Listener: "PLAINTEXT", Local: pipeAddr{}, Remote: pipeAddr{}}); !ok || host != "localhost" || port != 9092 {
		t.Errorf("over a network in memory: %s:%d, %t", host, port, ok)
	}
}

type pipeAddr struct{}

func (pipeAddr) Network() string { return "pipe" }
func (pipeAddr) String() string  { return "pipe" }

func tcpAddr(t *testing.T, text string) net.Addr {
	t.Helper()
	address, err := netip.ParseAddrPort(text)
	if err != nil {
		t.Fatal(err)
	}
	return net.TCPAddrFromAddrPort(address)
}

// TestInContainer looks for the signs that engines leave.
func TestInContainer(t *testing.T) {
	for _, test := range []struct {
		file, env string
		want      bool
	}{
		{"", "", false},
		{"/.dockerenv", "", true},
		{"/run/.containerenv", "", true},
		{"", "container", true},
		{"/.dockerenv", "KUBERNETES_SERVICE_HOST", false},
	} {
		got := inContainer(
			func(key string) string { return map[string]string{test.env: "10.0.0.1"}[key] },
			func(name string) (os.FileInfo, error) {
				if name == test.file {
					return nil, nil
				}
				return nil, os.ErrNotExist
			})
		if got != test.want {
			t.Errorf("%+v: %t", test, got)
		}
	}
}
