// Package authn establishes who a client is: the server side of PLAIN, SCRAM, OAUTHBEARER and
// GSSAPI, the session state of a connection, TLS principals, JAAS, and this node's logins to other
// nodes.
//
// Invariants: New fails on a setting that it cannot honour. A Session admits only the login APIs
// until a mechanism has verified the client. No error or log line contains a password or a token.
//
// Concurrency: an Authenticator is immutable. A Session belongs to its connection's reader.
package authn

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn/bearer"
	"sluice/broker/security/username"
	"sluice/internal/auth/acl"
	"sluice/internal/auth/kerberos"
	"sluice/internal/auth/scram"
	"sluice/internal/clock"
)

const (
	mechanismPlain    = "PLAIN"
	mechanismBearer   = "OAUTHBEARER"
	mechanismKerberos = kerberos.Mechanism
	supported         = "PLAIN, SCRAM-SHA-256, SCRAM-SHA-512, OAUTHBEARER or GSSAPI"
)

// Identity is who a client has logged in as.
type Identity struct {
	User               string
	Groups             *acl.Groups   // of an OAuth token
	TokenAuthenticated bool          // by a delegation token
	Lifetime           time.Duration // of the login; 0 if it does not expire
}

// Options are the dependencies of an Authenticator.
type Options struct {
	Config        *config.Broker
	Environ       []string // KAFKA_OPTS may name a JAAS file; it or KRB5_CONFIG may name krb5.conf
	Credentials   func() Credentials
	Users         []StaticUser
	MetadataNowMs func() int64 // the clock of the timestamps in delegation tokens
	Clock         clock.Clock
	Log           *zap.Logger
	Audit         *audit.Log

	replays *kerberos.ReplayCache // of all listeners; set by New
}

// Authenticator holds the authentication settings of a node.
type Authenticator struct {
	listeners   map[string]*listener
	logins      map[string]sasl.Mechanism            // by the listener that this node dials
	scramUsers  []string                             // those of logins that use SCRAM; none if the node has no peers
	mappings    map[string]username.CertificateRules // by SSL listener
	credentials func() Credentials
	tokenNowMs  func() int64 // the clock of the timestamps in delegation tokens
	clock       clock.Clock
	audit       *audit.Log
}

type listener struct {
	name         string
	enabled      []string
	mechanisms   map[string]*mechanism
	failureDelay time.Duration
}

type mechanism struct {
	name     string
	lifetime time.Duration // 0: sessions never expire
	start    func() exchange

	checkPassword func(user, password string) (Login, bool) // PLAIN and SCRAM
	secret        secrets                                   // PLAIN and SCRAM
	validator     *bearer.Validator                         // OAUTHBEARER
}

// limit caps the lifetime of a login at connections.max.reauth.ms.
func (m *mechanism) limit(id Identity) Identity {
	if m.lifetime > 0 && (id.Lifetime == 0 || m.lifetime < id.Lifetime) {
		id.Lifetime = m.lifetime
	}
	id.Lifetime = min(id.Lifetime, millis(config.LongestWaitMs)) // clients convert it to nanoseconds
	return id
}

func millis(ms int64) time.Duration {
	return time.Duration(min(max(ms, 0), config.LongestWaitMs)) * time.Millisecond
}

// An exchange is the server side of one login attempt.
type exchange interface {
	// step consumes a token. It returns done once the client has proved its identity.
	step(ctx context.Context, token string) (challenge string, done bool, err error)
	// claimed is who the client says it is. It is verified once step has returned done.
	claimed() Identity
}

