package node

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/config"
	"sluice/internal/addon/bucket/backup"
	"sluice/internal/addon/bucket/layout"
	"sluice/internal/addon/bucket/restore"
	"sluice/internal/base/retry"
	"sluice/internal/broker/node/inspect"
	"sluice/replication/replica"
)

const restoreClientID = "sluice-backup"

// openRestore follows openTiered and openSchemas.
func (n *Node) openRestore() {
	if n.tiered == nil {
		return
	}
	n.restore = restore.New(restore.Options{
		Tiered: n.tiered, Config: n.settings.Broker, Image: n.controller.Image,
		Controller: n.channel, Brokers: n.newBrokers("restore"), Schemas: n.schemaLog, CreateCatalog: n.createRemoteLogMetadata,
		Client: func(ctx context.Context) (*kgo.Client, error) {
			kafka, _, err := n.serviceClients(ctx, restoreClientID)
			return kafka, err
		},
		Clock: n.clock, Log: n.log.Named("tiered"),
	})
}

// takeOverStore applies sluice.tiered.previous.owner. It retries until ctx ends, because brokers that
// start together get in each other's way. The check of the owner that follows reports a failure.
func (n *Node) takeOverStore(ctx context.Context) {
	if previous := n.static.TieredPreviousOwner(); previous != "" {
		mayPass := func(err error) bool { return !errors.As(err, new(*layout.ForeignError)) }
		_ = retry.Every(100*time.Millisecond).Do(ctx, mayPass, func() error { return layout.TakeOver(ctx, n.tiered.Store(), previous, n.clusterID) })
	}
}

// TieredFacts returns what the health checks need to know about tiered storage.
func (n *Node) TieredFacts() config.TieredFacts {
	if n.Tiered() == nil {
		return config.TieredFacts{}
	}
	return inspect.TieredFacts(n.tiered, n.restore)
}

// serveRestore runs a step of a restore for any node.
func (n *Node) serveRestore(ctx context.Context, payload []byte) error {
	return restore.Serve(ctx, clusterController{n.controller}, n.openReplicas(), payload, n.clock.NowMs())
}

func (n *Node) serveInspect(payload []byte) ([]byte, error) {
	return restore.ServeInspect(n.openReplicas(), payload, n.clock.NowMs())
}

// openReplicas returns nil unless the node is a running broker.
func (n *Node) openReplicas() *replica.Set {
	if !n.Started() || n.role == nil {
		return nil
	}
	return n.replicas
}

// Restore rebuilds topics, or the whole cluster, from tiered storage.
func (n *Node) Restore(ctx context.Context, request backup.Request, progress func(string)) (*backup.Report, error) {
	if err := n.Serving(); err != nil {
		return nil, err
	}
	if n.role == nil || n.restore == nil {
		return nil, errors.New("this node has no tiered storage: ask a broker that was started with --tiered-storage")
	}
	return n.restore.Restore(ctx, request, progress)
}
