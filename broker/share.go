package broker

import (
	"time"

	"sluice/broker/internal/autocreate"
	"sluice/broker/internal/node/coordhost"
	"sluice/broker/internal/share"
	"sluice/broker/internal/share/persister"
	"sluice/broker/internal/share/shareadmin"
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
