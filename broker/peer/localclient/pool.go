package localclient

import (
	"sync"
	"time"

	"sluice/replication/transport"
)

const (
	// idleTimeout is how long the connections outlast the last request.
	idleTimeout = 15 * time.Second
	// maxIdle is the number of idle connections kept to each broker.
	maxIdle = 4
)

// pool keeps connections to other brokers between requests. Each transport.Client talks to one
// broker, and reconnects by itself.
type pool struct {
	options transport.Options

	mu     sync.Mutex
	idle   map[int32][]*transport.Client // by broker; nil from closeIdle until the next put
	expiry *time.Timer                   // runs closeIdle; nil exactly when idle is
	closed bool                          // put keeps nothing any more
}

// take returns the connection that was used last, or a new one.
func (p *pool) take(broker int32) *transport.Client {
	p.mu.Lock()
	defer p.mu.Unlock()
	idle := p.idle[broker]
	if len(idle) == 0 {
		return transport.New(p.options)
	}
	last := len(idle) - 1
	p.idle[broker] = idle[:last]
	return idle[last]
}

// put takes back a connection that has no request in flight.
func (p *pool) put(broker int32, client *transport.Client) {
	if kept := p.keep(broker, client); !kept {
		_ = client.Close()
	}
}

func (p *pool) keep(broker int32, client *transport.Client) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.closed || len(p.idle[broker]) == maxIdle {
		return false
	}
	if p.idle == nil {
		p.idle = map[int32][]*transport.Client{}
		p.expiry = time.AfterFunc(idleTimeout, p.closeIdle)
	}
	p.idle[broker] = append(p.idle[broker], client)
	p.expiry.Reset(idleTimeout)
	return true
}

func (p *pool) closeIdle() {
	p.mu.Lock()
	idle := p.idle
	if idle != nil {
		p.expiry.Stop()
	}
	p.idle, p.expiry = nil, nil
	p.mu.Unlock()
	for _, clients := range idle { // without the lock, because Close waits for a goroutine
		for _, client := range clients {
			_ = client.Close()
		}
	}
}

func (p *pool) close() {
	p.mu.Lock()
	p.closed = true
	p.mu.Unlock()
	p.closeIdle()
}
