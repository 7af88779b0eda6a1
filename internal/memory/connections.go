package memory

// A connection can hold its memory for ever, so waiting does not suffice: in a full pool, a new connection
// takes the place of another. All ports of a node follow this rule, and evict each other's connections.

import (
	"sync"
	"time"
)

const (
	// minIdle is longer than the clients' default heartbeat intervals, so group members stay connected.
	minIdle = 15 * time.Second
	// idleSearchPause follows a search that has found no idle connection. A search visits all, which
	// would be too slow for each newcomer of a storm.
	idleSearchPause = time.Second
	// An address keeps its active connections while it holds no more than one of so many parts of the
	// pool. Otherwise a crowd of addresses with one connection each would evict an ordinary application.
	evictionParts = 4
)

// A Connection is a client's connection that may be evicted. Its fields are constant.
type Connection struct {
	Address string // without the port
	Bytes   int64
	// LastUse returns when a request or response last passed, and whether none is in progress.
	LastUse func() (at time.Time, idle bool)
	// Close must not block. The connection releases its memory when it has ended.
	Close func()
}

type connections struct {
	mu           sync.Mutex
	byAddress    map[string]*address // only those with a connection
	searchIdleAt time.Time           // not before
}

type address struct {
	open  map[*Connection]struct{}
	bytes int64 // their sum
}

// List makes a connection that holds memory of the pool a candidate for eviction, until unlist is called.
func (p *Pool) List(c *Connection) (unlist func()) {
	if p == nil {
		return func() {}
	}
	cs := &p.connections
	cs.mu.Lock()
	defer cs.mu.Unlock()
	if cs.byAddress == nil {
		cs.byAddress = map[string]*address{}
	}
	a := cs.byAddress[c.Address]
	if a == nil {
		a = &address{open: map[*Connection]struct{}{}}
		cs.byAddress[c.Address] = a
	}
	a.open[c] = struct{}{}
	a.bytes += c.Bytes
	return func() {
		cs.mu.Lock()
		defer cs.mu.Unlock()
		cs.removeLocked(a, c)
	}
}

// Admit reserves the memory of a new connection from an address, and evicts others if it must.
func (p *Pool) Admit(from string, bytes int64) bool {
	return p.admit(from, bytes, p.Limit()/evictionParts)
}

// AdmitUrgently is Admit for a port where a newcomer may be a health check. It spares no address for being
// small, or a few addresses together could make the node look dead.
func (p *Pool) AdmitUrgently(from string, bytes int64) bool { return p.admit(from, bytes, 0) }

func (p *Pool) admit(from string, bytes, sparedBytes int64) bool {
	if reserved := p.TryReserve(bytes); reserved {
		return true
	}
	cs := &p.connections
	cs.mu.Lock()
	defer cs.mu.Unlock()
	p.Charge(bytes) // first, or a waiter could take the room
	for missing := bytes; missing > 0; {
		c := cs.victimLocked(from, bytes, sparedBytes)
		if c == nil {
			p.Release(bytes)
			return false
		}
		cs.removeLocked(cs.byAddress[c.Address], c)
		c.Close()
		missing -= c.Bytes
	}
	return true
}

// victimLocked returns the connection that gives way to a new one, or nil.
func (cs *connections) victimLocked(from string, bytes, sparedBytes int64) *Connection {
	if c := cs.idleLocked(); c != nil {
		return c
	}
	largest := new(address)
	for _, a := range cs.byAddress {
		if a.bytes > largest.bytes {
			largest = a
		}
	}
	if own := cs.byAddress[from]; own != nil {
		bytes += own.bytes
	}
	// Without the factor, two similar addresses would keep evicting each other.
	if largest.bytes < 2*bytes || largest.bytes <= sparedBytes {
		return nil
	}
	return largest.leastRecentlyUsed(func(time.Time, bool) bool { return true })
}

// idleLocked returns the longest idle connection of the largest address that has one, or nil.
func (cs *connections) idleLocked() (found *Connection) {
	now := time.Now()
	if now.Before(cs.searchIdleAt) {
		return nil
	}
	var foundAmongBytes int64
	for _, a := range cs.byAddress {
		c := a.leastRecentlyUsed(func(at time.Time, idle bool) bool { return idle && now.Sub(at) >= minIdle })
		if c != nil && a.bytes > foundAmongBytes {
			found = c
			foundAmongBytes = a.bytes
		}
	}
	if found == nil {
		cs.searchIdleAt = now.Add(idleSearchPause)
	}
	return found
}

func (a *address) leastRecentlyUsed(eligible func(at time.Time, idle bool) bool) (found *Connection) {
	var foundAt time.Time
	for c := range a.open {
		if at, idle := c.LastUse(); eligible(at, idle) && (found == nil || at.Before(foundAt)) {
			found = c
			foundAt = at
		}
	}
	return found
}

func (cs *connections) removeLocked(a *address, c *Connection) {
	if _, listed := a.open[c]; !listed { // it was evicted
		return
	}
	delete(a.open, c)
	a.bytes -= c.Bytes
	if len(a.open) == 0 {
		delete(cs.byAddress, c.Address)
	}
}
