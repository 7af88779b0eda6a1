package node

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/api/autocreate"
	"sluice/broker/metrics"
	"sluice/broker/node/datadir"
	"sluice/broker/node/lifecycle"
	"sluice/broker/service"
	"sluice/broker/share"
	"sluice/broker/share/sweep"
	"sluice/internal/clock"
	"sluice/replication/replica"
)

// serviceRow is a service, and whether the node's static settings call for it. The frame never sees one
// that is off, so its functions may belong to a nil component.
type serviceRow struct {
	on bool
	service.Service
}

// nodeServices start once the node has its metadata log, before any listener serves.
func (n *Node) nodeServices(presence datadir.Presence) []serviceRow {
	system, tokens := clock.System(), n.static.DelegationTokens()
	rows := []serviceRow{
		{true, service.Service{Name: "disk-reserve", Clock: system, Step: n.disk.Step}},
		{!n.options.Ephemeral, service.Service{Name: "directories", Clock: system, Delay: presenceInterval, Step: n.presenceStep(presence)}},
		{n.tls.InUse(), service.Service{Name: "certificates", Clock: system, Step: n.tls.Step}},
		{n.static.IsBroker, service.Service{Name: "quota-hosts", Clock: system, Step: n.quotas.Step}},
		{n.static.IsController && tokens.Secret != "", service.Service{Name: "token-expiry", Delay: n.tokenCheckInterval(), Step: n.removeExpiredTokens}},
	}
	for listener, keys := range n.sasl.KeySets() {
		rows = append(rows, serviceRow{true, service.Service{Name: "jwks-" + listener, Clock: system, Delay: keys.Delay(), Step: keys.Step}})
	}
	return rows
}

// brokerServices start once the broker serves clients, because they send it requests.
func (n *Node) brokerServices(upgrade *lifecycle.FeatureUpgrade) []serviceRow {
	system := clock.System()
	sweeper := sweep.New(n.shares, n.shareOffsets.Queues.Readers)
	sweeper.Unchecked = n.offsetChecks.Unchecked
	sweeper.Lull = n.newLull()
	n.sweeper = sweeper
	growth := &autocreate.Growth{Creator: n.topicCreator()}
	releases := lifecycle.PeerReleases{Self: n.nodeID(), Image: n.controller.Image, Peers: n.newPeers("releases")}
	return []serviceRow{
		{true, service.Service{Name: "peer-releases", Clock: system, Step: releases.Step}},
		{true, service.Service{Name: "transaction-checks", Clock: system, Step: n.producerChecks.Step, End: n.producerChecks.End}},
		{true, service.Service{Name: "offset-checks", Clock: system, Step: n.offsetChecks.Step}},
		{upgrade != nil, service.Service{Name: "feature-upgrade", Clock: system, Delay: lifecycle.UpgradeRetry, Step: upgrade.Step}},
		// The scrubber's rate limit protects a real disk.
		{true, service.Service{Name: "scrubber", Clock: system, Step: n.scrub, End: n.scrubber.SaveCursor}},
		{true, service.Service{Name: "queue-sweep", Clock: n.shares.Clock, Step: sweeper.Step}},
		{true, service.Service{Name: "internal-replicas", Where: service.OneBroker, If: growth.HasWork, Clock: system, Step: growth.Step}},
		{n.static.KeepsIdleOffsets(), service.Service{Name: "idle-offsets", Clock: system, Step: n.groups.IdleOffsetsStep}},
		{n.forwarder != nil, service.Service{Name: "client-telemetry", Step: n.forwarder.Step, End: n.forwarder.Close}},
	}
}

func (n *Node) newLull() *share.Lull {
	var watch replica.Watch
	return &share.Lull{Leader: n.shares, LogsIdle: func() bool { return watch.Idle(n.replicas) }}
}

func (n *Node) startServices(rows []serviceRow) {
	for _, r := range rows {
		if r.on {
			n.services.Start(r.Service)
		}
	}
}

// startAddonServices follows brokerServices, on which the add-ons may rely.
func (n *Node) startAddonServices() {
	for _, a := range n.addons {
		if a.Services == nil {
			continue
		}
		for _, s := range a.Services() {
			n.services.Start(s)
		}
	}
}

func (n *Node) scrub(ctx context.Context) (service.Due, error) {
	return service.After(n.scrubber.Step(ctx)).OrOn(n.scrubber.Suspected()), nil
}

// presenceInterval bounds the time for which a node acknowledges writes to a directory that was emptied.
const presenceInterval = 5 * time.Second

// presenceStep leaves an offline log directory to the replicas, which notice it within a second.
func (n *Node) presenceStep(presence datadir.Presence) func(context.Context) (service.Due, error) {
	return func(context.Context) (service.Due, error) {
		if err := presence.Check(); err != nil {
			n.fail(err)
		}
		return service.After(presenceInterval), nil
	}
}

const catchUpTimeout = 30 * time.Second

// catchUp implements service.Options.CatchUp.
func (n *Node) catchUp(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, catchUpTimeout)
	defer cancel()
	highWatermark, err := n.channel.HighWatermark(ctx)
	switch {
	case errors.Is(err, kerr.ClusterAuthorizationFailed):
		// A Kafka controller wants a right that brokers need not have. A turn on old metadata is then an
		// overlap of two nodes, which every service tolerates.
		return nil
	case err != nil:
		return err
	}
	return n.controller.AwaitApplied(ctx, highWatermark-1)
}

func (n *Node) serviceMetrics(yield func(metrics.Service) bool) {
	for _, s := range n.services.Statuses() {
		if !yield(metrics.Service{Name: s.Name, FailingMs: s.FailingMs}) {
			return
		}
	}
}
