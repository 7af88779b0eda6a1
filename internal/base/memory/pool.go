package memory

import (
	"container/list"
	"context"
	"math"
	"sync"
	"sync/atomic"
)

// A Pool counts the bytes in use of one share. Reservations are granted in order, so none starves. One
// that is larger than the limit is granted when the pool is empty. A nil Pool grants everything.
//
// While nobody waits, no method takes a lock or allocates. No wake-up is lost, because a claim raises
// waiting before it reads used, and a release lowers used before it reads waiting.
type Pool struct {
	limit   atomic.Int64
	used    atomic.Int64 // reserved or charged, and not released
	waiting atomic.Int64 // claims.Len()

	mu     sync.Mutex
	claims list.List // of *Claim, oldest first
}

// NewPool returns an empty pool.
func NewPool(limitBytes int64) *Pool {
	p := new(Pool)
	p.limit.Store(limitBytes)
	return p
}

// Limit returns the pool's size in bytes.
func (p *Pool) Limit() int64 {
	if p == nil {
		return math.MaxInt64
	}
	return p.limit.Load()
}

// SetLimit changes the pool's size, for a config that overrides the share. It takes back nothing.
func (p *Pool) SetLimit(bytes int64) {
	if p != nil {
		p.limit.Store(bytes)
		p.wake()
	}
}

// Used returns the bytes that are reserved or charged.
func (p *Pool) Used() int64 {
	if p == nil {
		return 0
	}
	return p.used.Load()
}

// Waiting returns the number of reservations that wait.
func (p *Pool) Waiting() int {
	if p == nil {
		return 0
	}
	return int(p.waiting.Load())
}

// TryReserve reserves bytes if they fit and nobody waits.
func (p *Pool) TryReserve(bytes int64) bool {
	// Overtaking the claims would starve a large one.
	return p == nil || p.waiting.Load() == 0 && p.take(bytes)
}

// Reserve waits until it has reserved bytes. If ctx ends first, it returns ctx's error and holds nothing.
func (p *Pool) Reserve(ctx context.Context, bytes int64) error {
	if p.TryReserve(bytes) {
		return nil
	}
	granted := make(chan struct{})
	claim := p.Claim(bytes, func() { close(granted) })
	select {
	case <-granted:
	case <-ctx.Done():
		if claim.Withdraw() {
			return ctx.Err()
		}
	}
	return nil
}

// Charge counts memory that is already in use, even beyond the limit. Reservations then wait longer.
func (p *Pool) Charge(bytes int64) {
	if p != nil {
		p.used.Add(bytes)
	}
}

// Release returns bytes that were reserved or charged, in any portions.
func (p *Pool) Release(bytes int64) {
	if p != nil {
		p.used.Add(-bytes)
		p.wake()
	}
}

// A Claim is a place in a pool's queue.
type Claim struct {
	pool    *Pool
	bytes   int64
	granted func()
	place   *list.Element // nil once granted or withdrawn; guarded by pool.mu
}

// Claim queues a reservation in a pool that is not nil, for a caller that waits in its own way. The pool
// calls granted once it has reserved the bytes, possibly at once. granted must not block or use the pool.
func (p *Pool) Claim(bytes int64, granted func()) *Claim {
	c := &Claim{pool: p, bytes: bytes, granted: granted}
	p.mu.Lock()
	defer p.mu.Unlock()
	c.place = p.claims.PushBack(c)
	p.waiting.Add(1)
	p.grantLocked()
	return c
}

// Withdraw leaves the queue. It returns false if the claim has been granted, or withdrawn before.
func (c *Claim) Withdraw() bool {
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.place == nil {
		return false
	}
	p.dequeueLocked(c)
	p.grantLocked() // smaller claims may have waited behind this one
	return true
}

func (p *Pool) take(bytes int64) bool {
	for {
		used := p.used.Load()
		if used > 0 && bytes > p.limit.Load()-used {
			return false
		}
		if p.used.CompareAndSwap(used, used+bytes) {
			return true
		}
	}
}

func (p *Pool) wake() {
	if p.waiting.Load() > 0 {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.grantLocked()
	}
}

func (p *Pool) grantLocked() {
	for p.claims.Len() > 0 {
		c := p.claims.Front().Value.(*Claim)
		if !p.take(c.bytes) {
			return
		}
		p.dequeueLocked(c)
		c.granted()
	}
}

func (p *Pool) dequeueLocked(c *Claim) {
	p.claims.Remove(c.place)
	p.waiting.Add(-1)
	c.place = nil
}
