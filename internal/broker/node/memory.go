package node

import (
	"sluice/broker/server"
	"sluice/internal/base/memory"
	"sluice/internal/broker/node/listener"
)

// Memory returns the accountant of the node's memory.
func (n *Node) Memory() *memory.Accountant { return n.memory }

// resizeShares lets the configs that the operator has set override the sizes of pools.
func (n *Node) resizeShares() {
	c := n.settings.Broker()
	n.resizeConnectionShare()
	n.memory.Pool(memory.HTTP).SetLimit(c.HTTPMemoryBytes())
	n.memory.Pool(memory.Cleaner).SetLimit(c.LogCleanerDedupeBufferSize)
}

// resizeConnectionShare follows max.connections and the use of the other shares.
func (n *Node) resizeConnectionShare() {
	bytes := n.memory.ConnectionRoom()
	if c := n.settings.Broker(); c.IsSet("max.connections") {
		bytes = max(bytes, int64(c.MaxConnections)*server.MaxConnectionBytes)
	}
	n.memory.Pool(memory.Connections).SetLimit(bytes)
}

// serverLimits returns the current limits of the controller listeners or of the client listeners.
func (n *Node) serverLimits(controller bool) server.Limits {
	c := n.settings.Broker()
	limits := listener.Limits(c)
	if controller && !c.IsSet("queued.max.request.bytes") {
		// Only the waiting follows the smaller share. The controller must not refuse what a broker accepted.
		limits.CeilingBytes = memory.Requests.Of(c.MemoryBytes())
		limits.QueuedBytes = memory.ControllerRequests.Of(c.MemoryBytes())
	}
	return limits
}
