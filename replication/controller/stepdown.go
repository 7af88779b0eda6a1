package controller

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/replication/quorum"
	"sluice/replication/transport"
)

// StepDown makes an active controller resign, as when its disk has stalled. It does not block,
// and acts once in each epoch. Do not call it during or after Close.
//
// Run's goroutine may be waiting for that disk, so StepDown tells the other voters itself. That
// is safe at any time: it only makes them begin an election before their fetch timeout.
func (c *Controller) StepDown() {
	view, self := c.leader.Load(), quorum.NodeID(c.options.Machine.NodeID)
	if !view.known || view.node.ID != int32(self) || view.steppedDown.Swap(true) {
		return
	}
	select {
	case c.calls <- func() {
		if c.core.Epoch() == view.epoch {
			c.Resign()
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
	for _, to := range others {
		request, minVersion := c.encodeRequest(end)
		c.network.Ask(to, request, minVersion, func() {}, func(kmsg.Response, error) {})
	}
}
