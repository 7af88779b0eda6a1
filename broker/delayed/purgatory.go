// Package delayed parks operations until what they wait for has happened or time is up: a Fetch that found too few bytes, an acks=all
// Produce whose records are not committed yet, a DeleteRecords that waits for the followers. Kafka calls such a place a purgatory.
//
// Whoever changes something that operations may wait for calls Changed, in its own goroutine, and the first of the operations finish right
// there: nothing polls, and nobody is woken. Changed costs one atomic load as long as nobody waits.
package delayed

import (
	"context"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"sluice/internal/clock"
)

// Key names one thing that can change. Keys are never used twice.
type Key uint64

// AnyKey is handed to Ready when nothing in particular has changed: look at everything.
const AnyKey Key = 0

// Metadata changes whenever this node has acted on something new in the cluster's metadata.
const Metadata Key = math.MaxUint64

// Outcome says why an operation finishes.
type Outcome int8

const (
	// Satisfied: Ready has returned true.
	Satisfied Outcome = iota
	// Expired: the time to wait is over.
	Expired
	// Cancelled: the context has ended or the purgatory is closed; there may be nobody left to answer.
	Cancelled
)

// Operation is what waits.
type Operation interface {
	// Ready reports whether the operation can finish now that key has changed. Calls for one operation never overlap, nor does Finish with
	// them. It must not block.
	Ready(key Key) bool
	// Finish ends the operation. It is called once, with no lock held, in the goroutine that caused it or, where one change ends many, in one of its own.
	Finish(o Outcome)
}

const shardCount = 64 // a power of two

// finishedAtOnce is how many operations one change finishes in its own goroutine: who writes a record should not have to answer a hundred readers first.
const finishedAtOnce = 4

// A Timer is one that runs; stopping it may come too late.
type Timer interface{ Stop() bool }

// Purgatory holds parked operations by the keys that they watch.
type Purgatory struct {
	after  func(wait time.Duration, f func()) Timer
	start  func(f func()) // runs f, mostly in a goroutine of its own
	shards [shardCount]shard
	parked atomic.Int64
	closed atomic.Bool
}

// shard holds the watches of some keys. Watches of one key form a ring without a head: the map points at any of them.
type shard struct {
	waiting atomic.Int64 // number of watches in the map; read without the lock
	mu      struct {
		sync.Mutex
		watches map[Key]*watch
	}
	_ [64]byte // keep neighbouring shards out of each other's cache lines
}

// watch ties one parked operation to one key.
type watch struct {
	key        Key
	ticket     *ticket
	prev, next *watch
}

// ticket is one parked operation.
type ticket struct {
	purgatory *Purgatory
	operation Operation
	watches   []watch
	timer     Timer
	detach    func() bool // from the context
	// turn makes sure that one goroutine at a time asks the operation. Others, and the same one further up its stack, leave a note for it.
	turn struct {
		sync.Mutex
		asking bool
		again  bool    // ask once more: something has changed since
		over   bool    // time is up, or the operation is cancelled
		why    Outcome // if over
		done   bool
	}
}

// New returns an empty purgatory.
func New() *Purgatory { return NewWithClock(clock.System()) }

// NewWithClock returns an empty purgatory whose timeouts follow c.
func NewWithClock(c clock.Clock) *Purgatory {
	return &Purgatory{
		after: func(wait time.Duration, f func()) Timer { return c.AfterFunc(wait, f) },
		start: func(f func()) { go f() },
	}
}

// NewWithTimers is New for one who has a time of its own, and no goroutines: after runs f when that has passed, and must not do so before it returns.
func NewWithTimers(after func(wait time.Duration, f func()) Timer) *Purgatory {
	return &Purgatory{after: after, start: func(f func()) { f() }}
}

// Park makes op wait for a change of one of the keys that makes it ready, for the time to pass, or for ctx to end. The operation may
// finish before Park returns, and does so when there is no time to wait. What changed before Park is not missed: Ready(AnyKey) is asked once after the keys
// are watched.
func (p *Purgatory) Park(ctx context.Context, op Operation, keys []Key, wait time.Duration) {
	t := &ticket{purgatory: p, operation: op, watches: make([]watch, len(keys))}
	p.parked.Add(1)
	t.turn.asking = true // nobody finishes the operation before it is set up
	for i, key := range keys {
		t.watches[i] = watch{key: key, ticket: t}
		p.shard(key).add(&t.watches[i])
	}
	t.timer = p.after(wait, func() { t.end(Expired) })
	t.detach = context.AfterFunc(ctx, func() { t.end(Cancelled) })
	switch {
	case p.closed.Load():
		t.end(Cancelled)
	case wait <= 0:
		t.end(Expired)
	}
	if o, over := t.ask(AnyKey); over {
		t.leave(o)
	}
}

