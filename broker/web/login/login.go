// Package login authenticates the callers of an HTTP port as one Kafka listener would: by password,
// access token or client certificate, or by the cookie of an earlier login.
//
// Unlike a Kafka connection, every HTTP request brings its credentials again, so a Checker caches the
// passwords that it has verified. It delays a failure as the listener does, and locks nobody out: an
// instance with an old password often has the same address as one with the new password.
//
// It runs on the requests' goroutines; the cache and the sessions each have their own lock, and none
// is held while credentials are verified.
//
// A refusal is an error, with a status from web.Errorf unless it is 403. The caller writes the response.
package login

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"sluice/broker/config"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/web"
	"sluice/internal/auth/acl"
)

// The refusals of credentials. The cause of a failure goes only to the log.
var (
	ErrInvalid = web.Errorf(http.StatusUnauthorized, "login failed: invalid credentials")

	errStarting = web.Errorf(http.StatusServiceUnavailable, "the node is starting and cannot check credentials yet")
)

// The mechanisms, as the audit log names them.
const (
	byPassword    = "Basic"
	byToken       = "Bearer"
	byCertificate = "TLS"
)

// Options are the dependencies of a Checker. It calls the functions for each request, because the
// port outlives a restart of the node.
type Options struct {
	Port     string          // in the audit log, such as "admin"
	Listener config.Listener // whose accounts and conditions apply
	Config   func() *config.Broker
	// Authenticator also reports whether the node has started. Until then, the credentials in its
	// metadata are missing or stale.
	Authenticator func() (a *authn.Authenticator, started bool)
}

// Checker authenticates the callers of one port. It is safe for concurrent use.
type Checker struct {
	options   Options
	passwords *passwordCache
	sessions  sessions
}

// NewChecker returns a Checker without sessions or cached passwords.
func NewChecker(o Options) *Checker {
	return &Checker{options: o, passwords: newPasswordCache()}
}

// Credentials are a user and a password, or an access token.
type Credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Token    string `json:"token"`
}

// A Login is a caller that has proved its identity. In the zero Login, User is empty.
type Login struct {
	authn.Login
	session context.Context // ends with the browser session; nil for other logins
}

// HasSession reports whether the login is that of a cookie, and so ends with EndSession.
func (l Login) HasSession() bool { return l.session != nil }

// Bound returns a context that ends when the login does, so that a stream cannot outlive it.
func (l Login) Bound(parent context.Context) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(parent)
	stop := func() bool { return false }
	if l.session != nil {
		stop = context.AfterFunc(l.session, cancel)
	} else if l.Lifetime > 0 {
		stop = time.AfterFunc(l.Lifetime, cancel).Stop
	}
	return ctx, func() {
		stop()
		cancel()
	}
}

// Listener returns the listener whose accounts apply.
func (c *Checker) Listener() config.Listener { return c.options.Listener }

// Methods names the credentials that the listener accepts. It is never nil.
func (c *Checker) Methods() []string {
	listener := c.options.Listener
	authenticator, _ := c.options.Authenticator()
	passwords, tokens := authenticator.Accepts(listener.Name)
	methods := []string{}
	if passwords {
		methods = append(methods, "password")
	}
	if tokens {
		methods = append(methods, "token")
	}
	if listener.SecurityProtocol == config.SSL && clientAuth(c.options.Config(), listener) != "none" {
		methods = append(methods, "certificate")
	}
	return methods
}

// AdmitsAnonymous reports whether a caller without credentials may go on. Beside a listener that
// requires a login, an open one is usually for the nodes alone, so it counts only if the operator has
// chosen it for this port.
func (c *Checker) AdmitsAnonymous(chosen bool) bool {
	settings := c.options.Config()
	deciding := []config.Listener{c.options.Listener}
	if !chosen {
		deciding = append(deciding, ClientListeners(settings)...)
	}
	return !slices.ContainsFunc(deciding, func(l config.Listener) bool { return RequiredBy(settings, l) })
}

// Actor returns the user behind a request, for the authorizer and the audit log.
func (c *Checker) Actor(r *http.Request, user string, groups *acl.Groups) audit.Actor {
	return audit.Actor{
		Principal: acl.UserNamed(user), Groups: groups, Host: web.PeerAddr(r), Listener: c.options.Port, Request: r.Method + " " + r.URL.Path,
	}
}

// Identify checks the credentials of a request. If it has none, the result is the zero Login.
func (c *Checker) Identify(r *http.Request) (Login, error) {
	// As in Kafka, a certificate names the user only on a listener without SASL.
	protocol := c.options.Listener.SecurityProtocol
	if protocol == config.SSL && hasCertificate(r) {
		return c.checkCertificate(r)
	}
	if !protocol.UsesSASL() {
		return Login{}, nil
	}
	// The cookie comes first, because a proxy with its own login forwards its Authorization header.
	found, err := c.resumeSession(r)
	header := r.Header.Get("Authorization")
	if err != nil || found.User != "" || header == "" {
		return found, err
	}
	var given Credentials
	given.User, given.Password, _ = r.BasicAuth() // empty credentials fail the check
	if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
		given.Token = strings.TrimSpace(token)
	}
	return c.checkCredentials(r, given)
}

func (c *Checker) checkCertificate(r *http.Request) (Login, error) {
	certificate := r.TLS.VerifiedChains[0][0]
	return c.check(r, byCertificate, func(a *authn.Authenticator) (authn.Login, error) {
		user, err := a.CertificateUser(c.options.Listener.Name, certificate)
		return authn.Login{User: user}, err
	})
}

func (c *Checker) checkCredentials(r *http.Request, given Credentials) (Login, error) {
	listener := c.options.Listener.Name
	if given.Token != "" {
		return c.check(r, byToken, func(a *authn.Authenticator) (authn.Login, error) {
			return a.CheckToken(r.Context(), listener, given.Token)
		})
	}
	return c.check(r, byPassword, func(a *authn.Authenticator) (authn.Login, error) {
		return c.passwords.check(r.Context(), a, listener, given.User, given.Password)
	})
}

// check runs verify, and audits and delays a failure. The conditions that do not depend on the
// credentials come first, so that they do not reveal whether the credentials were right.
func (c *Checker) check(r *http.Request, mechanism string, verify func(*authn.Authenticator) (authn.Login, error)) (Login, error) {
	if err := checkConnection(c.options.Config(), c.options.Listener, r); err != nil {
		return Login{}, err
	}
	authenticator, started := c.options.Authenticator()
	if !started {
		return Login{}, errStarting
	}
	found, err := verify(authenticator)
	if err == nil {
		return Login{Login: found}, nil
	}
	authenticator.LogFailure(c.Actor(r, found.User, nil), mechanism, err)
	authenticator.DelayFailure(r.Context(), c.options.Listener.Name)
	if errors.Is(err, authn.ErrTokenEnded) { // the caller has proved that the token was its own
		return Login{}, err
	}
	return Login{}, ErrInvalid
}
