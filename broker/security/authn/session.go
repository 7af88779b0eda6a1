package authn

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/security/audit"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
)

// publicError is a failure whose text Kafka sends to the client. Other causes are only logged.
type publicError string

func (e publicError) Error() string { return string(e) }

const errAuthorizationID = publicError("Authentication failed: Client requested an authorization id that is different from username")

type state uint8

const (
	awaitingHandshake state = iota
	exchanging
	authenticated
	rejected
)

// Session is the authentication state of one connection. After any error, the caller must call
// Reject and close the connection.
type Session struct {
	node     *Authenticator
	listener *listener
	remote   netip.Addr

	state     state
	mechanism *mechanism  // of the latest handshake
	exchange  exchange    // set by a handshake; nil again once the login has succeeded or failed
	refusal   publicError // sent as a challenge; the next step fails with it

	// From the last successful login:
	identity      Identity
	userMechanism *mechanism
	loggedInAt    time.Duration
	account       accountName // zero unless the mechanism is SCRAM, whose accounts can be removed
}

// NewSession returns the session of a new connection, or nil if the listener does not use SASL.
func (a *Authenticator) NewSession(listener string, remote netip.Addr) *Session {
	if l := a.listeners[listener]; l != nil {
		return &Session{node: a, listener: l, remote: remote}
	}
	return nil
}

// Authenticated reports whether the latest login is complete.
func (s *Session) Authenticated() bool { return s.state == authenticated }

// Exchanging reports whether a handshake has been accepted, and its login has not ended.
func (s *Session) Exchanging() bool { return s.state == exchanging && s.checkMechanism() == nil }

// EndsSilently reports whether the mechanism has no last token from the server, not even an empty
// one. It matters only for bare tokens, because each SaslAuthenticate request gets a response.
func (s *Session) EndsSilently() bool { return s.mechanism.name == mechanismKerberos }

// Identity returns the last successful login. Its User is empty before the first.
func (s *Session) Identity() Identity { return s.identity }

// Mechanisms returns the listener's mechanisms. The caller must not modify them.
func (s *Session) Mechanisms() []string { return s.listener.enabled }

// Lifetime returns how long the completed login is valid. It is 0 if there is no limit or no login.
func (s *Session) Lifetime() time.Duration {
	if !s.Authenticated() {
		return 0
	}
	return s.identity.Lifetime
}

// Admit returns why the connection may not send a request of this API now, or nil.
func (s *Session) Admit(key kmsg.Key) error {
	switch {
	case s.state == authenticated:
		if key == kmsg.SASLHandshake { // a client may always log in again, perhaps with a new token
			return nil
		}
		if limit := s.Lifetime(); limit > 0 && s.node.clock.Elapsed()-s.loggedInAt > limit {
			return errors.New("session expired without re-authentication")
		}
		// Sessions have no end by default, so a consumer would go on reading after its removal.
		return s.node.checkExists(s.account)
	case s.state == awaitingHandshake && (key == kmsg.ApiVersions || key == kmsg.SASLHandshake),
		s.state == exchanging && key == kmsg.SASLAuthenticate:
		return s.checkMechanism()
	}
	return fmt.Errorf("unexpected %s request before authentication", key.Name())
}

func (s *Session) checkMechanism() error {
	if s.identity.User != "" && s.mechanism != s.userMechanism {
		return fmt.Errorf("re-authentication must use mechanism %s", s.userMechanism.name)
	}
	return nil
}

// Begin starts a login or a re-authentication. It fails if the mechanism is not enabled.
func (s *Session) Begin(mechanism string) error {
	m := s.listener.mechanisms[mechanism]
	if m == nil {
		return fmt.Errorf("mechanism %.32q is not enabled", mechanism)
	}
	s.state, s.mechanism, s.exchange = exchanging, m, m.start()
	return nil
}

// Step consumes a token of the login that Begin started, and returns the server's token.
func (s *Session) Step(ctx context.Context, token []byte) ([]byte, error) {
	if err := s.checkMechanism(); err != nil { // bare tokens do not pass Admit
		return nil, err
	}
	if s.refusal != "" {
		return nil, s.refusal
	}
	challenge, done, err := s.exchange.step(ctx, string(token))
	if deferred, ok := errors.AsType[deferredError](err); ok {
		s.logFailure(err) // now, because many clients disconnect without acknowledging
		s.refusal = publicError(deferred.challenge)
		return []byte(deferred.challenge), nil
	}
	if err != nil || !done {
		return []byte(challenge), err
	}
	id := s.mechanism.limit(s.exchange.claimed())
	id.User = strings.Clone(id.User) // do not retain the token
	if s.identity.User != "" && s.identity.User != id.User {
		return nil, publicError(fmt.Sprintf("Cannot change principals during re-authentication from User.%.256s: User.%.256s", s.identity.User, id.User))
	}
	if e, ok := s.exchange.(*scramExchange); ok {
		s.account = accountName{name: strings.Clone(e.user), isToken: e.isToken}
	}
	s.state, s.exchange = authenticated, nil
	s.identity, s.userMechanism, s.loggedInAt = id, s.mechanism, s.node.clock.Elapsed()
	return []byte(challenge), nil
}

// Message returns the text that the client gets for an error of Step.
func (s *Session) Message(err error) string {
	if public, ok := errors.AsType[publicError](err); ok {
		return string(public)
	}
	phase := "authentication"
	if s.identity.User != "" {
		phase = "re-authentication"
	}
	return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", phase, s.mechanism.name)
}

// Reject ends the session and logs the cause. To slow down guessing, it then blocks for
// connection.failed.authentication.delay.ms or until ctx ends.
func (s *Session) Reject(ctx context.Context, cause error) {
	if s.refusal == "" {
		s.logFailure(cause)
	}
	s.state, s.exchange = rejected, nil
	_ = clock.Sleep(ctx, s.node.clock, s.listener.failureDelay) // fails only if the client is gone
}

func (s *Session) logFailure(cause error) {
	user, mechanism := s.identity.User, ""
	if s.exchange != nil {
		user = s.exchange.claimed().User
	}
	if s.mechanism != nil {
		mechanism = s.mechanism.name
	}
	s.node.LogFailure(audit.Actor{Principal: acl.UserNamed(user), Host: s.remote, Listener: s.listener.name}, mechanism, cause)
}
