// Package control implements the admin port's control routes and the rule that guards them: a
// caller may do no more than it could as a Kafka client, anonymous or logged in.
//
// Every route that reads or changes cluster data must be wrapped in Guard.Require or
// Guard.AsCaller. A Guard reads the live configuration on each request.
package control

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/internal/acl"
)

// Access is what a route lets its caller do. Each level includes those before it.
type Access int

// The access levels.
const (
	Read    Access = iota // read records, groups or configs
	Write                 // produce, alter configs or disturb clients
	Destroy               // delete topics, or discard their data wholesale
)

// Guard decides which admin requests are allowed.
type Guard struct {
	Config  func() *config.Broker
	Address string  // of the admin port, as configured
	Logins  *Logins // nil admits only anonymous callers
}

// Require serves a route that acts on the whole cluster, and audits its changes. With an authorizer
// the caller needs ALTER on the cluster, with which it could grant itself any other access.
func (g Guard) Require(access Access, next http.Handler) http.Handler {
	return g.AsCaller(access, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var node Security
		if g.Logins != nil {
			node = g.Logins.node()
		}
		caller := CallerOf(r.Context())
		by := actor(r, caller.User)
		switch {
		case !caller.Unrestricted && !node.Authorizer.Authorize(by, acl.Alter.OnCluster()).Allowed:
			refuse(w, r, fmt.Errorf("%s needs the ALTER permission on the cluster", by.Principal))
		case isRead(r):
			next.ServeHTTP(w, r)
		default:
			outcome := &outcomeRecorder{ResponseWriter: w}
			if next.ServeHTTP(outcome, r); !outcome.failed {
				node.Audit.Change(by, r.URL.Path, "")
			}
		}
	}))
}

// AsCaller serves a route that authorizes each resource itself, as CallerOf its request.
func (g Guard) AsCaller(access Access, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		found, err := g.admit(r, access)
		if err != nil {
			refuse(w, r, err)
			return
		}
		found.serve(Caller{
			User: cmp.Or(found.User, AnonymousUser), TokenAuthenticated: found.TokenAuthenticated,
			Addr: remoteAddr(r), Unrestricted: g.Config().AdminUnrestricted,
		}, next, w, r)
	})
}

// Check returns why AsCaller would refuse the request, or nil. It does not apply ACLs.
func (g Guard) Check(r *http.Request, access Access) error {
	_, err := g.admit(r, access)
	return err
}

func (g Guard) admit(r *http.Request, access Access) (found login, err error) {
	if err := g.checkOrigin(r, isRead(r)); err != nil {
		return login{}, err
	}
	c := g.Config()
	if !g.isOpen(c, r) {
		if g.Logins != nil {
			found, err = g.Logins.identify(c, r)
		}
		if err == nil && found.User == "" {
			err = g.admitAnonymous(c, r)
		}
	}
	if err == nil && access >= Destroy && !c.DeleteTopicEnable && !c.AdminUnrestricted {
		err = restricted("delete.topic.enable is false")
	}
	return found, err
}

// isOpen reports whether a login would make no difference to the caller.
func (g Guard) isOpen(c *config.Broker, r *http.Request) bool {
	switch {
	case c.AdminUnrestricted:
		return true
	case c.AuthorizerClassName != "", isRemote(r) && g.clientsLogIn(c):
		return false
	}
	// No remote caller is kept out by a login here, so a proxy on this host may publish the node.
	return slices.ContainsFunc(clientListeners(c), func(l config.Listener) bool { return acceptsAnonymous(c, l, isLocal(r)) })
}

// clientsLogIn reports whether any client listener requires a login. The listeners beside such a one
// are usually for the nodes alone, and rely on a firewall that the admin port would bypass.
func (g Guard) clientsLogIn(c *config.Broker) bool {
	if !c.IsBroker && g.Logins != nil && g.Logins.node().BrokersAuthenticate {
		return true
	}
	return slices.ContainsFunc(clientListeners(c), func(l config.Listener) bool { return requiresLogin(c, l) })
}

// clientListeners includes controller listeners only on a node that has no others.
func clientListeners(c *config.Broker) []config.Listener {
	return slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool { return l.Controller && c.IsBroker })
}

// admitAnonymous decides about a caller without credentials on a node that is not open. Only the
// admin port's own listener counts: many clusters make User:ANONYMOUS a super user for the sake of a
// plaintext inter-broker listener behind a firewall.
func (g Guard) admitAnonymous(c *config.Broker, r *http.Request) error {
	if g.Logins != nil {
		mayBeAnonymous := !isRemote(r) || !g.clientsLogIn(c) || c.AdminListenerName() != ""
		if mayBeAnonymous && acceptsAnonymous(c, g.Logins.listener, !isRemote(r)) {
			return nil
		}
		if methods := g.Logins.methods(c); len(methods) > 0 {
			return &refusal{http.StatusUnauthorized, "login required: present a " + strings.Join(methods, " or a ")}
		}
	}
	if isRemote(r) && g.clientsLogIn(c) {
		return restricted("clients of this cluster log in, but this node has no listener that could check your login")
	}
	return restricted("no listener accepts unauthenticated clients from your address")
}

func restricted(reason string) error {
	return errors.New("the admin port allows no more than a Kafka client could do, and " +
		reason + "; the operator can lift this rule with sluice.admin.unrestricted=true")
}

// acceptsAnonymous reports whether a caller could connect to the listener without credentials.
func acceptsAnonymous(c *config.Broker, l config.Listener, local bool) bool {
	return (local || !isLoopback(l.Host)) && !requiresLogin(c, l)
}

func requiresLogin(c *config.Broker, l config.Listener) bool {
	return l.SecurityProtocol.UsesSASL() || clientAuth(c, l) == "required"
}

func clientAuth(c *config.Broker, l config.Listener) string {
	if !l.SecurityProtocol.UsesTLS() {
		return "none"
	}
	return strings.ToLower(c.SSL(l.Name).ClientAuth)
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// proxyHeaders are the headers that proxies add. A caller that forges one only loses access.
var proxyHeaders = []string{"Forwarded", "Via", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto", "X-Real-Ip"}

// sidecarSources are the addresses from which Istio passes on the connections of other pods.
var sidecarSources = []netip.Addr{netip.MustParseAddr("127.0.0.6"), netip.MustParseAddr("::6")}

// isRemote reports whether the caller is on another host, or may be because a proxy passed the
// request on. nginx adds no header by default, but then it speaks HTTP/1.0, as hardly any client does.
func isRemote(r *http.Request) bool {
	return !isLocal(r) || !r.ProtoAtLeast(1, 1) || slices.Contains(sidecarSources, remoteAddr(r)) ||
		slices.ContainsFunc(proxyHeaders, func(name string) bool { return len(r.Header.Values(name)) > 0 })
}

// isLocal reports whether the connection came from this host.
func isLocal(r *http.Request) bool {
	remote := hostOf(r.RemoteAddr)
	local, ok := r.Context().Value(http.LocalAddrContextKey).(net.Addr)
	return isLoopback(remote) || ok && (local.Network() == "mem" || hostOf(local.String()) == remote)
}

func isLoopback(host string) bool {
	ip, err := netip.ParseAddr(host)
	return strings.EqualFold(host, "localhost") || err == nil && ip.IsLoopback()
}

// hostOf returns the canonical host of HOST or HOST:PORT.
func hostOf(address string) string {
	if host, _, err := net.SplitHostPort(address); err == nil {
		address = host
	}
	return strings.ToLower(strings.TrimSuffix(strings.Trim(address, "[]"), "."))
}
