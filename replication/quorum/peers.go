package quorum

import "math"

// A peer is the request state of a replica or bootstrap server. Each has at most one request in
// flight.
type peer struct {
	requestID uint64 // in flight; 0 for none
	retryMs   int64  // the request's timeout, or the end of the retry backoff
}

// A destination is a replica to send to.
type destination struct {
	id      NodeID
	address Address
}

// voterDestination returns a voter's address, or false if it lacks this replica's listener.
func (c *Core) voterDestination(v VoterSet, id NodeID) (destination, bool) {
	address, ok := EndpointOf(v.endpoints(id), c.config.Listener)
	return destination{id, address}, ok
}

func (c *Core) leaderDestination() (destination, bool) {
	address, ok := EndpointOf(c.leaderEndpoints, c.config.Listener)
	return destination{c.leaderID, address}, ok
}

// bootstrap returns the nodes to query for the current leader. Servers known only by address get
// ids below NoNode.
func (c *Core) bootstrap() (all []destination) {
	own, _ := EndpointOf(c.config.Endpoints, c.config.Listener)
	leader, found := c.leaderDestination()
	for i, address := range c.config.Bootstrap {
		if address != own && !(found && address == leader.address) && !c.avoids(address) {
			all = append(all, destination{NoNode - 1 - NodeID(i), address})
		}
	}
	if len(all) > 0 {
		return all
	}
	for _, id := range c.Voters().IDs() {
		if to, ok := c.voterDestination(c.Voters(), id); ok && id != c.config.ID && !(found && id == leader.id) && !c.avoids(to.address) {
			all = append(all, to)
		}
	}
	return all
}

// request sends m unless the peer has a request in flight or is in retry backoff.
func (c *Core) request(to destination, m Message) (sent bool) {
	p := c.peers[to.id]
	if p == nil {
		p = &peer{}
		c.peers[to.id] = p
	} else if c.nowMs < p.retryMs {
		return false
	}
	c.requestID++
	*p = peer{requestID: c.requestID, retryMs: c.nowMs + c.config.RequestTimeoutMs}
	c.ready.Messages = append(c.ready.Messages, Envelope{To: to.id, Address: to.address, ID: c.requestID, Message: m})
	return true
}

// Arriving records that a part of a response has arrived. The timeouts start again, or a follower behind
// a slow link would never get a large batch or a part of a snapshot.
func (c *Core) Arriving(from NodeID, id uint64) {
	p := c.peers[from]
	if p == nil || p.requestID != id {
		return
	}
	p.retryMs = c.nowMs + c.config.RequestTimeoutMs
	if f, ok := c.role.(*follower); ok && from == c.leaderID {
		f.resetFetchTimeout(c)
	}
}

// complete marks a request as finished and reports whether it was still pending.
func (c *Core) complete(from NodeID, id uint64) bool {
	p := c.peers[from]
	if p == nil || p.requestID != id {
		return false
	}
	delete(c.peers, from)
	return true
}

// backOff starts the retry backoff of a peer.
func (c *Core) backOff(from NodeID) {
	c.peers[from] = &peer{retryMs: c.nowMs + c.config.RetryBackoffMs}
}

// retryMs is when a request to a peer may be sent.
func (c *Core) retryMs(to NodeID) int64 {
	if p := c.peers[to]; p != nil {
		return max(p.retryMs, c.nowMs)
	}
	return c.nowMs
}

// inFlight reports whether a request to the peer is pending and has not timed out.
func (c *Core) inFlight(to NodeID) bool {
	p := c.peers[to]
	return p != nil && p.requestID != 0 && c.nowMs < p.retryMs
}

// busy reports whether a request to any peer is in flight.
func (c *Core) busy() bool {
	_, busy := c.overdueMs()
	return busy
}

// fetchFromBootstrap sends a fetch to a random bootstrap node, unless a request is in flight.
func (c *Core) fetchFromBootstrap() (sent bool) {
	all := c.bootstrap()
	if len(all) == 0 || c.busy() {
		return false
	}
	first := int(c.config.Random(int64(len(all))))
	for i := range all {
		if c.request(all[(first+i)%len(all)], c.fetchRequest()) {
			return true
		}
	}
	return false
}

// nextBootstrapMs returns when fetchFromBootstrap is next due.
func (c *Core) nextBootstrapMs() int64 {
	if at, busy := c.overdueMs(); busy {
		return at
	}
	at := int64(math.MaxInt64)
	for _, to := range c.bootstrap() {
		at = min(at, c.retryMs(to.id))
	}
	return at
}

// overdueMs returns the earliest timeout of the in-flight requests.
func (c *Core) overdueMs() (at int64, busy bool) {
	at = math.MaxInt64
	for id, p := range c.peers {
		if c.inFlight(id) {
			at, busy = min(at, p.retryMs), true
		}
	}
	return at, busy
}

func (c *Core) fetchRequest() FetchRequest {
	if f, ok := c.role.(*follower); ok && f.compareAt > 0 {
		return c.comparisonRequest(f.compareAt)
	}
	return FetchRequest{
		Replica: c.own, Epoch: c.epoch, Offset: c.log.end, LastFetchedEpoch: c.log.lastEpoch(), HighWatermark: c.highWatermark,
		MaxWaitMs: c.config.FetchMaxWaitMs, MaxBytes: c.config.FetchMaxBytes,
	}
}
