package server

import (
	"container/list"
	"sync"
	"sync/atomic"
	"time"

	"sluice/internal/memory"
)

// A lane is a share of a budget with its own admission rule. Normally only laneShared is used. The
// others keep requests flowing when slow or stalled uploads have filled it. They admit only whole
// frames, which never wait again, so partly received frames cannot deadlock.
type lane uint8

const (
	laneShared      lane = iota // frames, which grow as they arrive, and responses
	laneEstablished             // quick frames of connections that recently completed one of similar size
	laneNewest                  // quick frames that just began to wait, ahead of a backlog of stalled ones
	laneFallback                // the oldest and the newest waiter in turn, of any size
	lanes
)

var laneEighths = [lanes]int64{laneShared: 4, laneEstablished: 1, laneNewest: 1, laneFallback: 2}

const (
	newestFor   = uploadStall + 2*shedInterval // outlasts the shedding of the lane's current holders
	newestTried = 64                           // bounds the work of one release
)

// A budget limits the memory of one class of requests across all connections.
type budget struct {
	limit     func() int64 // constant
	pool      *memory.Pool // constant; charged for all of held; may be nil
	ceiling   atomic.Int64 // for memory that cannot wait; see take
	held      [lanes]atomic.Int64
	contended atomic.Bool  // memory ran out since shed last checked
	waiting   atomic.Int64 // waiters.Len()

	mu       sync.Mutex
	waiters  list.List        // of *reservation, oldest first
	backNext bool             // laneFallback serves the back of waiters next
	byUser   map[holder]int64 // the bytes of granted reservations; no value is 0
}

// A holder is one user in one lane.
type holder struct {
	user string
	lane lane
}

// A reservation is a claim on the memory for a whole frame.
type reservation struct {
	user        string
	bytes       int
	established bool
	quick       bool          // see promote
	since       time.Time     // when quick was set
	granted     chan struct{} // closed once lane is set
	lane        lane
	waiter      *list.Element // nil once granted
}

func (r *reservation) isGranted() bool {
	select {
	case <-r.granted:
		return true
	default:
		return false
	}
}

func (b *budget) setCeiling(ceiling int64) {
	b.ceiling.Store(ceiling)
	b.wake()
}

func (b *budget) used() (bytes int64) {
	for l := range lanes {
		bytes += b.held[l].Load()
	}
	return bytes
}

func (b *budget) overdrawn() bool { return b.used() > b.limit() }

func (b *budget) laneBytes(l lane) int64 { return b.limit() / 8 * laneEighths[l] }

// take charges memory that cannot wait, and reports whether the total is below the ceiling.
func (b *budget) take(n int) bool {
	b.pool.Charge(int64(n))
	return b.held[laneShared].Add(int64(n)) < b.ceiling.Load()
}

// tryTake charges n bytes if they fit the lane. An empty laneFallback fits any size.
func (b *budget) tryTake(l lane, n int) bool {
	for {
		held := b.held[l].Load()
		if held+int64(n) > b.laneBytes(l) && (l != laneFallback || held > 0) {
			return false
		}
		if b.held[l].CompareAndSwap(held, held+int64(n)) {
			b.pool.Charge(int64(n))
			return true
		}
	}
}

// release returns bytes to laneShared.
func (b *budget) release(n int) {
	b.held[laneShared].Add(-int64(n))
	b.pool.Release(int64(n))
	b.wake()
}

func (b *budget) wake() {
	if b.waiting.Load() > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.grantLocked()
	}
}

// reserve queues a reservation, which may be granted at once. The caller must cancel it eventually.
func (b *budget) reserve(user string, bytes int, established bool) *reservation {
	r := &reservation{user: user, bytes: bytes, established: established, granted: make(chan struct{})}
	b.mu.Lock()
	defer b.mu.Unlock()
	r.waiter = b.waiters.PushBack(r)
	b.waiting.Add(1)
	b.grantLocked()
	return r
}

// promote opens laneEstablished and laneNewest to a reservation whose frame arrives quickly.
func (b *budget) promote(r *reservation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.waiter == nil {
		return
	}
	r.quick = true
	r.since = time.Now()
	b.waiters.MoveToBack(r.waiter) // among the newestTried
	b.grantLocked()
}

// cancel withdraws a waiting reservation or releases a granted one.
func (b *budget) cancel(r *reservation) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if r.waiter != nil {
		b.dequeueLocked(r)
	} else {
		b.held[r.lane].Add(-int64(r.bytes))
		b.pool.Release(int64(r.bytes))
		b.countLocked(holder{r.user, r.lane}, -r.bytes)
	}
	b.grantLocked()
}

// grantLocked hands out free memory:
//
//  1. Alternately to the front and the back of the queue, until a waiter does not fit. So no frame
//     starves, and one too large for the other lanes does not wait for a whole backlog.
//  2. From the back, to each waiter that fits a lane it is entitled to.
func (b *budget) grantLocked() {
	for e := b.waiters.Front(); e != nil; e = b.waiters.Front() {
		if b.backNext {
			e = b.waiters.Back()
		}
		if r := e.Value.(*reservation); !b.tryGrantLocked(r, laneShared) && !b.tryGrantLocked(r, laneFallback) {
			break
		}
		b.backNext = !b.backNext
	}
	now := time.Now()
	for e, tried := b.waiters.Back(), 0; e != nil && tried < newestTried; tried++ {
		r := e.Value.(*reservation)
		e = e.Prev()
		if b.tryGrantLocked(r, laneShared) || !r.quick { // a slow frame would keep quick ones out of their lanes
			continue
		}
		if r.established && b.tryGrantLocked(r, laneEstablished) {
			continue
		}
		if now.Sub(r.since) < newestFor {
			b.tryGrantLocked(r, laneNewest)
		}
	}
}

func (b *budget) tryGrantLocked(r *reservation, l lane) bool {
	h := holder{r.user, l}
	// Without this limit, one user's slow uploads could fill every lane.
	if own := b.byUser[h]; own > 0 && own+int64(r.bytes) > memory.UserLimit(b.laneBytes(l), b.held[l].Load()-own) {
		return false
	}
	if taken := b.tryTake(l, r.bytes); !taken {
		return false
	}
	b.countLocked(h, r.bytes)
	b.dequeueLocked(r)
	r.lane = l
	close(r.granted)
	return true
}

func (b *budget) countLocked(h holder, bytes int) {
	if b.byUser == nil {
		b.byUser = map[holder]int64{}
	}
	b.byUser[h] += int64(bytes)
	if b.byUser[h] == 0 {
		delete(b.byUser, h)
	}
}

func (b *budget) dequeueLocked(r *reservation) {
	b.waiters.Remove(r.waiter)
	b.waiting.Add(-1)
	r.waiter = nil
}
