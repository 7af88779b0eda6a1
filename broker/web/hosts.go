package web

// A web page can point its own host name at a node, and then read its responses (DNS rebinding).

import (
	"net/netip"
	"slices"
	"strings"

	"sluice/broker/config"
)

// TrustsHost reports whether a host cannot be rebound, or was named by the operator. address is the
// port's own.
func TrustsHost(c *config.Broker, address, host string) bool {
	if _, err := netip.ParseAddr(host); err == nil || host == "localhost" || strings.HasSuffix(host, ".localhost") {
		return true
	}
	is := func(name string) bool { return host != "" && HostOf(name) == host }
	return is(address) || slices.ContainsFunc(c.AdminTrustedHosts, is) ||
		slices.ContainsFunc(c.AdvertisedListeners, func(l config.Listener) bool { return is(l.Host) })
}

// IsSingleLabel reports whether the host has no dot, like a container's name. Only the local network
// resolves such a name, so no site on the internet can rebind it.
func IsSingleLabel(host string) bool { return host != "" && !strings.Contains(host, ".") }
