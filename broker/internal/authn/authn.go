// Package authn implements SASL: the server side of PLAIN and SCRAM, the session state of a
// connection, JAAS configuration, and this node's logins to other nodes.
//
// Invariants: New fails on a setting that it cannot honour. A Session admits only the login APIs
// until a mechanism has verified the client. No error or log line contains a password or a token.
//
// Concurrency: an Authenticator is immutable. A Session belongs to its connection's reader.
package authn

import (
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/sasl"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/broker/config"
	"sluice/broker/internal/kraft"
	"sluice/internal/clock"
	"sluice/internal/scram"
	"sluice/protocol/logrecord"
)

const (
	mechanismPlain = "PLAIN"
	supported      = "PLAIN, SCRAM-SHA-256 or SCRAM-SHA-512"

	loggedFailuresPerSecond = 10
)

// Credentials returns a user's current SCRAM credential, or nil.
type Credentials func(user string, mechanism int8) *logrecord.UserScramCredentialRecord

// Options are the dependencies of an Authenticator.
type Options struct {
	Config      *config.Broker
	Environ     []string // KAFKA_OPTS may name a JAAS file
	Credentials Credentials
	Clock       clock.Clock
	Log         *zap.Logger
}

// Authenticator holds the SASL configuration of a node.
type Authenticator struct {
	listeners map[string]*listener
	logins    map[string]sasl.Mechanism // by the listener that this node dials
	clock     clock.Clock
	failures  *zap.Logger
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
}

// An exchange is the server side of one login attempt.
type exchange interface {
	// step consumes a token. It returns done once the client has proved its identity.
	step(token string) (challenge string, done bool, err error)
	// claimedUser is the name that the client sent, verified or not.
	claimedUser() string
}

// New validates the SASL settings of every listener that the node serves or dials.
func New(o Options) (*Authenticator, error) {
	a := &Authenticator{listeners: map[string]*listener{}, logins: map[string]sasl.Mechanism{}, clock: o.Clock}
	a.failures = o.Log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, time.Second, loggedFailuresPerSecond, 0)
	}))
	c := o.Config
	var err error
	for _, l := range c.Listeners {
		if !l.SecurityProtocol.UsesSASL() {
			continue
		}
		if a.listeners[l.Name], err = o.newListener(l.Name); err != nil {
			return nil, fmt.Errorf("listener %s: %w", l.Name, err)
		}
	}
	if name := c.InterBrokerListenerName; c.IsBroker && a.listeners[name] != nil {
		if a.logins[name], err = o.newLogin(name, c.SASL(name).InterBrokerMechanism); err != nil {
			return nil, fmt.Errorf("listener %s: sasl.mechanism.inter.broker.protocol: %w", name, err)
		}
	}
	if name := strings.ToUpper(kraft.Listener(c)); c.ControllerSecurityProtocol.UsesSASL() {
		mechanism := c.SASL(name).ControllerMechanism
		if scram.Named(mechanism).Valid() && c.IsController && kraft.HasPeers(c) {
			return nil, errors.New("sasl.mechanism.controller.protocol: controllers cannot use SCRAM with each other, " +
				"because they must elect a leader before they can read the credentials: use PLAIN or client certificates")
		}
		if a.logins[name], err = o.newLogin(name, mechanism); err != nil {
			return nil, fmt.Errorf("listener %s: sasl.mechanism.controller.protocol: %w", name, err)
		}
	}
	return a, nil
}

// errUnusable marks a mechanism that is left out if the listener has another.
var errUnusable = errors.New("nobody can log in")

func (o Options) newListener(name string) (*listener, error) {
	settings := o.Config.SASL(name)
	if settings.MaxReceiveBytes <= 0 {
		return nil, errors.New("sasl.server.max.receive.size must be positive")
	}
	l := &listener{
		name: name, mechanisms: map[string]*mechanism{},
		failureDelay: time.Duration(settings.FailureDelayMs) * time.Millisecond,
	}
	var unusable error
	for _, enabled := range settings.EnabledMechanisms {
		switch m, err := o.newMechanism(name, enabled); {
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

func (o Options) newMechanism(listener, name string) (*mechanism, error) {
	if name == "GSSAPI" { // Kafka's default, which many configurations extend
		return nil, fmt.Errorf("%w by GSSAPI, which is not supported: use %s", errUnusable, supported)
	}
	modules, err := o.loginModules(listener, name)
	if err != nil {
		return nil, err
	}
	settings := o.Config.Mechanism(listener, name)
	m := &mechanism{name: name, lifetime: time.Duration(max(settings.MaxReauthMs, 0)) * time.Millisecond}
	if name != mechanismPlain {
		m.start = func() exchange { return newScramExchange(scram.Named(name), o.Credentials) }
		return m, nil
	}
	users := plainUsers(modules)
	if len(users) == 0 {
		return nil, fmt.Errorf(`%w by PLAIN: set %s=%s required user_NAME="PASSWORD";`, errUnusable, settings.JAASKey, plainModule)
	}
	m.start = func() exchange { return &plainExchange{users: users} }
	return m, nil
}
