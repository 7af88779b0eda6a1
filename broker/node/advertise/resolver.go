// Package advertise decides which addresses a node gives to clients and registers in the cluster
// metadata. A configured host is always used unchanged; only wildcard listeners are resolved. A
// Resolver is safe for concurrent use.
package advertise

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"sluice/broker/backend"
	"sluice/broker/config"
)

// Resolver chooses the address of this broker for each connection, so that it works on a laptop and
// in a container without advertised.listeners. For a wildcard listener the first match wins:
//
//  1. A client that sent a TLS server name gets that name.
//  2. A client on the loopback interface gets localhost, and the forwarded port if there is one.
//  3. A client that came through a published container port gets localhost and that port.
//  4. Any other client gets the local address of its connection.
type Resolver struct {
	listeners func() []config.Listener
	published published
	gateways  func() []netip.Addr   // next hops of the default routes
	subnets   func() []netip.Prefix // of the local interfaces
	forwarded int                   // the near port of a tunnel to published.listener; 0 if there is none
}

// published describes a container's published ports. Engines that rewrite source addresses make
// connections to those ports appear to come from the container's gateway.
type published struct {
	active   bool   // a connection from the gateway came through a published port
	listener string // the listener that port applies to
	port     int    // the host's port; 0 if it equals the container's

	// offSubnet extends active to any connection from outside the container's subnets. Docker
	// Desktop's proxy has such a source address, not always a private one. Elsewhere the client may
	// be routed to the container's own address, as with host networking or a pod.
	offSubnet bool
}

var _ backend.Listeners = (*Resolver)(nil)

// NewResolver returns a resolver for the advertised listeners. The ports apply to the first.
func NewResolver(listeners func() []config.Listener, publishedPort, forwardedPort int) *Resolver {
	a := &Resolver{listeners: listeners, gateways: cached(defaultGateways), subnets: cached(localSubnets), forwarded: forwardedPort}
	a.published.active = publishedPort != 0 || inContainer(os.Getenv, os.Stat)
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease") // missing on other systems
	a.published.offSubnet = inContainer(os.Getenv, os.Stat) && (publishedPort != 0 || isDesktopKernel(string(kernel)))
	if initial := listeners(); len(initial) > 0 {
		a.published.listener, a.published.port = initial[0].Name, publishedPort
	}
	return a
}

// Advertised implements backend.Listeners.
func (a *Resolver) Advertised(from backend.Arrival) (host string, port int32, ok bool) {
	listeners := a.listeners()
	i := slices.IndexFunc(listeners, func(l config.Listener) bool { return l.Name == from.Listener })
	if i < 0 {
		return "", 0, false
	}
	l := listeners[i]
	if !l.Wildcard() {
		return l.Host, int32(l.Port), true
	}
	local, isTCP := ipOf(from.Local)
	remote, _ := ipOf(from.Remote)
	outside := isTCP && !local.IsLoopback() && a.published.active && (remote == local || a.isProxy(remote))
	port = int32(l.Port)
	if outside && a.published.port != 0 && a.published.listener == l.Name {
		port = int32(a.published.port)
	}
	if local.IsLoopback() && a.forwarded != 0 && a.published.listener == l.Name {
		port = int32(a.forwarded)
	}
	switch {
	case isHostName(from.ServerName):
		return from.ServerName, port, true
	case !isTCP || local.IsLoopback() || outside:
		return "localhost", port, true
	}
	return local.String(), port, true
}

// isProxy reports whether the container engine forwards published ports from this address.
func (a *Resolver) isProxy(remote netip.Addr) bool {
	if a.published.offSubnet {
		subnets := a.subnets()
		if len(subnets) > 0 && !slices.ContainsFunc(subnets, func(s netip.Prefix) bool { return s.Contains(remote) }) {
			return true
		}
	}
	return slices.Contains(a.gateways(), remote)
}

// ipOf returns the IP address without its zone, which is meaningless on another machine.
func ipOf(addr net.Addr) (ip netip.Addr, isTCP bool) {
	tcp, isTCP := addr.(*net.TCPAddr)
	if !isTCP {
		return ip, false
	}
	ip = tcp.AddrPort().Addr().Unmap().WithZone("")
	return ip, ip.IsValid()
}

// hostNameBytesMax is the length of the longest DNS name, as text.
const hostNameBytesMax = 253

// isHostName validates a TLS server name, which may hold arbitrary bytes, before it is echoed.
func isHostName(name string) bool {
	if name == "" || len(name) > hostNameBytesMax {
		return false
	}
	for _, c := range []byte(name) {
		switch {
		case 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9', c == '-', c == '.', c == '_':
		default:
			return false
		}
	}
	return true
}

// inContainer reports whether the process runs in a container whose ports may be published.
// Kubernetes is excluded: a pod's own address is reachable by its clients.
func inContainer(getenv func(string) string, stat func(string) (os.FileInfo, error)) bool {
	if getenv("KUBERNETES_SERVICE_HOST") != "" {
		return false
	}
	for _, sign := range []string{"/.dockerenv", "/run/.containerenv"} {
		if _, err := stat(sign); err == nil {
			return true
		}
	}
	return getenv("container") != ""
}

// networkTTL is how long gateways and subnets are cached. A container can join another network.
const networkTTL = 2 * time.Second

// cached returns a function that calls read at most once per networkTTL.
func cached[T any](read func() T) func() T {
	var mu sync.Mutex
	var known T
	var readAt time.Time
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); readAt.IsZero() || now.Sub(readAt) > networkTTL {
			known, readAt = read(), now
		}
		return known
	}
}
