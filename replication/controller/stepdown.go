package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
)

// StepDown makes an active controller resign, as when its disk has stalled. It does not block,
// acts once in each epoch, and reports whether it has. The voter successor, unless it is metadata.NoBroker, is
// the first to ask for votes. Do not call it during or after Close.
//
// Run's goroutine may be waiting for that disk, so StepDown tells the other voters itself. That
// is safe at any time: it only makes them begin an election before their fetch timeout.
func (c *Controller) StepDown(successor metadata.BrokerID) bool {
	view, self := c.leader.Load(), quorum.NodeID(c.options.Machine.NodeID)
	if !view.known || view.node.ID != int32(self) || view.steppedDown.Swap(true) {
		return false
	}
	select {
	case c.calls <- func() {
		if c.core.Epoch() == view.epoch && len(c.core.Voters()) > 1 {
			c.core.ResignTo(quorum.NodeID(successor))
		}
	}:
	default: // the next leader's epoch will depose this one
	}
	end := quorum.EndQuorumEpochRequest{Epoch: view.epoch, LeaderID: self, Endpoints: c.options.Listeners}
	var others []transport.Node
	for _, v := range c.Voters() {
		if address, found := quorum.EndpointOf(v.Endpoints, c.options.Listener); found && v.ID != int32(self) {
			end.Successors = append(end.Successors, quorum.KeyOf(v))
			others = append(others, transport.Node{ID: v.ID, Host: address.Host, Port: int(address.Port)})
		}
	}
	end.Successors = quorum.Preferring(end.Successors, quorum.NodeID(successor))
	for _, to := range others {
		request, minVersion := c.encodeRequest(end)
		c.network.Ask(to, request, minVersion, func() {}, func(kmsg.Response, error) {})
	}
	return true
}
