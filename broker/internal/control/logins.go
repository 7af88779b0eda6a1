package control

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"sluice/broker/config"
	"sluice/broker/internal/audit"
	"sluice/broker/internal/authn"
	"sluice/broker/internal/authz"
	"sluice/internal/acl"
)

// Security is the part of a node that authenticates, authorizes and audits callers.
type Security struct {
	Authenticator *authn.Authenticator
	Authorizer    *authz.Authorizer
	Audit         *audit.Log
	Started       bool // until then, the credentials in the metadata are missing or stale
	// BrokersAuthenticate is set if a registered broker has a listener that may require a login. It
	// matters on a controller, which has no client listener of its own.
	BrokersAuthenticate bool
}

var errInvalidCredentials = &refusal{http.StatusUnauthorized, "login failed: invalid credentials"}

var errStarting = &refusal{http.StatusServiceUnavailable, "the node is starting and cannot check credentials yet"}

// Logins authenticates callers as one Kafka listener would. It is safe for concurrent use.
type Logins struct {
	listener config.Listener
	node     func() Security
	attempts *attempts
	sessions sessions
}

// NewLogins selects the listener by sluice.admin.listener.name. The default is the first listener
// for clients that authenticates, and the inter-broker listener only if there is no other.
func NewLogins(c *config.Broker, node func() Security) (*Logins, error) {
	name := c.AdminListenerName()
	candidates := slices.DeleteFunc(slices.Clone(c.Listeners), func(l config.Listener) bool {
		if name != "" {
			return !strings.EqualFold(l.Name, name)
		}
		return l.Controller && c.IsBroker
	})
	if len(candidates) == 0 && name != "" {
		return nil, fmt.Errorf("sluice.admin.listener.name=%s: this node has no such listener", name)
	}
	rank := func(l config.Listener) (rank int) {
		if l.SecurityProtocol.UsesSASL() || clientAuth(c, l) != "none" {
			rank += 2
		}
		if l.Name != c.InterBrokerListenerName {
			rank++
		}
		return rank
	}
	l := &Logins{node: node, attempts: newAttempts()}
	if len(candidates) > 0 {
		l.listener = slices.MaxFunc(candidates, func(a, b config.Listener) int { return rank(a) - rank(b) })
	}
	return l, nil
}

// Listener returns the name of the selected listener.
func (l *Logins) Listener() string { return l.listener.Name }

// credentials are a user and a password, or an access token.
type credentials struct {
	User     string `json:"user"`
	Password string `json:"password"`
	Token    string `json:"token"`
}

// A login is a caller that has proved its identity.
type login struct {
	authn.Login
	session context.Context // ends with the browser session; nil for other logins
}

// methods names the credentials that the listener accepts.
func (l *Logins) methods(c *config.Broker) []string {
	methods := []string{}
	passwords, tokens := l.node().Authenticator.Accepts(l.listener.Name)
	if passwords {
		methods = append(methods, "password")
	}
	if tokens {
		methods = append(methods, "token")
	}
	if l.listener.SecurityProtocol == config.SSL && clientAuth(c, l.listener) != "none" {
		methods = append(methods, "certificate")
	}
	return methods
}

// identify checks the credentials of a request. If it has none, the login has no user.
func (l *Logins) identify(c *config.Broker, r *http.Request) (login, error) {
	if l.listener.SecurityProtocol == config.SSL && hasCertificate(r) {
		return l.check(c, r, claim{"TLS", string(r.TLS.VerifiedChains[0][0].RawSubject)}, func(a *authn.Authenticator) (found authn.Login, err error) {
			found.User, err = a.CertificateUser(l.listener.Name, r.TLS.VerifiedChains[0][0])
			return found, err
		})
	}
	if !l.listener.SecurityProtocol.UsesSASL() {
		return login{}, nil
	}
	// The cookie comes first, because a proxy with its own login forwards its Authorization header.
	node, id := l.node(), sessionID(c, r)
	if id != "" && !node.Started {
		return login{}, errStarting
	}
	if found, ok := l.sessions.find(id, node.Authenticator); ok {
		return found, l.checkConnection(c, r)
	}
	if header := r.Header.Get("Authorization"); header != "" {
		var given credentials
		given.User, given.Password, _ = r.BasicAuth()
		if scheme, token, _ := strings.Cut(header, " "); strings.EqualFold(scheme, "Bearer") {
			given.Token = strings.TrimSpace(token)
		}
		return l.checkCredentials(c, r, given)
	}
	return login{}, nil
}

func (l *Logins) checkCredentials(c *config.Broker, r *http.Request, given credentials) (login, error) {
	if given.Token != "" {
		return l.check(c, r, claim{"Bearer", given.Token}, func(a *authn.Authenticator) (authn.Login, error) {
			return a.CheckToken(r.Context(), l.listener.Name, given.Token)
		})
	}
	return l.check(c, r, claim{"Basic", given.User}, func(a *authn.Authenticator) (authn.Login, error) {
		return a.CheckPassword(l.listener.Name, given.User, given.Password)
	})
}

// check runs verify within the limit on failed logins. The cause of a failure goes only to the log.
func (l *Logins) check(c *config.Broker, r *http.Request, claimed claim, verify func(*authn.Authenticator) (authn.Login, error)) (found login, err error) {
	if err := l.checkConnection(c, r); err != nil {
		return login{}, err
	}
	node := l.node()
	if !node.Started {
		return login{}, errStarting
	}
	err = l.attempts.try(r.Context(), remoteAddr(r), claimed, func() (err error) {
		found.Login, err = verify(node.Authenticator)
		return err
	})
	if err == nil {
		return found, nil
	}
	node.Authenticator.LogFailure(actor(r, found.User), claimed.mechanism, err)
	if errors.Is(err, errTooManyFailures) {
		return login{}, err
	}
	return login{}, errInvalidCredentials
}

// checkConnection requires of the HTTP connection what the listener requires of its own.
func (l *Logins) checkConnection(c *config.Broker, r *http.Request) error {
	switch {
	case isLoopback(l.listener.Host) && !isLocal(r):
		return fmt.Errorf("listener %s accepts logins only from its own host", l.listener.Name)
	case l.listener.SecurityProtocol.UsesTLS() && r.TLS == nil && !isLocal(r):
		return errors.New("logins need TLS: use https:// on this port")
	case clientAuth(c, l.listener) == "required" && !hasCertificate(r):
		return errors.New("logins need https:// and a client certificate")
	}
	return nil
}

func hasCertificate(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

func actor(r *http.Request, user string) audit.Actor {
	return audit.Actor{Principal: acl.UserNamed(user), Host: remoteAddr(r), Listener: "admin", Request: r.Method + " " + r.URL.Path}
}
