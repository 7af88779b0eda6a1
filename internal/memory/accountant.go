package memory

import (
	"sync"
	"sync/atomic"
)

// An Accountant divides the memory of one node. Each use of that memory, a Share, has a Pool that counts its
// bytes. A pool has no fixed limit: it asks the accountant, which derives one from what the other pools hold.
//
// A nil Accountant has nil pools, which limit nothing.
type Accountant struct {
	nodeBytes int64             // the memory that the node should keep to; constant and positive
	hardBytes int64             // the memory beyond which it is killed; constant, and at least nodeBytes
	pools     [shareCount]*Pool // constant
	// held has the bytes in the pools of each rank. A rank groups the shares by how long they keep memory.
	held [rankCount]atomic.Int64
}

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

// TransientBytes returns what requests, jobs and caches hold, which the node gets back by itself.
func TransientBytes(a *Accountant) int64 { return a.held[working].Load() + a.held[cached].Load() }

// limit returns the bytes that a share may hold, of which it holds ownBytes now.
func (a *Accountant) limit(s Share, ownBytes int64) int64 {
	storedBytes, otherBytes := a.heldBeside(s, ownBytes)
	bytes := s.beside(a.nodeBytes, a.hardBytes, storedBytes, otherBytes)
	if s == Connections {
		return max(bytes, a.leastForConnections(storedBytes))
	}
	return bytes
}

// heldBeside returns the stored state and the other bytes to which a share gives way: those of the other
// shares of its rank, and of the ranks that keep their memory longer. So a cache never limits a request.
func (a *Accountant) heldBeside(s Share, ownBytes int64) (storedBytes, otherBytes int64) {
	own := shares[s].rank
	storedBytes = a.held[stored].Load()
	if own == stored {
		return storedBytes - ownBytes, 0
	}
	for r := lasting; r <= own; r++ {
		otherBytes += a.held[r].Load()
	}
	return storedBytes, otherBytes - ownBytes
}

// leastForConnections returns what connections keep however many groups and transactional IDs are stored,
// up to the eighth that room leaves spare. One application that takes a new ID at each start would
// otherwise evict the other clients.
func (a *Accountant) leastForConnections(storedBytes int64) int64 {
	idBytes := a.pools[Groups].Used() + a.pools[Transactions].Used()
	withoutIDs := Connections.beside(a.nodeBytes, a.hardBytes, storedBytes-idBytes, 0)
	return min(withoutIDs, a.hardBytes/8)
}

// count records that a share has grown by bytes, which may be negative. Growth lowers the caches' limits.
func (a *Accountant) count(s Share, bytes int64) {
	after := a.held[shares[s].rank].Add(bytes)
	before := after - bytes
	// Only at each full MiB, because asking the caches at each change would slow down every request.
	if after/mib > before/mib {
		for _, p := range a.pools {
			p.shrinkIfDue()
		}
	}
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
		if !yield(u) {
			return
		}
	}
}
