// Package guard enforces the admin port's access rule: a caller may do no more than it could as a
// Kafka client, anonymous or logged in.
//
// Every route that reads or changes cluster data must be wrapped in Guard.Require or
// Guard.AsCaller. A Guard reads the live configuration on each request, and is safe for concurrent use.
package guard

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"

	"sluice/broker/config"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/web"
	"sluice/broker/web/login"
	"sluice/internal/auth/acl"
)

// Access is what a route lets its caller do. Each level includes those before it.
type Access int

// The access levels.
const (
	Read    Access = iota // read records, groups or configs
	Write                 // produce, alter configs or disturb clients
	Destroy               // delete topics or records, or discard data wholesale
)

// Security is the part of a node that authenticates, authorizes and audits callers.
type Security struct {
	Authenticator *authn.Authenticator
	Authorizer    *authz.Authorizer // nil allows everything
	Audit         *audit.Log
	Started       bool // until then, the credentials in the metadata are missing or stale
	// BrokersAuthenticate is set only on a controller, which has no client listener of its own, if a
	// broker has a listener that may require a login.
	BrokersAuthenticate bool
	BoundHosts          map[string][]string // the IP addresses of each listener
}

// Options are the dependencies of a Guard. It calls the functions for each request.
type Options struct {
	Address  string // of the port, as configured
	Config   func() *config.Broker
	Security func() Security
}

// Guard decides which requests are allowed. Its copies share their sessions and limits.
type Guard struct {
	options    Options
	logins     *login.Checker
	writeError web.ErrorWriter
}

// New returns a guard that refuses in plain text. Its logins are those of the listener that static
// names in sluice.admin.listener.name, or else of the default one.
func New(static *config.Broker, o Options) (Guard, error) {
	name := static.AdminListenerName()
	listener, ok := login.SelectListener(static, name)
	if !ok && name != "" {
		return Guard{}, fmt.Errorf("sluice.admin.listener.name=%s: this node has no such listener", name)
	}
	logins := login.NewChecker(login.Options{
		Port: "admin", Listener: listener, Config: o.Config,
		Authenticator: func() (*authn.Authenticator, bool) {
			node := o.Security()
			return node.Authenticator, node.Started
		},
	})
	return Guard{options: o, logins: logins, writeError: http.Error}, nil
}

// WithErrors returns a copy that writes its refusals in the format of an API.
func (g Guard) WithErrors(write web.ErrorWriter) Guard {
	g.writeError = write
	return g
}

// Listener returns the name of the listener whose certificate and accounts the port uses.
func (g Guard) Listener() string { return g.logins.Listener().Name }

// Require serves a route that acts on the whole cluster, and audits its changes. With an authorizer
// the caller needs ALTER on the cluster, with which it could grant itself any other access.
func (g Guard) Require(access Access, next http.Handler) http.Handler {
	return g.AsCaller(access, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		node := g.options.Security()
		caller := CallerOf(r.Context())
		by := g.logins.Actor(r, caller.User, caller.Groups)
		if !caller.Unrestricted && !node.Authorizer.Authorize(by, acl.Alter.OnCluster()).Allowed {
			g.refuse(w, r, fmt.Errorf("%s needs the ALTER permission on the cluster", by.Principal))
			return
		}
		status := web.ServeAndObserve(next, w, r)
		if !isRead(r) && status < http.StatusBadRequest {
			node.Audit.Change(by, r.URL.Path, "")
		}
	}))
}

// AsCaller serves a route that authorizes each resource itself, as CallerOf its request. The
// request's context ends when the caller's login does.
func (g Guard) AsCaller(access Access, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		c := g.options.Config()
		found, err := g.admit(c, r, access)
		if err != nil {
			g.refuse(w, r, err)
			return
		}
		caller := Caller{
			User: cmp.Or(found.User, AnonymousUser), Groups: found.Groups, TokenAuthenticated: found.TokenAuthenticated,
			Addr: web.PeerAddr(r), Unrestricted: isUnrestricted(c, r),
		}
		ctx, cancel := found.Bound(context.WithValue(r.Context(), callerKey{}, caller))
		defer cancel()
		next.ServeHTTP(w, r.WithContext(ctx))
	})
}

// admit returns the caller's login, which is zero for an anonymous one. It applies no ACL. The steps:
//
//  1. The rules for web pages. They come first, so that a foreign page can neither use its visitor's
//     cookie nor use up its visitor's login attempts.
//  2. The caller's identity.
//  3. The access level. It comes last, so that only an admitted caller learns of the configuration.
func (g Guard) admit(c *config.Broker, r *http.Request, access Access) (login.Login, error) {
	if err := g.checkOrigin(c, r, isRead(r)); err != nil {
		return login.Login{}, err
	}
	found, err := g.identify(c, r)
	if err != nil {
		return login.Login{}, err
	}
	if access >= Destroy && !c.DeleteTopicEnable && !isUnrestricted(c, r) {
		return login.Login{}, restricted("delete.topic.enable is false")
	}
	return found, nil
}

// identify ignores credentials on an open node, which may have no accounts to check them against.
// Elsewhere, wrong credentials are refused even if an anonymous caller would be admitted.
func (g Guard) identify(c *config.Broker, r *http.Request) (login.Login, error) {
	if g.isOpen(c, r) {
		return login.Login{}, nil
	}
	found, err := g.logins.Identify(r)
	if err != nil || found.User != "" {
		return found, err
	}
	return login.Login{}, g.admitAnonymous(c, r)
}

func restricted(reason string) error {
	return errors.New("the admin port allows no more than a Kafka client could do, and " +
		reason + "; the operator can lift this rule with sluice.admin.unrestricted=true")
}

func isRead(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }
