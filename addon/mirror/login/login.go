// Package login gives a mirror the credentials for its source: those in its definition, or those in the login
// file that it names (docs/reference/mirror.md).
//
// A caller who may create mirrors chooses the source's address, but must get no broker's secret that way. So
// a definition has only the name of a file, in a directory that a static config sets, and the file says to
// which addresses its credentials may go. No error quotes a file, since it reaches that caller.
//
// A file is read again for each connection and login, so another process can renew what it holds.
package login

import (
	"context"
	"crypto/tls"
	"reflect"
	"sync"

	"github.com/twmb/franz-go/pkg/sasl"

	"sluice/internal/auth/credentials"
	"sluice/protocol/ext/mirror/definition"
)

// Logins are those of one broker.
type Logins struct {
	Dir     string   // of the login files; empty if the broker has none
	Environ []string // locates the Kerberos configuration
}

// TLS returns the current TLS of a source's brokers, or nil for plaintext.
func (l Logins) TLS(source definition.Source) (*tls.Config, error) {
	resolved, err := l.resolve(source)
	if err != nil {
		return nil, err
	}
	return resolved.TLS.Config()
}

// Registry returns the current way to a source's registry.
func (l Logins) Registry(source definition.Source) (*definition.Registry, error) {
	resolved, err := l.resolve(source)
	return resolved.Registry, err
}

// User returns the current name with which the mirror logs in to a source's brokers, or "".
func (l Logins) User(source definition.Source) (string, error) {
	resolved, err := l.resolve(source)
	return resolved.Login.User, err
}

// SASL returns the mechanism for a source's brokers, or nil if they need none.
func (l Logins) SASL(source definition.Source) (sasl.Mechanism, error) {
	if source.LoginFile == "" {
		return source.Login.SASL(l.Environ)
	}
	m := &renewed{logins: l, source: source}
	if current, err := m.current(); current == nil {
		return nil, err
	}
	return m, nil
}

// renewed is the mechanism of a login file.
type renewed struct {
	logins Logins
	source definition.Source

	mu sync.Mutex
	// mechanism was made from login, and is kept while the file has the same, since it caches tokens and tickets.
	login     credentials.Login
	mechanism sasl.Mechanism
}

func (m *renewed) current() (sasl.Mechanism, error) {
	resolved, err := m.logins.resolve(m.source)
	if err != nil {
		return nil, err
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if reflect.DeepEqual(m.login, resolved.Login) {
		return m.mechanism, nil
	}
	mechanism, err := resolved.Login.SASL(m.logins.Environ)
	if mechanism == nil || err != nil {
		return nil, err
	}
	m.login, m.mechanism = resolved.Login, mechanism
	return mechanism, nil
}

// Name implements sasl.Mechanism.
func (m *renewed) Name() string {
	_, _ = m.current() // Authenticate reports the error
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.mechanism.Name()
}

// Authenticate implements sasl.Mechanism.
func (m *renewed) Authenticate(ctx context.Context, host string) (sasl.Session, []byte, error) {
	mechanism, err := m.current()
	switch {
	case err != nil:
		return nil, nil, err
	case mechanism == nil:
		return nil, nil, unusable(m.source, "no longer has a SASL login: pause and resume the mirror")
	}
	return mechanism.Authenticate(ctx, host)
}
