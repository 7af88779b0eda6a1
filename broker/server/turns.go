package server

import (
	"container/heap"
	"sync"
	"time"
)

// turns lets a few connections at a time do a kind of costly work. The others wait without using a core
// or the work's memory. The oldest goes first, so a login that has begun finishes before another begins.
//
// A turn lapses after a while. Otherwise work that blocks, as on an identity provider, would stop all.
type turns struct {
	lapse time.Duration // constant

	mu      sync.Mutex
	free    int // 0 while anyone waits
	waiters turnQueue
}

type turnWaiter struct {
	since   time.Time
	granted chan struct{}
	index   int // in the queue; -1 once granted
}

// take waits for a turn for work that began at since. It fails if the connection closes or the server
// stops first. end may be called more than once.
func (t *turns) take(c *Conn, since time.Time) (end func(), err error) {
	if w := t.enter(since); w != nil {
		err = c.awaitGrant(w.granted, nil)
		if err != nil && t.withdraw(w) {
			return nil, err
		}
	}
	leave := sync.OnceFunc(t.leave)
	lapse := time.AfterFunc(t.lapse, leave)
	return func() {
		lapse.Stop()
		leave()
	}, nil
}

// enter takes a free turn and returns nil, or else queues a waiter.
func (t *turns) enter(since time.Time) *turnWaiter {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.free > 0 {
		t.free--
		return nil
	}
	w := &turnWaiter{since: since, granted: make(chan struct{})}
	heap.Push(&t.waiters, w)
	return w
}

// withdraw reports false if w has got its turn.
func (t *turns) withdraw(w *turnWaiter) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if w.index < 0 {
		return false
	}
	heap.Remove(&t.waiters, w.index)
	return true
}

func (t *turns) leave() {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.waiters) == 0 {
		t.free++
		return
	}
	close(heap.Pop(&t.waiters).(*turnWaiter).granted)
}

// turnQueue is a heap with the oldest waiter on top.
type turnQueue []*turnWaiter

func (q *turnQueue) Len() int           { return len(*q) }
func (q *turnQueue) Less(i, j int) bool { return (*q)[i].since.Before((*q)[j].since) }

func (q *turnQueue) Swap(i, j int) {
	all := *q
	all[i], all[j] = all[j], all[i]
	all[i].index, all[j].index = i, j
}

func (q *turnQueue) Push(waiter any) {
	w := waiter.(*turnWaiter)
	w.index = len(*q)
	*q = append(*q, w)
}

func (q *turnQueue) Pop() any {
	last := len(*q) - 1
	w := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	w.index = -1
	return w
}
