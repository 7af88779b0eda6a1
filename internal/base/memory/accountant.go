package memory

import (
	"sync"
	"sync/atomic"
)

// An Accountant holds the shares of one node. A nil Accountant has nil pools, which limit nothing.
type Accountant struct {
	nodeBytes int64 // constant; 0 if unknown
	pools     [shareCount]*Pool
	trackers  [shareCount]atomic.Pointer[Tracker] // nil where the pool has the count
}

// A Tracker reports a share whose owner keeps the count, as a cache does. The limit is the share's size
// unless a config overrides it.
type Tracker func() (usedBytes, limitBytes int64)

// NewAccountant divides the memory of a node, which is 0 if it is unknown.
func NewAccountant(nodeBytes int64) *Accountant {
	a := &Accountant{nodeBytes: nodeBytes}
	for s := range shareCount {
		a.pools[s] = NewPool(s.Of(nodeBytes))
	}
	a.pools[Decompression] = DecompressionPool()
	return a
}

// DecompressionPool returns the pool of Decompression. The nodes of a process have one between them,
// as they have their decoders.
var DecompressionPool = sync.OnceValue(func() *Pool { return NewPool(Decompression.Of(Limit())) })

// Pool returns the pool of a share.
func (a *Accountant) Pool(s Share) *Pool {
	if a == nil {
		return nil
	}
	return a.pools[s]
}

// Track makes Usage ask t about a share, instead of its pool.
func (a *Accountant) Track(s Share, t Tracker) {
	if a != nil {
		a.trackers[s].Store(&t)
	}
}

// ConnectionRoom returns the bytes that connections may use now: their share, and what they can borrow
// because the other shares do not use it.
func (a *Accountant) ConnectionRoom() int64 {
	part := Assume(a.nodeBytes) / whole
	unused, besideQueues := sharedParts*part, maxBorrowerParts*part
	for u := range a.Usage {
		if u.Share != Connections {
			unused -= u.UsedBytes
		}
		if u.Share == QueueIndex {
			besideQueues -= u.UsedBytes
		}
	}
	return max(Connections.Of(a.nodeBytes), min(unused, besideQueues, maxConnectionParts*part))
}

// QueueIndexRoom is ConnectionRoom for the indexes of queues. It ignores the other shares, because a burst
// of requests would otherwise make a queue forget its deduplication IDs.
func (a *Accountant) QueueIndexRoom() int64 {
	part := Assume(a.nodeBytes) / whole
	besideConnections := maxBorrowerParts*part - a.pools[Connections].Used()
	return max(QueueIndex.Of(a.nodeBytes), min(besideConnections, maxQueueIndexParts*part, shares[QueueIndex].maxBytes))
}

// Usage is the state of one share.
type Usage struct {
	Share                 Share
	UsedBytes, LimitBytes int64
	Waiting               int // reservations
}

// Usage yields the state of every share.
func (a *Accountant) Usage(yield func(Usage) bool) {
	for s, pool := range a.pools {
		u := Usage{Share: Share(s), UsedBytes: pool.Used(), LimitBytes: pool.Limit(), Waiting: pool.Waiting()}
		if t := a.trackers[s].Load(); t != nil {
			u.UsedBytes, u.LimitBytes = (*t)()
		}
		if !yield(u) {
			return
		}
	}
}
