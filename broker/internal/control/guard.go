// Package control implements the admin port's control routes and the rule that guards them: the
// admin port has no authentication, so it allows no more than an anonymous Kafka client could do.
//
// Every route that reads or changes cluster data must be wrapped in Guard.Require. A Guard has no
// state and reads the live configuration on each request.
package control

import (
	"errors"
	"net"
	"net/http"
	"net/netip"
	"slices"
	"strings"

	"sluice/broker/config"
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
	Address string // of the admin port, as configured
}

// Require serves a route only to callers that Check allows.
func (g Guard) Require(access Access, next http.Handler) http.Handler {
	return forbidding(func(r *http.Request) error { return g.Check(r, access) }, next)
}

// Check returns why the request may not have the access, or nil.
func (g Guard) Check(r *http.Request, access Access) error {
	// A page can make a GET that does not look like a browser's, so reads always need a trusted Host.
	if err := g.checkOrigin(r, r.Method == http.MethodGet || r.Method == http.MethodHead); err != nil {
		return err
	}
	c := g.Config()
	var reason string
	switch {
	case c.AdminUnrestricted:
		return nil
	case c.AuthorizerClassName != "":
		reason = "an authorizer is configured"
	case !hasAnonymousListener(c, isLocal(r)):
		reason = "no listener accepts unauthenticated clients from your address"
	case access >= Destroy && !c.DeleteTopicEnable:
		reason = "delete.topic.enable is false"
	default:
		return nil
	}
	return errors.New("the admin port allows no more than an anonymous Kafka client could do, and " +
		reason + "; the operator can lift this rule with sluice.admin.unrestricted=true")
}

// hasAnonymousListener reports whether the caller could connect without credentials. Controller
// listeners count only on a node that has no others. Unknown protocols count as authenticated.
func hasAnonymousListener(c *config.Broker, localCaller bool) bool {
	return slices.ContainsFunc(c.Listeners, func(l config.Listener) bool {
		if l.Controller && c.IsBroker || isLoopback(l.Host) && !localCaller {
			return false
		}
		if l.SecurityProtocol == config.SSL {
			auth := strings.ToLower(c.SSL(l.Name).ClientAuth)
			return auth == "none" || auth == "requested"
		}
		return l.SecurityProtocol == config.Plaintext
	})
}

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

func forbidding(check func(*http.Request) error, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if err := check(r); err != nil {
			http.Error(w, err.Error(), http.StatusForbidden)
			return
		}
		next.ServeHTTP(w, r)
	})
}
