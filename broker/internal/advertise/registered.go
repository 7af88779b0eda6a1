package advertise

import (
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"sluice/broker/config"
)

// BrokerEndpoints returns the advertised listeners to register in the cluster metadata, with
// wildcard hosts resolved. Other nodes connect to these and pass them to their clients.
func BrokerEndpoints(c *config.Broker, advertised []config.Listener) []config.Listener {
	listeners := slices.Clone(advertised)
	for i, l := range listeners {
		switch {
		case !l.Wildcard():
		case onOneMachine(c):
			listeners[i].Host = "localhost" // the host name may not resolve
		default:
			listeners[i] = withHostName(l)
		}
	}
	return listeners
}

// ControllerEndpoints returns the controller listeners among listeners, with wildcard hosts
// resolved.
func ControllerEndpoints(listeners []config.Listener) []config.Listener {
	var endpoints []config.Listener
	for _, l := range listeners {
		if l.Controller {
			endpoints = append(endpoints, withHostName(l))
		}
	}
	return endpoints
}

// withHostName replaces a wildcard host with the machine's host name.
func withHostName(l config.Listener) config.Listener {
	if !l.Wildcard() {
		return l
	}
	l.Host = "localhost"
	if name, err := os.Hostname(); err == nil {
		l.Host = name
	}
	return l
}

// onOneMachine reports whether the controllers are reachable only over loopback, which implies that
// all nodes run on this machine.
func onOneMachine(c *config.Broker) bool {
	for _, v := range c.ControllerQuorumVoters {
		if !isLoopback(v.Host) {
			return false
		}
	}
	if len(c.ControllerQuorumVoters) > 0 {
		return true
	}
	for _, server := range c.ControllerQuorumBootstrapServers {
		if host, _, err := net.SplitHostPort(server); err != nil || !isLoopback(host) {
			return false
		}
	}
	for _, l := range c.Listeners { // a dynamic quorum advertises these
		if l.Controller && !isLoopback(l.Host) {
			return false
		}
	}
	return true
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return err == nil && ip.IsLoopback() || strings.EqualFold(host, "localhost")
}
