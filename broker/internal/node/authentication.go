package node

import (
	"context"
	"time"

	"go.uber.org/zap"

	"sluice/broker/internal/security/authn"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

func (n *Node) newAuthenticator(ctx context.Context) (*authn.Authenticator, error) {
	return authn.New(ctx, authn.Options{
		Config: n.static, Environ: n.options.Environ, Users: n.options.Users,
		Credentials: func() authn.Credentials { return n.controller.Image() }, MetadataNowMs: n.clock.NowMs,
		Clock: clock.System(), Log: n.log, Audit: n.audit,
	})
}

// maintainCredentials refreshes key sets and removes expired delegation tokens in the background.
func (n *Node) maintainCredentials(background context.Context) {
	n.goRun(background, "JWKS refresh", n.sasl.Run)
	if n.static.IsController && n.static.DelegationTokens().Secret != "" {
		n.goRun(background, "delegation token expiry", n.removeExpiredTokens)
	}
}

func (n *Node) removeExpiredTokens(ctx context.Context) error {
	interval := time.Duration(n.static.DelegationTokens().CheckIntervalMs) * time.Millisecond
	for clock.Sleep(ctx, n.clock, interval) == nil {
		if !n.controller.Active() {
			continue
		}
		if _, err := n.controller.Do(ctx, metadata.RemoveExpiredDelegationTokens()); err != nil && ctx.Err() == nil {
			n.log.Warn("cannot remove expired delegation tokens", zap.Error(err))
		}
	}
	return nil
}
