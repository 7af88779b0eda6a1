// Package advertise decides which addresses a node gives to clients and registers in the cluster
// metadata. A configured host is always used unchanged; only wildcard listeners are resolved. A
// Resolver is safe for concurrent use.
package advertise

import (
	"net"
	"net/netip"
	"os"
	"sync"
	"time"

	"sluice/broker/config"
	"sluice/broker/internal/backend"
)

// Resolver chooses the address of this broker for each connection, so that it works on a laptop and
// in a container without advertised.listeners. For a wildcard listener the first match wins:
//
//  1. A client that sent a TLS server name gets that name.
//  2. A client on the loopback interface gets localhost.
//  3. A client that came through a published container port gets localhost and that port.
//  4. Any other client gets the local address of its connection.
type Resolver struct {
	listeners map[string]config.Listener // by name
	published published
	gateways  func() []netip.Addr // next hops of the default routes
}

// published describes a container's published ports. Engines that rewrite source addresses make
// connections to those ports appear to come from the container's gateway.
type published struct {
	active   bool   // a connection from the gateway came through a published port
	listener string // the listener that port applies to
	port     int    // the host's port; 0 if it equals the container's
}

var _ backend.Listeners = (*Resolver)(nil)

// NewResolver returns a resolver for the advertised listeners. publishedPort applies to the first.
func NewResolver(listeners []config.Listener, publishedPort int) *Resolver {
	a := &Resolver{listeners: map[string]config.Listener{}, gateways: cachedGateways()}
	for _, l := range listeners {
		a.listeners[l.Name] = l
	}
	a.published.active = publishedPort != 0 || inContainer(os.Getenv, os.Stat)
	if len(listeners) > 0 {
		a.published.listener, a.published.port = listeners[0].Name, publishedPort
	}
	return a
}

// Advertised implements backend.Listeners.
func (a *Resolver) Advertised(from backend.Arrival) (host string, port int32, ok bool) {
	l, known := a.listeners[from.Listener]
	if !known {
		return "", 0, false
	}
	if !l.Wildcard() {
		return l.Host, int32(l.Port), true
	}
	local, isTCP := ipOf(from.Local)
	remote, _ := ipOf(from.Remote)
	outside := isTCP && !local.IsLoopback() && a.published.active && (remote == local || a.isGateway(remote))
	port = int32(l.Port)
	if outside && a.published.port != 0 && a.published.listener == l.Name {
		port = int32(a.published.port)
	}
	switch {
	case isHostName(from.ServerName):
		return from.ServerName, port, true
	case !isTCP || local.IsLoopback() || outside:
		return "localhost", port, true
	}
	return local.String(), port, true
}

func (a *Resolver) isGateway(remote netip.Addr) bool {
	for _, gateway := range a.gateways() {
		if gateway == remote {
			return true
		}
	}
	return false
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

// gatewayTTL is how long gateways are cached. A running container can join another network.
const gatewayTTL = 2 * time.Second

// cachedGateways returns a function that rereads the routing table at most once per gatewayTTL.
func cachedGateways() func() []netip.Addr {
	var mu sync.Mutex
	var known []netip.Addr
	var readAt time.Time
	return func() []netip.Addr {
		mu.Lock()
		defer mu.Unlock()
		if now := time.Now(); readAt.IsZero() || now.Sub(readAt) > gatewayTTL {
			known, readAt = defaultGateways(), now
		}
		return known
	}
}
