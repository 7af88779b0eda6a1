package node

import (
	"time"

	"sluice/broker/api/autocreate"
	"sluice/broker/peer/topiclog"
	"sluice/internal/wake"
	"sluice/protocol/ext/owntopic"
)

// topicCreator returns the means to create internal topics, for use once the broker serves clients.
func (n *Node) topicCreator() autocreate.Creator {
	return autocreate.Creator{
		Config: n.settings.Broker, Controller: clusterController{n.controller}, Channel: n.channel, Log: n.creations,
		Uptime:     func() time.Duration { return n.clients.handlers.Uptime() },
		NewCluster: func() bool { return n.clients.handlers.NewCluster() },
	}
}

// newPartition returns the log in an internal topic. use names its connections.
func (n *Node) newPartition(topic, use string) topiclog.Partition {
	return topiclog.Partition{
		Topic: topic, Image: n.controller.Image, Creator: n.topicCreator(),
		Reads: n.newBrokers(use + "-reads"), Writes: n.newBrokers(use + "-writes"),
	}
}

// openState creates the broker's access to the services' state. It reads nothing until a service asks.
func (n *Node) openState() {
	n.state = topiclog.NewTable(n.newPartition(owntopic.ServiceState, "state"), n.clock.NowMs, n.log)
	n.stateChanged = wake.NewSignal()
	n.closers = append(n.closers, func() error {
		n.state.Close()
		return nil
	})
}

// appendedAt wakes the services that run on the leader of their state.
func (n *Node) appendedAt(topic string) {
	if topic == owntopic.ServiceState {
		n.stateChanged.Notify()
	}
}

// usesReserve reports whether a topic may write to the space that is held back for a full disk.
func usesReserve(topic string) bool { return owntopic.Find(topic).UsesReserve }
