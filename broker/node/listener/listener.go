// Package listener derives the server's listeners, connection limits and TLS from a node's
// configuration. A TLS value is not modified after OpenTLS and is safe for concurrent use.
package listener

import (
	"net"
	"strconv"
	"time"

	"sluice/broker/config"
	"sluice/broker/server"
	"sluice/storage/vfs"
)

// loginTimeout equals the longest connection setup that Kafka's clients allow by default.
const loginTimeout = 30 * time.Second

// Configs returns the client and controller listeners. On an in-memory network, addresses are used
// as written.
func Configs(c *config.Broker, inMemory bool) (clients, controllers []server.ListenerConfig) {
	for _, l := range c.Listeners {
		open := server.ListenerConfig{
			Name: l.Name, Addresses: []string{net.JoinHostPort(l.Host, strconv.Itoa(l.Port))},
			SendBufferBytes: c.SocketSendBufferBytes, Controller: l.Controller,
		}
		if l.Host == "localhost" && !inMemory {
			open.Addresses = loopbackAddresses(l.Port)
		}
		if l.SecurityProtocol.UsesSASL() {
			open.PreLoginFrameBytes, open.LoginTimeout = c.SASL(l.Name).MaxReceiveBytes, loginTimeout
		}
		if l.Controller {
			controllers = append(controllers, open)
		} else {
			clients = append(clients, open)
		}
	}
	for i := range clients {
		clients[i].InterBroker = len(clients) > 1 && clients[i].Name == c.InterBrokerListenerName
		clients[i].SharedWithBrokers = len(clients) == 1
	}
	return clients, controllers
}

// loopbackAddresses returns the IPv4 and IPv6 loopback addresses. A localhost listener binds both,
// regardless of the hosts file, because clients may try either.
func loopbackAddresses(port int) []string {
	p := strconv.Itoa(port)
	addresses := []string{net.JoinHostPort("127.0.0.1", p)}
	if hasIPv6Loopback() {
		addresses = append(addresses, net.JoinHostPort("::1", p))
	}
	return addresses
}

func hasIPv6Loopback() bool {
	addrs, err := net.InterfaceAddrs()
	if err != nil {
		return false
	}
	for _, a := range addrs {
		if n, ok := a.(*net.IPNet); ok && n.IP.Equal(net.IPv6loopback) {
			return true
		}
	}
	return false
}

// Limits returns the connection and request limits.
func Limits(c *config.Broker) server.Limits {
	idle := time.Duration(c.ConnectionsMaxIdleMs) * time.Millisecond
	if c.ConnectionsMaxIdleMs < 0 {
		idle = time.Duration(config.LongestWaitMs) * time.Millisecond
	}
	listeners := map[string]server.ListenerLimits{}
	for name, l := range c.ListenerLimits {
		listeners[name] = server.ListenerLimits{Connections: noneIfZero(l.MaxConnections), ConnectionCreationPerSecond: max(l.MaxConnectionCreationRate, 1)}
	}
	return server.Limits{
		FrameBytes:                  c.SocketRequestMaxBytes,
		QueuedBytes:                 c.QueuedMaxRequestBytes,
		Connections:                 min(noneIfZero(c.MaxConnections), vfs.FilesOfConnections()),
		ConnectionsPerIP:            noneIfZero(c.MaxConnectionsPerIP),
		ConnectionsPerIPOverrides:   c.MaxConnectionsPerIPOverrides,
		ConnectionCreationPerSecond: max(c.MaxConnectionCreationRate, 1), // Kafka delays no connection for more than a second
		IdleTimeout:                 idle,
		Listeners:                   listeners,
	}
}

// noneIfZero converts Kafka's limit 0 (no connections) to the server's -1; there, 0 means
// unlimited.
func noneIfZero(bound int) int {
	if bound == 0 {
		return -1
	}
	return bound
}
