package api

import (
	"sluice/broker/internal/backend"
	"sluice/broker/internal/console/relay"
	"sluice/replication/metadata"
)

// clusterView is the cluster at one image as the clients of one connection see it.
type clusterView struct {
	image    *metadata.Image
	node     metadata.BrokerID // this one
	listener string
	host     string // of this node on the listener
	port     int32
	reached  bool // whether this node is for clients on the listener at all
	relayed  bool // the client is a console, which addresses brokers by ID
}

func (h *Handlers) clusterView(c *Context) clusterView {
	v := clusterView{image: h.Controller.Image(), node: h.NodeID, listener: c.Listener, relayed: c.origin == originConsole}
	a := backend.Arrival{Listener: c.Listener, Local: c.LocalAddr, Remote: c.RemoteAddr}
	if c.Request != nil {
		a.ServerName = c.Request.Conn.ServerName()
	}
	v.host, v.port, v.reached = h.Listeners.Advertised(a)
	return v
}

// endpoint is where the clients of the listener reach a broker; false when they cannot.
func (v *clusterView) endpoint(b *metadata.Broker) (host string, port int32, ok bool) {
	if v.relayed {
		return relay.Host(int32(b.ID)), relay.Port, true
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

// alive returns the broker when it is not fenced and has the listener.
func (v *clusterView) alive(id metadata.BrokerID) bool {
	b, known := v.image.Broker(id)
	return known && !b.Fenced && v.hasListener(b)
}

// leader reports whether clients can reach a partition's leader, and whether the leader is registered at all.
func (v *clusterView) leader(id metadata.BrokerID) (reachable, registered bool) {
	b, registered := v.image.Broker(id)
	return registered && v.hasListener(b), registered
}

// offline reports whether clients have to do without a replica: its broker is gone, fenced or not on this listener, or its directory failed.
func (v *clusterView) offline(p *metadata.Partition, replica int) bool {
	b, known := v.image.Broker(p.Replicas[replica])
	if !known || b.Fenced || !v.hasListener(b) {
		return true
	}
	return replica < len(p.Directories) && !b.Online(p.Directories[replica])
}

// controller is a broker for requests that only the active controller can answer; any live broker passes them on. -1 when none is live.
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
