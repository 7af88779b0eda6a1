package node

import (
	"encoding/json"

	"sluice/internal/addon/balancer"
)

// newBalancer precedes the first metadata delta, which it follows.
func (n *Node) newBalancer() *balancer.Balancer {
	return balancer.New(balancer.Options{
		NodeID: n.ID(), Config: n.settings.Broker, Image: n.controller.Image,
		Controller: n.channel, Brokers: n.newBrokers("balancer"), Log: n.log.Named("balancer"),
	})
}

// BalanceStatus returns the value of balance.StatusConfig, or "" on a node that is no broker.
func (n *Node) BalanceStatus() string {
	if n.role == nil {
		return ""
	}
	text, _ := json.Marshal(n.balancer.Status()) // it has only strings and numbers
	return string(text)
}
