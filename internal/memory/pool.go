package memory

import (
	"container/list"
	"context"
	"sync"
	"sync/atomic"
)

// A Pool counts the bytes in use of one share. Reservations are granted in order, so none starves. One
// that is larger than the limit is granted when the pool is empty. A nil Pool grants everything.
//
// While nobody waits, only the methods of a user's pool take a lock or allocate. No wake-up is lost,
// because a claim raises queued before it reads used, and a release lowers used before it reads queued.
type Pool struct {
	*account
	user string // constant; empty unless For has returned the pool
}

// An account is what a share's pool and those of its users have in common.
type account struct {
	node  *Accountant // constant; nil in a pool that is no node's
	share Share       // constant; only with node

	fixed  atomic.Int64 // the limit, unless it is 0 in a node's pool
	used   atomic.Int64 // reserved or charged, and not released
	queued atomic.Int64 // claims.Len()

	shrink    atomic.Pointer[func()] // nil unless the share is a cache
	shrinking atomic.Bool            // set while shrink runs

	connections connections

	mu     sync.Mutex
	claims list.List // of *Claim, oldest first
	users  users
}

// NewPool returns an empty pool of a fixed size.
func NewPool(limitBytes int64) *Pool {
	p := &Pool{account: new(account)}
	p.fixed.Store(limitBytes)
	return p
}

// Limit returns the bytes that the share may hold now.
func (p *Pool) Limit() int64 {
	if p == nil {
		return unlimited
	}
	if fixed := p.fixed.Load(); fixed != 0 || p.node == nil {
		return fixed
	}
	return p.node.limit(p.share, p.used.Load())
}

// SetLimit fixes the pool's size, as a config does. With 0, a node's pool follows the rule again. It takes
// back nothing.
func (p *Pool) SetLimit(bytes int64) {
	if p != nil {
		p.fixed.Store(bytes)
		p.wake()
	}
}

// Used returns the bytes that are reserved or charged, by all users.
func (p *Pool) Used() int64 {
	if p == nil {
		return 0
	}
	return p.used.Load()
}

// Waiting returns the number of reservations that wait. A user's pool leaves out those of other users
// that wait for their own memory.
func (p *Pool) Waiting() int {
	if p == nil {
		return 0
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.claims.Len() + p.users.waiting(p.user)
}

// TryReserve reserves bytes if they fit and nobody waits.
func (p *Pool) TryReserve(bytes int64) bool {
	switch {
	case p == nil:
		return true
	case p.queued.Load() > 0: // overtaking the claims would starve a large one
		return false
	case p.user != "":
		return p.takeForUser(bytes)
	}
	return p.take(bytes)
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
	if p == nil {
		return
	}
	p.used.Add(bytes)
	p.report(bytes)
	if p.user != "" {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.promiseLocked(bytes)
	}
}

// Release returns bytes that were reserved or charged, in any portions.
func (p *Pool) Release(bytes int64) {
	if p != nil {
		p.Charge(-bytes)
		p.wake()
	}
}

// Set replaces the bytes in use, for the only owner of a pool in which nobody waits.
func (p *Pool) Set(bytes int64) {
	if p != nil {
		before := p.used.Swap(bytes)
		p.report(bytes - before)
	}
}

// A Claim is a place in a pool's queue, or before that in its user's.
type Claim struct {
	pool    *Pool
	bytes   int64
	granted func()

	// pool.mu guards these.
	queue *list.List // nil once granted or withdrawn
	place *list.Element
}

// Claim queues a reservation in a pool that is not nil, for a caller that waits in its own way. The pool
// calls granted once it has reserved the bytes, possibly at once. granted must not block or use the pool.
func (p *Pool) Claim(bytes int64, granted func()) *Claim {
	c := &Claim{pool: p, bytes: bytes, granted: granted}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.user == "" {
		c.moveLocked(&p.claims)
		p.grantLocked()
		return c
	}
	c.moveLocked(&p.users.get(p.user).claims)
	p.promiseLocked(0)
	return c
}

// Withdraw leaves the queue. It returns false if the claim has been granted, or withdrawn before.
func (c *Claim) Withdraw() bool {
	p := c.pool
	p.mu.Lock()
	defer p.mu.Unlock()
	if c.queue == nil {
		return false
	}
	promised := c.queue == &p.claims
	c.moveLocked(nil)
	switch { // smaller claims may have waited behind this one
	case p.user == "":
		p.grantLocked()
	case promised:
		p.promiseLocked(-c.bytes)
	default:
		p.promiseLocked(0)
	}
	return true
}

// moveLocked puts the claim at the back of a queue, or of none.
func (c *Claim) moveLocked(to *list.List) {
	if c.queue != nil {
		c.queue.Remove(c.place)
	}
	c.queue = to
	if to != nil {
		c.place = to.PushBack(c)
	}
	c.pool.queued.Store(int64(c.pool.claims.Len()))
}

func (p *Pool) take(bytes int64) bool {
	for {
		used := p.used.Load()
		if used > 0 && bytes > p.Limit()-used {
			return false
		}
		if p.used.CompareAndSwap(used, used+bytes) {
			p.report(bytes)
			return true
		}
	}
}

// report tells the node that used has changed by bytes.
func (p *Pool) report(bytes int64) {
	if p.node != nil {
		p.node.count(p.share, bytes)
	}
}

func (p *Pool) wake() {
	if p.queued.Load() > 0 {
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
		c.moveLocked(nil)
		c.granted()
	}
}
