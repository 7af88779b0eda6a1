package memory

import (
	"sync"
	"sync/atomic"
)

// An Accountant holds the shares of one node. A nil Accountant has nil pools, which limit nothing.
type Accountant struct {
	nodeBytes int64                               // constant; positive
	hardBytes int64                               // constant; at least nodeBytes
	pools     [shareCount]*Pool                   // constant
	held      [rankCount]atomic.Int64             // the sum of the pools of each rank
	trackers  [shareCount]atomic.Pointer[Tracker] // nil where the pool has the count
}

// A Tracker reports a share whose owner keeps the count.
type Tracker func() (usedBytes, limitBytes int64)

// NewAccountant returns the accountant of a node with so much memory, which is 0 if it is unknown.
func NewAccountant(nodeBytes int64) *Accountant { return NewSoftAccountant(nodeBytes, nodeBytes) }

// NewSoftAccountant returns the accountant of a node that should keep to softBytes, as with GOMEMLIMIT,
// and is killed only beyond hardBytes. Each is 0 if it is unknown.
func NewSoftAccountant(softBytes, hardBytes int64) *Accountant {
	a := &Accountant{nodeBytes: Assume(softBytes)}
	a.hardBytes = max(Assume(hardBytes), a.nodeBytes)
	for s := range shareCount {
		a.pools[s] = &Pool{account: &account{node: a, share: s}}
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
//
// Deprecated: The other shares do not see such memory. Charge the pool.
func (a *Accountant) Track(s Share, t Tracker) {
	if a != nil {
		a.trackers[s].Store(&t)
	}
}

// ConnectionRoom returns the bytes that connections may use now.
//
// Deprecated: Use the Limit of their pool.
func (a *Accountant) ConnectionRoom() int64 { return a.Pool(Connections).Limit() }

// TransientBytes returns what requests, jobs and caches hold, which the node gets back by itself. A
// method would be part of the exported API.
func TransientBytes(a *Accountant) int64 { return a.held[working].Load() + a.held[cached].Load() }

// limit applies the rule to a share that holds ownBytes.
func (a *Accountant) limit(s Share, ownBytes int64) int64 {
	var others [rankCount]int64
	for r := range shares[s].rank + 1 {
		others[r] = a.held[r].Load()
	}
	others[shares[s].rank] -= ownBytes
	nodeBytes := a.nodeBytes
	if shares[s].rank == stored { // These shares refuse work, which a soft limit does not justify.
		nodeBytes = a.hardBytes
	}
	return s.beside(nodeBytes, others[stored], others[lasting]+others[working]+others[cached])
}

// count records that a share has grown by bytes, which may be negative.
func (a *Accountant) count(s Share, bytes int64) {
	after := a.held[shares[s].rank].Add(bytes)
	// Asking the caches at each change would slow down every request.
	if after/mib > (after-bytes)/mib {
		for _, p := range a.pools {
			p.shrinkIfDue()
		}
	}
}

// OnPressure names the function that brings a cache back within its pool's limit, which falls as other
// shares grow. It runs on a goroutine of its own, because the share that grows may hold any lock.
func (p *Pool) OnPressure(shrink func()) {
	if p != nil {
		p.shrink.Store(&shrink)
	}
}

func (p *Pool) shrinkIfDue() {
	shrink := p.shrink.Load()
	if shrink == nil || p.Used() <= p.Limit() {
		return
	}
	if running := p.shrinking.Swap(true); running {
		return
	}
	go func() {
		defer p.shrinking.Store(false)
		(*shrink)()
	}()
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
