// Package timerheap orders the deadlines of a coordinator state machine. It reads no clock and
// starts no goroutine. A Heap is not safe for concurrent use.
package timerheap

import "container/heap"

// Timer is one deadline. Its owner embeds it, so scheduling needs no lookup and no allocation.
// The zero value is not scheduled. A scheduled Timer must not be copied.
type Timer[T any] struct {
	Value T // tells the caller of PopDue what to do

	atMs  int64 // the deadline
	keyMs int64 // the sort key; never after atMs
	index int   // position in the heap plus one; 0 when not scheduled
}

// Scheduled reports whether t is in a heap.
func (t *Timer[T]) Scheduled() bool { return t.index != 0 }

// AtMs returns the deadline that t was last scheduled for.
func (t *Timer[T]) AtMs() int64 { return t.atMs }

// Heap holds scheduled timers. The zero value is empty.
type Heap[T any] struct{ timers byKey[T] }

// Schedule sets or moves t's deadline. Every heartbeat postpones a timer, so postponing is O(1):
// the timer keeps its position until it reaches the top of the heap.
func (h *Heap[T]) Schedule(t *Timer[T], atMs int64) {
	t.atMs = atMs
	switch {
	case t.index == 0:
		t.keyMs = atMs
		heap.Push(&h.timers, t)
	case atMs < t.keyMs:
		t.keyMs = atMs
		heap.Fix(&h.timers, t.index-1)
	}
}

// Cancel removes t if it is scheduled.
func (h *Heap[T]) Cancel(t *Timer[T]) {
	if t.index != 0 {
		heap.Remove(&h.timers, t.index-1)
	}
}

// Len returns the number of scheduled timers.
func (h *Heap[T]) Len() int { return len(h.timers) }

// Deadline returns the earliest deadline, or false if the heap is empty.
func (h *Heap[T]) Deadline() (atMs int64, ok bool) {
	if len(h.timers) == 0 {
		return 0, false
	}
	for h.timers[0].keyMs < h.timers[0].atMs {
		h.timers[0].keyMs = h.timers[0].atMs
		heap.Fix(&h.timers, 0)
	}
	return h.timers[0].atMs, true
}

// PopDue removes and returns the earliest timer that is due at nowMs, or nil if none is.
func (h *Heap[T]) PopDue(nowMs int64) *Timer[T] {
	if atMs, ok := h.Deadline(); !ok || atMs > nowMs {
		return nil
	}
	return heap.Pop(&h.timers).(*Timer[T])
}

// Shift moves every deadline by byMs.
func (h *Heap[T]) Shift(byMs int64) {
	for _, t := range h.timers {
		t.atMs += byMs
		t.keyMs += byMs
	}
}

// byKey implements heap.Interface.
type byKey[T any] []*Timer[T]

func (h byKey[T]) Len() int           { return len(h) }
func (h byKey[T]) Less(i, j int) bool { return h[i].keyMs < h[j].keyMs }
func (h byKey[T]) Swap(i, j int) {
	h[i], h[j] = h[j], h[i]
	h[i].index, h[j].index = i+1, j+1
}

func (h *byKey[T]) Push(x any) {
	t := x.(*Timer[T])
	*h = append(*h, t)
	t.index = len(*h)
}

func (h *byKey[T]) Pop() any {
	old := *h
	t := old[len(old)-1]
	old[len(old)-1] = nil
	*h = old[:len(old)-1]
	t.index = 0
	return t
}
