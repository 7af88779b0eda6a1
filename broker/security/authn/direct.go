package authn

import (
	"context"
	"crypto/hmac"
	"errors"

	"sluice/internal/auth/scram"
	"sluice/internal/clock"
)

// A Login is the result of checking credentials outside SASL, for the admin port.
type Login struct {
	Identity
	// The SCRAM credential that matched, if any:
	variant   scram.Mechanism
	storedKey []byte
}

// Revoked reports whether the SCRAM credential of a login has been changed or deleted.
func (a *Authenticator) Revoked(l Login) bool {
	return l.variant.Valid() && !l.matches(a.credentials())
}

func (l Login) matches(credentials Credentials) bool {
	current := credentials.ScramCredential(l.User, int8(l.variant))
	return current != nil && hmac.Equal(current.StoredKey, l.storedKey)
}

// Accepts reports which kinds of credentials a listener's mechanisms can check.
func (a *Authenticator) Accepts(listener string) (passwords, tokens bool) {
	for _, m := range a.mechanisms(listener) {
		passwords, tokens = passwords || m.checkPassword != nil, tokens || m.validator != nil
	}
	return passwords, tokens
}

// CheckPassword tries the listener's PLAIN and SCRAM mechanisms.
func (a *Authenticator) CheckPassword(listener, user, password string) (Login, error) {
	for _, m := range a.mechanisms(listener) {
		if m.checkPassword == nil || user == "" || password == "" {
			continue
		}
		if login, ok := m.checkPassword(user, password); ok {
			login.Identity = m.limit(Identity{User: user})
			return login, nil
		}
	}
	return Login{User: user}, errors.New("unknown user or wrong password")
}

// CheckToken validates an access token as the listener's OAUTHBEARER mechanism does.
func (a *Authenticator) CheckToken(ctx context.Context, listener, token string) (Login, error) {
	m := a.mechanisms(listener)[mechanismBearer]
	if m == nil {
		return Login{}, errors.New("OAUTHBEARER is not enabled")
	}
	e := bearerExchange{validator: m.validator, clock: a.clock}
	err := e.verify(ctx, token)
	return Login{Identity: m.limit(e.identity)}, err
}

// DelayFailure slows down guessing. It blocks for the listener's connection.failed.authentication.delay.ms,
// or until ctx ends.
func (a *Authenticator) DelayFailure(ctx context.Context, listener string) {
	if l := a.listeners[listener]; l != nil {
		_ = clock.Sleep(ctx, a.clock, l.failureDelay) // fails only if the client is gone
	}
}

func (a *Authenticator) mechanisms(listener string) map[string]*mechanism {
	if l := a.listeners[listener]; l != nil {
		return l.mechanisms
	}
	return nil
}

func (o Options) checkScramPassword(m scram.Mechanism, user, password string) (Login, bool) {
	account, err := o.account(m, user, false)
	if err != nil {
		return Login{}, false
	}
	salted, err := m.SaltPassword(password, account.salt, account.iterations)
	storedKey, _ := m.Keys(salted)
	login := Login{Identity: account.identity, variant: m, storedKey: storedKey}
	return login, err == nil && login.matches(o.Credentials())
}
