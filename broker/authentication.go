package broker

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/internal/security/authn"
	"sluice/broker/internal/web/guard"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

// User is an account of a development broker.
type User struct{ Name, Password string }

// requireLogin applies Config.Users to the listeners.
func (c Config) requireLogin(sources config.Sources) error {
	switch {
	case len(c.Users) == 0:
		return nil
	case !c.Dev:
		return errors.New("--user is for the dev profile: configure SASL listeners, and create users with `sluice format --add-scram`")
	}
	return authn.RequireLogin(sources)
}

func (b *Broker) newAuthenticator(ctx context.Context) (*authn.Authenticator, error) {
	var users []authn.StaticUser
	for _, u := range b.config.Users {
		users = append(users, authn.StaticUser(u))
	}
	return authn.New(ctx, authn.Options{
		Config: b.static, Environ: b.config.Environment, Users: users,
		Credentials: func() authn.Credentials { return b.controller.Image() }, MetadataNowMs: b.clock.NowMs,
		Clock: clock.System(), Log: b.log, Audit: b.audit,
	})
}

func (b *Broker) adminSecurity() guard.Security {
	return guard.Security{Authenticator: b.sasl, Authorizer: b.authorizer, Audit: b.audit, Started: b.hasStarted.Load()}
}

// maintainCredentials refreshes key sets and removes expired delegation tokens in the background.
func (b *Broker) maintainCredentials(background context.Context) {
	b.goRun(background, "JWKS refresh", b.sasl.Run)
	if b.static.IsController && b.static.DelegationTokens().Secret != "" {
		b.goRun(background, "delegation token expiry", b.removeExpiredTokens)
	}
}

func (b *Broker) removeExpiredTokens(ctx context.Context) error {
	interval := time.Duration(b.static.DelegationTokens().CheckIntervalMs) * time.Millisecond
	for clock.Sleep(ctx, b.clock, interval) == nil {
		if !b.controller.Active() {
			continue
		}
		if _, err := b.controller.Do(ctx, metadata.RemoveExpiredDelegationTokens()); err != nil && ctx.Err() == nil {
			b.log.Warn("cannot remove expired delegation tokens", zap.Error(err))
		}
	}
	return nil
}
