// Package backlog bounds the unsynced bytes of a log directory by what its disk syncs in about a second.
//
// A round of syncs takes all that has been appended, and rounds end in order. So a producer that does
// not wait for acknowledgements could fill the page cache, and every other write would wait for that.
// Each batch of a client is therefore admitted before its append:
//
//   - Below the limit, at once. That costs one atomic addition.
//   - Above it, still at once if its connection sends little.
//   - Otherwise it takes a turn, and its connection is not read meanwhile. Small batches go first.
//
// The limit is the directory's, or many connections would each add a second. Followers and the broker's
// own writes count, but take no turn: each waits for its sync before it appends more.
//
// A Backlog is safe for concurrent use. Its lock is the last that a goroutine takes.
package backlog

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// target is the time in which the disk should sync a full backlog.
	target = time.Second
	// minLimit is also the first limit. It holds a request of the clients' default size.
	minLimit = 1 << 20
	// minAllowance is what a connection may always send in the target time, and still count as light.
	minAllowance = 16 << 10
	// maxPassedRounds is the number of rounds that sync all bytes of a moment: two that run, and the next.
	maxPassedRounds = 3
)

// A Backlog counts the bytes of one directory that are admitted or appended, and not yet synced.
type Backlog struct {
	bytes   atomic.Int64
	limit   atomic.Int64 // written under mu
	waiting atomic.Int64 // len(turns); written under mu

	mu       sync.Mutex
	turns    []*turn   // by due
	granted  int64     // the bytes of all turns so far
	passed   int       // the rounds that have ended since the last grant, while there were turns
	syncedAt time.Time // the end of the last round
}

// turn is a batch that waits.
type turn struct {
	bytes   int64
	due     int64 // the value of Backlog.granted at which equal shares of the disk would complete it
	granted chan struct{}
}

// A Sender is a connection's recent use of full backlogs. The connection's goroutine owns it.
type Sender struct {
	since time.Time
	bytes int64 // sent to full backlogs since then
}

// New returns an empty Backlog.
func New() *Backlog {
	b := &Backlog{}
	b.limit.Store(minLimit)
	return b
}

// Appended counts bytes until Synced or Remove.
func (b *Backlog) Appended(bytes int64) { b.bytes.Add(bytes) }

// Remove stops counting bytes that say nothing about the disk's speed.
func (b *Backlog) Remove(bytes int64) {
	b.bytes.Add(-bytes)
	if b.waiting.Load() > 0 {
		b.mu.Lock()
		defer b.mu.Unlock()
		b.grantLocked()
	}
}

// A Round describes a round of syncs.
type Round struct {
	Bytes int64     // that it syncs
	Ahead int64     // the bytes of the earlier rounds that were running when it began
	Since time.Time // of its first append
}

// Synced follows the end of a round, and fits the limit to the time that it has taken.
func (b *Backlog) Synced(r Round) {
	b.bytes.Add(-r.Bytes)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.syncedAt = time.Now()
	took, limit := max(b.syncedAt.Sub(r.Since), time.Microsecond), b.limit.Load()
	fits := int64(float64(r.Ahead+r.Bytes) * target.Seconds() / took.Seconds())
	if took > target {
		b.limit.Store(max(min(fits, limit), minLimit))
	} else { // a small round is no sign of a slow disk, and the rounds ahead may have been almost done
		b.limit.Store(min(max(fits, limit), 2*limit))
	}
	if len(b.turns) == 0 {
		return
	}
	b.passed++
	if b.passed >= maxPassedRounds { // or followers and light senders could keep the backlog full for ever
		b.grantFirstLocked()
	}
	b.grantLocked()
}

func (b *Backlog) grantLocked() {
	for len(b.turns) > 0 && b.bytes.Load() < b.limit.Load() {
		b.grantFirstLocked()
	}
}

func (b *Backlog) grantFirstLocked() {
	t := b.turns[0]
	b.endLocked(t)
	b.granted += t.bytes
	b.passed = 0
	close(t.granted)
}

// endLocked takes a turn out of the queue and counts its bytes, unless that has been done.
func (b *Backlog) endLocked(t *turn) {
	if i := slices.Index(b.turns, t); i >= 0 {
		b.turns = slices.Delete(b.turns, i, i+1)
		b.waiting.Add(-1)
		b.bytes.Add(t.bytes)
	}
}

// enter counts a batch's bytes, or returns its turn.
func (b *Backlog) enter(s *Sender, bytes int64) *turn {
	if b.waiting.Load() == 0 && b.bytes.Load() < b.limit.Load() {
		b.bytes.Add(bytes)
		return nil
	}
	if now := time.Now(); now.Sub(s.since) > target {
		*s = Sender{since: now}
	}
	s.bytes += bytes
	b.mu.Lock()
	defer b.mu.Unlock()
	senders, limit := int64(len(b.turns)+1), b.limit.Load()
	// Enough light senders outrun the disk too, so there is a second limit for them. It is more than
	// a batch above the first, by which the others can exceed that.
	if s.bytes <= max(limit/8/senders, minAllowance) && b.bytes.Load() < 2*limit+minLimit {
		b.bytes.Add(bytes)
		return nil
	}
	t := &turn{bytes: bytes, due: b.granted + bytes*senders, granted: make(chan struct{})}
	at := sort.Search(len(b.turns), func(i int) bool { return b.turns[i].due > t.due })
	b.turns = slices.Insert(b.turns, at, t)
	b.waiting.Add(1)
	b.grantLocked() // a Remove may have made room, and seen no turn
	return t
}