// New validates the settings of every listener that the node serves or dials, and loads the JWKS.
func New(ctx context.Context, o Options) (*Authenticator, error) {
	a := &Authenticator{listeners: map[string]*listener{}, logins: map[string]sasl.Mechanism{}, mappings: map[string]username.CertificateRules{}, clock: o.Clock}
	a.audit = o.Audit
	if a.audit == nil { // failed logins are always logged
		a.audit = audit.New(o.Log, o.Clock)
	}
	c := o.Config
	o.replays = new(kerberos.ReplayCache)
	var err error
	o.Credentials, err = o.withStaticUsers()
	if err != nil {
		return nil, err
	}
	a.credentials, a.tokenNowMs = o.Credentials, o.MetadataNowMs
	for _, l := range c.Listeners {
		if err = a.addMappingRules(c, l); err == nil && l.SecurityProtocol.UsesSASL() {
			a.listeners[l.Name], err = o.newListener(ctx, l.Name)
		}
		if err != nil {
			return nil, fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	if name := c.InterBrokerListenerName; c.IsBroker && a.listeners[name] != nil {
		if err := a.addLogin(o, name, c.SASL(name).InterBrokerMechanism); err != nil {
			return nil, fmt.Errorf("listener %s: sasl.mechanism.inter.broker.protocol: %w", name, err)
		}
	}
	if name := strings.ToUpper(c.ControllerListenerName()); c.ControllerSecurityProtocol.UsesSASL() {
		mechanism := c.SASL(name).ControllerMechanism
		if scram.Named(mechanism).Valid() && c.IsController && c.HasOtherControllers() {
			return nil, errors.New("sasl.mechanism.controller.protocol: controllers cannot use SCRAM with each other, " +
				"because they must elect a leader before they can read the credentials: use PLAIN, OAUTHBEARER or client certificates")
		}
		if err := a.addLogin(o, name, mechanism); err != nil {
			return nil, fmt.Errorf("listener %s: sasl.mechanism.controller.protocol: %w", name, err)
		}
	}
	return a, nil
}

func (a *Authenticator) addLogin(o Options, listener, mechanism string) (err error) {
	a.logins[listener], err = o.newLogin(listener, mechanism)
	if err != nil || !scram.Named(mechanism).Valid() || !o.Config.HasOtherControllers() {
		return err
	}
	modules, err := o.loginModules(listener, mechanism)
	user, _ := ownAccount(modules, mechanism)
	a.scramUsers = append(a.scramUsers, user)
	return err
}

// SCRAMLogins returns the users, of those stored in the cluster, as which the node logs in to others.
func SCRAMLogins(a *Authenticator) []string { return a.scramUsers }

// KeySets returns the key sets that need refreshing, by the name of their listener.
func (a *Authenticator) KeySets() map[string]*bearer.KeySet {
	all := map[string]*bearer.KeySet{}
	for name, l := range a.listeners {
		if m := l.mechanisms[mechanismBearer]; m != nil && m.validator.Keys != nil {
			all[name] = m.validator.Keys
		}
	}
	return all
}

// LogFailure records a failed login.
func (a *Authenticator) LogFailure(by audit.Actor, mechanism string, cause error) {
	a.audit.LoginFailed(by, mechanism, cause.Error())
}

// errUnusable marks a mechanism that is left out if the listener has another.
var errUnusable = errors.New("nobody can log in")

func (o Options) newListener(ctx context.Context, name string) (*listener, error) {
	settings := o.Config.SASL(name)
	if settings.MaxReceiveBytes <= 0 {
		return nil, errors.New("sasl.server.max.receive.size must be positive")
	}
	if err := checkResolved("delegation.token.secret.key", o.Config.DelegationTokens().Secret); err != nil {
		return nil, err
	}
	l := &listener{
		name: name, mechanisms: map[string]*mechanism{},
		failureDelay: millis(settings.FailureDelayMs),
	}
	var unusable error
	for _, enabled := range settings.EnabledMechanisms {
		switch m, err := o.newMechanism(ctx, name, enabled); {
		case errors.Is(err, errUnusable):
			unusable = errors.Join(unusable, err)
		case err != nil:
			return nil, err
		default:
			l.enabled, l.mechanisms[enabled] = append(l.enabled, enabled), m
		}
	}
	if len(l.enabled) == 0 {
		return nil, errors.Join(errors.New("sasl.enabled.mechanisms has no usable mechanism"), unusable)
	}
	if unusable != nil {
		o.Log.Warn("disabling SASL mechanism", zap.String("listener", name), zap.Error(unusable))
	}
	return l, nil
}

func (o Options) newMechanism(ctx context.Context, listener, name string) (*mechanism, error) {
	if name == mechanismKerberos {
		// GSSAPI is Kafka's default, which many configurations extend without setting it up. So no
		// fault in its settings stops a listener that has another mechanism.
		m, err := o.newKerberosMechanism(listener)
		if err != nil {
			return nil, fmt.Errorf("%w by GSSAPI: %w", errUnusable, err)
		}
		return m, nil
	}
	modules, err := o.loginModules(listener, name)
	if err != nil {
		return nil, err
	}
	settings := o.Config.Mechanism(listener, name)
	m := &mechanism{name: name, lifetime: millis(settings.MaxReauthMs)}
	switch name {
	case mechanismBearer:
		m.validator, err = o.newValidator(ctx, listener, modules)
		m.start = func() exchange { return &bearerExchange{validator: m.validator, clock: o.Clock} }
	case mechanismPlain:
		users := plainUsers(modules)
		if len(users) == 0 {
			return nil, fmt.Errorf(`%w by PLAIN: set %s=%s required user_NAME="PASSWORD";`, errUnusable, settings.JAASKey, plainModule)
		}
		m.start = func() exchange { return &plainExchange{users: users} }
		m.checkPassword = func(user, password string) (Login, bool) { return Login{}, users.match(user, password) }
		m.secret = plainSecrets(modules)
	default:
		variant := scram.Named(name)
		m.start = func() exchange { return newScramExchange(variant, o.account) }
		m.checkPassword = func(user, password string) (Login, bool) { return o.checkScramPassword(variant, user, password) }
		m.secret = o.tokenSecret
	}
	return m, err
}