// Changed lets the operations that watch key finish if they are ready.
func (p *Purgatory) Changed(key Key) {
	s := p.shard(key)
	if s.waiting.Load() == 0 {
		return
	}
	var room [8]*ticket
	p.try(s.tickets(key, room[:0]), key)
}

// try asks operations, and finishes those that are ready.
func (p *Purgatory) try(tickets []*ticket, key Key) {
	finished := 0
	for _, t := range tickets {
		o, over := t.try(key)
		if !over {
			continue
		}
		if finished++; finished > finishedAtOnce {
			p.start(func() { t.leave(o) })
		} else {
			t.leave(o)
		}
	}
}

// Recheck asks every operation anew: something has changed that is no key's. An operation parked later is asked anyway.
func (p *Purgatory) Recheck() {
	for i := range p.shards {
		p.try(p.shards[i].all(), AnyKey)
	}
}

// Len is the number of operations that wait.
func (p *Purgatory) Len() int { return int(p.parked.Load()) }

// Close finishes every operation as cancelled, and each one parked from now on.
func (p *Purgatory) Close() {
	p.closed.Store(true)
	for i := range p.shards {
		for _, t := range p.shards[i].all() {
			t.end(Cancelled)
		}
	}
}

func (p *Purgatory) shard(key Key) *shard { return &p.shards[key%shardCount] }

// try asks the operation, or has it asked again by whoever does right now. Where it is over, the caller has to call leave.
func (t *ticket) try(key Key) (o Outcome, over bool) {
	t.turn.Lock()
	if t.turn.done || t.turn.asking {
		t.turn.again = true
		t.turn.Unlock()
		return 0, false
	}
	t.turn.asking = true
	t.turn.Unlock()
	return t.ask(key)
}

// ask runs with turn.asking set, by one goroutine. Where the operation is over, the caller has to call leave.
func (t *ticket) ask(key Key) (o Outcome, over bool) {
	for {
		ready := t.operation.Ready(key)
		t.turn.Lock()
		if ready || t.turn.over {
			outcome := Satisfied
			if !ready {
				outcome = t.turn.why
			}
			t.turn.done = true
			t.turn.Unlock()
			return outcome, true
		}
		if !t.turn.again {
			t.turn.asking = false
			t.turn.Unlock()
			return 0, false
		}
		t.turn.again = false
		t.turn.Unlock()
		key = AnyKey
	}
}

// end finishes the operation although it is not ready.
func (t *ticket) end(why Outcome) {
	t.turn.Lock()
	if t.turn.done || t.turn.over {
		t.turn.Unlock()
		return
	}
	t.turn.over, t.turn.why = true, why
	if t.turn.asking { // whoever asks will see it
		t.turn.Unlock()
		return
	}
	t.turn.done = true
	t.turn.Unlock()
	t.leave(why)
}

// leave is reached once for each ticket, by whoever set turn.done.
func (t *ticket) leave(o Outcome) {
	for i := range t.watches {
		t.purgatory.shard(t.watches[i].key).remove(&t.watches[i])
	}
	t.timer.Stop()
	t.detach()
	t.purgatory.parked.Add(-1)
	t.operation.Finish(o)
}

func (s *shard) add(w *watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.mu.watches == nil {
		s.mu.watches = make(map[Key]*watch)
	}
	if at := s.mu.watches[w.key]; at == nil {
		w.prev, w.next = w, w
		s.mu.watches[w.key] = w
	} else { // behind the others, so that they are tried in the order in which they came
		w.prev, w.next = at.prev, at
		at.prev.next = w
		at.prev = w
	}
	s.waiting.Add(1)
}

func (s *shard) remove(w *watch) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if w.next == w {
		delete(s.mu.watches, w.key)
	} else {
		w.prev.next, w.next.prev = w.next, w.prev
		if s.mu.watches[w.key] == w {
			s.mu.watches[w.key] = w.next
		}
	}
	w.prev, w.next = nil, nil
	s.waiting.Add(-1)
}

func (s *shard) tickets(key Key, into []*ticket) []*ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.mu.watches[key]
	if first == nil {
		return into
	}
	into = append(into, first.ticket)
	for w := first.next; w != first; w = w.next {
		into = append(into, w.ticket)
	}
	return into
}

func (s *shard) all() []*ticket {
	s.mu.Lock()
	defer s.mu.Unlock()
	var found []*ticket
	for _, first := range s.mu.watches {
		found = append(found, first.ticket)
		for w := first.next; w != first; w = w.next {
			found = append(found, w.ticket)
		}
	}
	return found
}
