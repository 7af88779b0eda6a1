package authn

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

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
	remote   net.Addr

	state     state
	mechanism *mechanism // of the latest handshake
	exchange  exchange

	// From the last successful login:
	user          string
	userMechanism *mechanism
	loggedInAt    time.Duration
}

// NewSession returns the session of a new connection, or nil if the listener does not use SASL.
func (a *Authenticator) NewSession(listener string, remote net.Addr) *Session {
	if l := a.listeners[listener]; l != nil {
		return &Session{node: a, listener: l, remote: remote}
	}
	return nil
}

// Authenticated reports whether the latest login is complete.
func (s *Session) Authenticated() bool { return s.state == authenticated }

// User returns the verified user name, or "" before the first login.
func (s *Session) User() string { return s.user }

// Mechanisms returns the listener's mechanisms. The caller must not modify them.
func (s *Session) Mechanisms() []string { return s.listener.enabled }

// Lifetime returns how long the completed login is valid. It is 0 if there is no limit or no login.
func (s *Session) Lifetime() time.Duration {
	if !s.Authenticated() {
		return 0
	}
	return s.mechanism.lifetime
}

// Admit returns why the connection may not send a request of this API now, or nil.
func (s *Session) Admit(key kmsg.Key) error {
	switch {
	case s.state == authenticated:
		if limit := s.Lifetime(); limit > 0 && key != kmsg.SASLHandshake && s.node.clock.Elapsed()-s.loggedInAt > limit {
			return errors.New("session expired (connections.max.reauth.ms)")
		}
		return nil
	case s.state == awaitingHandshake && (key == kmsg.ApiVersions || key == kmsg.SASLHandshake),
		s.state == exchanging && key == kmsg.SASLAuthenticate:
		return s.checkMechanism()
	}
	return fmt.Errorf("unexpected %s request before authentication", key.Name())
}

func (s *Session) checkMechanism() error {
	if s.user != "" && s.mechanism != s.userMechanism {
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
func (s *Session) Step(token []byte) ([]byte, error) {
	if err := s.checkMechanism(); err != nil { // bare tokens do not pass Admit
		return nil, err
	}
	challenge, done, err := s.exchange.step(string(token))
	if err != nil || !done {
		return []byte(challenge), err
	}
	user := strings.Clone(s.exchange.claimedUser()) // do not retain the token
	if s.user != "" && s.user != user {
		return nil, publicError(fmt.Sprintf("Cannot change principals during re-authentication from User.%s: User.%s", s.user, user))
	}
	s.state, s.exchange = authenticated, nil
	s.user, s.userMechanism, s.loggedInAt = user, s.mechanism, s.node.clock.Elapsed()
	return []byte(challenge), nil
}

// Message returns the text that the client gets for an error of Step.
func (s *Session) Message(err error) string {
	if public, ok := errors.AsType[publicError](err); ok {
		return string(public)
	}
	phase := "authentication"
	if s.user != "" {
		phase = "re-authentication"
	}
	return fmt.Sprintf("Authentication failed during %s due to invalid credentials with SASL mechanism %s", phase, s.mechanism.name)
}

// Reject ends the session and logs the cause. To slow down guessing, it then blocks for
// connection.failed.authentication.delay.ms or until ctx ends.
func (s *Session) Reject(ctx context.Context, cause error) {
	user, mechanism := s.user, ""
	if s.exchange != nil {
		user = s.exchange.claimedUser()
	}
	if s.mechanism != nil {
		mechanism = s.mechanism.name
	}
	s.state, s.exchange = rejected, nil
	s.node.failures.Warn("authentication failed", zap.String("listener", s.listener.name), zap.Stringer("remote", s.remote),
		zap.String("mechanism", mechanism), zap.String("user", fmt.Sprintf("%.128s", user)), zap.String("reason", cause.Error()))
	_ = clock.Sleep(ctx, s.node.clock, s.listener.failureDelay) // fails only if the client is gone
}
