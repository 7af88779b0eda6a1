package node

import (
	"context"

	"sluice/broker/config"
	"sluice/internal/addon/recovery/rescue"
	"sluice/internal/base/clock"
	"sluice/internal/broker/node/datadir"
	"sluice/internal/broker/node/listener"
	"sluice/replication/controller"
	"sluice/replication/replica"
)

// ForRescue returns a node that is not running in this process, with the credentials that its
// configuration has for other nodes.
func ForRescue(ctx context.Context, o Options) (_ rescue.Node, err error) {
	n := &Node{options: o, fs: o.FS, static: o.Static, log: o.Log, clock: clock.System()}
	n.tls, err = listener.OpenTLS(func() *config.Broker { return o.Static }, o.Environ, n.clock.NowMs, n.log)
	if err != nil {
		return rescue.Node{}, err
	}
	n.sasl, err = n.newAuthenticator(ctx)
	return n.forRescue(), err
}

func (n *Node) forRescue() rescue.Node {
	dirs, metadataDir := datadir.Directories(n.static, n.options.Ephemeral)
	return rescue.Node{FS: n.fs, Config: n.static, LogDirs: dirs, MetadataDir: metadataDir, Dial: n.options.Dial, Dialer: n.dialer, Getenv: n.getenv, Log: n.log}
}

func (n *Node) serveSurvey(payload []byte) ([]byte, error) {
	return n.forRescue().Answer(payload, rescue.State{Image: n.controller.Image(), Voters: n.controller.Voters(), Serving: n.Running(), Active: n.controller.Active()})
}

// prepareDiscard must precede the opening of the controller, which uses up the operator's consent to
// discard the metadata log.
func (n *Node) prepareDiscard(ctx context.Context, o controller.Options) error {
	consent, err := controller.ReadConsent(o)
	if consent == nil {
		return err
	}
	if err := n.forRescue().CheckDiscard(ctx, *consent); err != nil {
		return err
	}
	return replica.MarkForeign(n.disk, n.dirs)
}
