package node

import (
	"context"
	"errors"
	"sync"
	"time"

	"sluice/broker/cutoff"
	"sluice/broker/node/lifecycle"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// newPulses returns nil if fast failover is off.
func (n *Node) newPulses() *lifecycle.Pulses {
	if n.static.FailoverTimeoutMs == 0 {
		return nil
	}
	client := transport.New(n.transportOptions(n.peerClientID("pulses"), n.static.ControllerListenerName()))
	n.closers = append(n.closers, client.Close)
	return lifecycle.NewPulses(n.nodeID(), n.clusterID, n.static.FailoverTimeoutMs, client, n.disks, &n.leaders, monotonicMs(), n.log)
}

// watchContact starts the watch that sends clients away while the broker is cut off.
func (n *Node) watchContact(background context.Context) {
	if n.pulses == nil {
		return
	}
	n.contact = cutoff.New(cutoff.Options{
		Timeout:    time.Duration(n.static.FailoverTimeoutMs) * time.Millisecond,
		Unanswered: func() bool { return n.pulses.Unanswered(n.registration.InSession()) },
		CloseQuiet: n.clients.server.CloseQuiet, Log: n.log,
	})
	n.running.Go(func() { n.contact.Run(background) })
}

// peerClients are the clients that newPeers has made. The start adds to them while metadata is
// already being applied.
type peerClients struct {
	mu  sync.Mutex
	all []*transport.Client
}

func (p *peerClients) add(c *transport.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.all = append(p.all, c)
}

var errFenced = errors.New("the broker has been fenced")

// disconnectFenced fails the requests to the brokers that d fences. If such a broker has vanished,
// a transaction's markers would otherwise wait for their timeout before they go to the new leader.
// A broker in a controlled shutdown still responds.
func (p *peerClients) disconnectFenced(d *metadata.Delta) {
	p.mu.Lock()
	clients := p.all
	p.mu.Unlock()
	for _, id := range d.BrokersChanged {
		before, was := d.Prev.Broker(id)
		after, is := d.Next.Broker(id)
		if !was || !is || before.Fenced || !after.Fenced || after.InControlledShutdown {
			continue
		}
		for _, c := range clients {
			c.Disconnect(int32(id), errFenced)
		}
	}
}
