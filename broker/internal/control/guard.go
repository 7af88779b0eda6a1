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
	// A page can make a GET that does not look like a browser's, so reads always need a trusted Host.
	if err := g.checkOrigin(r, isRead(r)); err != nil {
		return login{}, err
	}
	c := g.Config()
	if !isOpen(c, r) {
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

// isOpen reports whether a login would make no difference to the caller. Controller listeners count
// only on a node that has no others.
func isOpen(c *config.Broker, r *http.Request) bool {
	return c.AdminUnrestricted || c.AuthorizerClassName == "" && slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		return (!l.Controller || !c.IsBroker) && acceptsAnonymous(c, l, r)
	})
}

// admitAnonymous decides about a caller without credentials on a node that is not open. Only the
// admin port's own listener counts: many clusters make User:ANONYMOUS a super user for the sake of a
// plaintext inter-broker listener behind a firewall.
func (g Guard) admitAnonymous(c *config.Broker, r *http.Request) error {
	if g.Logins != nil {
		if acceptsAnonymous(c, g.Logins.listener, r) {
			return nil
		}
		if methods := g.Logins.methods(c); len(methods) > 0 {
			return &refusal{http.StatusUnauthorized, "login required: present a " + strings.Join(methods, " or a ")}
		}
	}
	return restricted("no listener accepts unauthenticated clients from your address")
}

func restricted(reason string) error {
	return errors.New("the admin port allows no more than a Kafka client could do, and " +
		reason + "; the operator can lift this rule with sluice.admin.unrestricted=true")
}

// acceptsAnonymous reports whether the caller could connect to the listener without credentials.
func acceptsAnonymous(c *config.Broker, l config.Listener, r *http.Request) bool {
	if isLoopback(l.Host) && !isLocal(r) {
		return false
	}
	return l.SecurityProtocol == config.Plaintext || l.SecurityProtocol == config.SSL && clientAuth(c, l) != "required"
}

func clientAuth(c *config.Broker, l config.Listener) string {
	if !l.SecurityProtocol.UsesTLS() {
		return "none"
	}
	return strings.ToLower(c.SSL(l.Name).ClientAuth)
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

// isLocal reports whether the request came from this host.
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
