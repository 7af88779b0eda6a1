package authn

import (
	"context"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	scramclient "github.com/twmb/franz-go/pkg/sasl/scram"

	"sluice/broker/security/ssl"
	"sluice/internal/auth/scram"
	"sluice/internal/clock"
	"sluice/internal/java"
	"sluice/protocol/codec"
)

// loginClientID begins like a broker's other client IDs, which get past clients that wait for a connection.
const loginClientID = "broker-login"

const maxLoginResponseBytes = 64 << 10

// newLogin returns the client side of a mechanism, with the account in the listener's JAAS.
func (o Options) newLogin(listener, mechanism string) (sasl.Mechanism, error) {
	if mechanism == mechanismKerberos {
		return o.newKerberosLogin(listener)
	}
	modules, err := o.loginModules(listener, mechanism)
	if err != nil {
		return nil, err
	}
	if mechanism == mechanismBearer {
		return o.newBearerLogin(listener, modules)
	}
	user, password := ownAccount(modules, mechanism)
	// A node without peers dials nobody, so a missing account matters only once a broker joins.
	var missing error
	if user == "" || password == "" {
		missing = fmt.Errorf("%s needs the options username and password to log in to other nodes", o.Config.Mechanism(listener, mechanism).JAASKey)
		if o.Config.HasOtherControllers() {
			return nil, missing
		}
	}
	account := func(context.Context) (scramclient.Auth, error) {
		return scramclient.Auth{User: user, Pass: password}, missing
	}
	switch scram.Named(mechanism) {
	case scram.SHA256:
		return scramclient.Sha256(account), nil
	case scram.SHA512:
		return scramclient.Sha512(account), nil
	}
	return plain.Plain(func(context.Context) (plain.Auth, error) { return plain.Auth{User: user, Pass: password}, missing }), nil
}

// ownAccount returns the account of the mechanism's module, or else the first that any module has.
func ownAccount(modules []java.LoginModule, mechanism string) (user, password string) {
	class := scramModule
	if mechanism == mechanismPlain {
		class = plainModule
	}
	for _, m := range modules {
		if name := m.Options["username"]; name != "" && (user == "" || m.Class == class) {
			user, password = name, m.Options["password"]
		}
	}
	return user, password
}

// Dialer wraps dial so that it logs in, if the listener uses SASL. A nil dialer means plain TCP.
func (a *Authenticator) Dialer(listener string, dial ssl.Dialer) ssl.Dialer {
	mechanism := a.logins[strings.ToUpper(listener)]
	if mechanism == nil {
		return dial
	}
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		stop := context.AfterFunc(ctx, func() { _ = conn.Close() })
		lifetime, err := logIn(ctx, conn, address, mechanism)
		if !stop() {
			err = ctx.Err()
		}
		if err != nil {
			if tcp, ok := conn.(*net.TCPConn); ok {
				_ = tcp.SetLinger(0) // after a TCP self-connection, TIME_WAIT would hold the peer's port
			}
			_ = conn.Close()
			return nil, fmt.Errorf("%s login to %s: %w", mechanism.Name(), address, err)
		}
		if lifetime > 0 {
			conn = expiringConn{conn, a.clock, a.clock.Elapsed() + lifetime - lifetime/8}
		}
		return conn, nil
	}
}

// An expiringConn has a session of limited lifetime. Instead of re-authenticating, package
// transport replaces it.
type expiringConn struct {
	net.Conn
	clock     clock.Clock
	replaceAt time.Duration
}

// NetConn lets package transport reach the socket.
func (c expiringConn) NetConn() net.Conn { return c.Conn }

// ExpiresSoon reports whether most of the session's lifetime has passed.
func (c expiringConn) ExpiresSoon() bool { return c.clock.Elapsed() > c.replaceAt }

func logIn(ctx context.Context, conn net.Conn, address string, mechanism sasl.Mechanism) (lifetime time.Duration, err error) {
	session, token, err := mechanism.Authenticate(ctx, address)
	if err != nil {
		return 0, err
	}
	var handshake kmsg.SASLHandshakeResponse
	if err := roundTrip(conn, &kmsg.SASLHandshakeRequest{Version: 1, Mechanism: mechanism.Name()}, &handshake); err != nil {
		return 0, err
	}
	if err := kerr.ErrorForCode(handshake.ErrorCode); err != nil {
		return 0, err
	}
	for done := false; !done || len(token) > 0; { // in GSSAPI, the client sends the last token
		var response kmsg.SASLAuthenticateResponse
		if err := roundTrip(conn, &kmsg.SASLAuthenticateRequest{Version: 1, SASLAuthBytes: token}, &response); err != nil {
			return 0, err
		}
		if err := kerr.ErrorForCode(response.ErrorCode); err != nil {
			return 0, err
		}
		lifetime = millis(response.SessionLifetimeMillis)
		if done {
			break
		}
		done, token, err = session.Challenge(response.SASLAuthBytes)
		if err != nil {
			return 0, err
		}
	}
	return lifetime, nil
}

func roundTrip(conn net.Conn, request kmsg.Request, response kmsg.Response) error {
	return codec.Exchange(conn, new(loginClientID), request, response, maxLoginResponseBytes)
}
