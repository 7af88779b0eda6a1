package api

import (
	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/peer/noderpc"
	"sluice/replication/metadata"
)

// clusterView is one metadata image as seen from a connection's listener.
type clusterView struct {
	image    *metadata.Image
	node     metadata.BrokerID // this node
	listener string
	host     string // of this node on the listener
	port     int32
	reached  bool // this node advertises the listener
	relayed  bool // the client is inside a node, and addresses brokers by ID
}

func (h *Handlers) clusterView(c *pipeline.Context) clusterView {
	v := clusterView{image: h.Controller.Image(), node: h.NodeID, listener: c.Listener, relayed: c.IsDelegated()}
	a := backend.Arrival{Listener: c.Listener, Local: c.LocalAddr, Remote: c.RemoteAddr}
	if c.Request != nil {
		a.ServerName = c.Request.Conn.ServerName()
	}
	v.host, v.port, v.reached = h.Listeners.Advertised(a)
	return v
}

// endpoint returns a broker's address on the listener, if it has one.
func (v *clusterView) endpoint(b *metadata.Broker) (host string, port int32, ok bool) {
	if v.relayed {
		return noderpc.Host(int32(b.ID)), noderpc.Port, true
	}
	if b.ID == v.node {
		return v.host, v.port, v.reached
	}
	e, ok := b.Endpoints[v.listener]
	return e.Host, int32(e.Port), ok
}

// hasListener is the third result of endpoint.
func (v *clusterView) hasListener(b *metadata.Broker) bool {
	if b.ID == v.node {
		return v.reached
	}
	_, ok := b.Endpoints[v.listener]
	return ok
}

// alive reports whether the broker is unfenced and has the listener.
func (v *clusterView) alive(id metadata.BrokerID) bool {
	b, known := v.image.Broker(id)
	return known && !b.Fenced && v.hasListener(b)
}

// leader reports whether clients can reach a partition's leader, and whether the leader is
// registered at all.
func (v *clusterView) leader(id metadata.BrokerID) (reachable, registered bool) {
	b, registered := v.image.Broker(id)
	return registered && v.hasListener(b), registered
}

// offline reports whether a replica is unavailable: its broker is gone, fenced or not on this
// listener, or its directory failed.
func (v *clusterView) offline(p *metadata.Partition, replica int) bool {
	b, known := v.image.Broker(p.Replicas[replica])
	if !known || b.Fenced || !v.hasListener(b) {
		return true
	}
	return replica < len(p.Directories) && !b.Online(p.Directories[replica])
}

// controller returns the controller id for clients: a live broker, which forwards their requests,
// or -1.
func (v *clusterView) controller() int32 {
	id := v.image.ControllerID()
	if v.alive(id) {
		return int32(id)
	}
	for b := range v.image.Brokers() {
		if !b.Fenced && v.hasListener(b) {
			return int32(b.ID)
		}
	}
	return -1
}
