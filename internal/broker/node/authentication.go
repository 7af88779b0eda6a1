package node

import (
	"context"
	"time"

	"sluice/internal/base/clock"
	"sluice/internal/broker/security/authn"
	"sluice/internal/broker/service"
	"sluice/replication/metadata"
)

func (n *Node) newAuthenticator(ctx context.Context) (*authn.Authenticator, error) {
	return authn.New(ctx, authn.Options{
		Config: n.static, Environ: n.options.Environ, Users: n.options.Users,
		Credentials: func() authn.Credentials { return n.controller.Image() }, MetadataNowMs: n.clock.NowMs,
		Clock: clock.System(), Log: n.log, Audit: n.audit,
	})
}

func (n *Node) tokenCheckInterval() time.Duration {
	return time.Duration(n.static.DelegationTokens().CheckIntervalMs) * time.Millisecond
}

// removeExpiredTokens runs on every controller. Only the active one can commit, so it needs no placement.
func (n *Node) removeExpiredTokens(ctx context.Context) (_ service.Due, err error) {
	if n.controller.Active() {
		_, err = n.controller.Do(ctx, metadata.RemoveExpiredDelegationTokens())
	}
	return service.After(n.tokenCheckInterval()), err
}
