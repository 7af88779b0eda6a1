package guard

import (
	"net"
	"net/http"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/broker/web"
	"sluice/broker/web/login"
)

// isOpen reports whether a login would make no difference to the caller.
func (g Guard) isOpen(c *config.Broker, r *http.Request) bool {
	switch {
	case isUnrestricted(c, r):
		return true
	case c.AuthorizerClassName != "", g.isRemoteOnSecuredNode(c, r):
		return false
	}
	// Either the caller is local or nobody logs in. So the peer decides, not the caller: a proxy on
	// this host may publish a dev broker that listens on loopback.
	return slices.ContainsFunc(login.ClientListeners(c), func(l config.Listener) bool {
		return g.acceptsAnonymous(c, l, r, web.PeerIsLocal(r))
	})
}

// admitAnonymous decides about a caller without credentials on a node that is not open. Only the
// admin port's own listener counts: many clusters make User:ANONYMOUS a super user for the sake of a
// plaintext inter-broker listener behind a firewall.
func (g Guard) admitAnonymous(c *config.Broker, r *http.Request) error {
	// An operator who names the listener has chosen its rules for the port.
	needsLogin := g.isRemoteOnSecuredNode(c, r) && c.AdminListenerName() == ""
	if !needsLogin && g.acceptsAnonymous(c, g.logins.Listener(), r, web.CallerIsLocal(r)) {
		return nil
	}
	if methods := g.logins.Methods(); len(methods) > 0 {
		return web.Errorf(http.StatusUnauthorized, "login required: present a %s", strings.Join(methods, " or a "))
	}
	if l := g.logins.Listener(); login.OnlyKerberos(c, l) {
		return restricted("listener " + l.Name + " has only Kerberos logins, which this port cannot check")
	}
	if needsLogin {
		return restricted("clients of this cluster log in, but this node has no listener that could check your login")
	}
	return restricted("no listener accepts unauthenticated clients from your address")
}

// isRemoteOnSecuredNode reports whether the caller is remote, and some client listener requires a login.
// The listeners beside such a one are usually for the nodes alone, and rely on a firewall that the
// admin port would bypass.
func (g Guard) isRemoteOnSecuredNode(c *config.Broker, r *http.Request) bool {
	if web.CallerIsLocal(r) {
		return false
	}
	return g.options.Security().BrokersAuthenticate ||
		slices.ContainsFunc(login.ClientListeners(c), func(l config.Listener) bool { return login.RequiredBy(c, l) })
}

// acceptsAnonymous reports whether a caller could connect to the listener without credentials.
func (g Guard) acceptsAnonymous(c *config.Broker, l config.Listener, r *http.Request, local bool) bool {
	return (local || !web.IsLoopback(l.Host) && g.reaches(l, r)) && !login.RequiredBy(c, l)
}

// reaches reports whether the request's peer could connect to the listener. The port may be bound to
// all interfaces, and so be on a network from which the operator has kept the listener away.
func (g Guard) reaches(l config.Listener, r *http.Request) bool {
	if l.Wildcard() || web.PeerIsLocal(r) {
		return true
	}
	own, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	// The listener's host may be a name with an address on each network, of which only one is bound.
	return ok && slices.Contains(g.options.Security().BoundHosts[l.Name], web.HostOf(own.String()))
}
