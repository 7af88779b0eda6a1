package node

import (
	"context"
	"time"

	"sluice/broker/node/listener"
	"sluice/broker/security/authn"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/replication/metadata"
)

// openCredentials loads the certificates and logins with which the node serves and reaches others.
func (n *Node) openCredentials(ctx context.Context) (err error) {
	n.tls, err = listener.OpenTLS(n.settings.Broker, n.options.Environ, clock.System().NowMs, n.log)
	if err != nil {
		return err
	}
	n.sasl, err = authn.New(ctx, authn.Options{
		Config: n.static, Environ: n.options.Environ, Users: n.options.Users,
		Credentials: func() authn.Credentials { return n.controller.Image() }, MetadataNowMs: n.clock.NowMs,
		Clock: clock.System(), Log: n.log, Audit: n.audit,
	})
	return err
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
