package node

import (
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// peerClients are the clients for this node's work on other brokers. The start adds to them while metadata is
// already being applied.
type peerClients struct {
	mu sync.Mutex
	// all tells for each client whether its requests are harmless twice.
	all map[*transport.Client]bool
}

func (p *peerClients) add(c *transport.Client, repeatable bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.all == nil {
		p.all = map[*transport.Client]bool{}
	}
	p.all[c] = repeatable
}

func (p *peerClients) remove(c *transport.Client) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.all, c)
}

func (p *peerClients) list() map[*transport.Client]bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.all)
}

// overdue returns, by ID, the brokers for which some request has waited that long.
func (p *peerClients) overdue(d time.Duration) (brokers []metadata.BrokerID) {
	for c := range p.list() {
		for _, id := range c.Overdue(d) {
			brokers = append(brokers, metadata.BrokerID(id))
		}
	}
	slices.Sort(brokers)
	return slices.Compact(brokers)
}

var errRenewed = errors.New("the node answers no pulse")

// renew makes the requests that have waited that long for a broker begin again, unless that could double a record.
func (p *peerClients) renew(broker int32, waited time.Duration) {
	for c, repeatable := range p.list() {
		if repeatable {
			renew(c, broker, waited)
		}
	}
}

func renew(c *transport.Client, node int32, waited time.Duration) {
	if slices.Contains(c.Overdue(waited), node) {
		c.Disconnect(node, errRenewed)
	}
}

var errFenced = errors.New("the broker has been fenced")

// disconnectFenced fails the requests to the brokers that d fences. If such a broker has vanished,
// a transaction's markers would otherwise wait for their timeout before they go to the new leader.
// A broker in a controlled shutdown still responds.
func (p *peerClients) disconnectFenced(d *metadata.Delta) {
	for _, id := range d.BrokersChanged {
		before, was := d.Prev.Broker(id)
		after, is := d.Next.Broker(id)
		if !was || !is || before.Fenced || !after.Fenced || after.InControlledShutdown {
			continue
		}
		for c := range p.list() {
			c.Disconnect(int32(id), errFenced)
		}
	}
}
