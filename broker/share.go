package broker

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/internal/autocreate"
	"sluice/broker/internal/backend"
	"sluice/broker/internal/coordhost"
	"sluice/broker/internal/share"
	"sluice/broker/internal/share/persister"
	"sluice/broker/internal/share/shareadmin"
	"sluice/replication/metadata"
)

// openShares creates the share coordinator and the components that serve share groups.
func (b *Broker) openShares(node coordhost.Node) {
	b.shareStates = coordhost.NewShareStates(node)
	creator := autocreate.Creator{
		Config: b.settings.Broker, Controller: clusterController{b.controller}, Channel: b.channel, Log: autocreate.NewLog(b.log),
		Uptime: func() time.Duration { return b.clients.handlers.Uptime() },
	}
	state := &persister.Client{Image: node.Image, Brokers: b.newBrokers("share-state"), CreateTopic: creator.CreateInternal, Clock: b.clock}
	b.shares = share.NewLeader(share.Options{
		NodeID: b.nodeID(), Config: b.settings.Broker, Image: node.Image, Replicas: replicaTable{b.replicas},
		Waiting: b.waiting, State: state, Brokers: b.newBrokers("dead-letters"), Controller: b.channel,
		Clock: node.Clock, LogTime: b.logTime(), Log: b.log,
	})
	queues := &shareadmin.Queues{Leader: b.shares, Groups: b.groups, Brokers: b.newBrokers("queues")}
	b.shareOffsets = &shareadmin.Offsets{Lifetime: b.shares.Lifetime(), Groups: b.groups, State: state, Queues: queues, Log: b.log}
}

// anyBroker is a backend.Peers that also reaches this broker, without a connection. It must only be
// used once the broker serves clients, because the handlers exist only from then on.
type anyBroker struct {
	self   metadata.BrokerID
	local  *dispatcher
	remote backend.Peers
}

func (b *Broker) newBrokers(use string) anyBroker {
	return anyBroker{self: b.nodeID(), local: b.clients.handlers, remote: b.newPeers(use)}
}

// Request implements backend.Peers.
func (a anyBroker) Request(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if to != a.self {
		return a.remote.Request(ctx, to, request)
	}
	var response kmsg.Response
	done := make(chan error, 1)
	a.local.Answer(ctx, request, func(body []byte, err error) {
		if response = request.ResponseKind(); err == nil {
			err = response.ReadFrom(body)
		}
		done <- err
	})
	select {
	case err := <-done:
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
