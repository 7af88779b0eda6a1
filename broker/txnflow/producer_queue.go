package txnflow

import (
	"slices"
	"sync"

	"sluice/protocol/record"
)

// ProducerQueues keeps each producer's transactional writes in arrival order. Some writes wait for
// the coordinator and others do not, and reordering them would break the sequence numbers. A queue
// exists only while it is non-empty. The zero value is ready to use.
type ProducerQueues struct {
	mu         sync.Mutex // guards the map, its queues and their slots; not held during a write
	byProducer map[record.ProducerID]*queue
}

type queue struct {
	producerID record.ProducerID
	slots      []*Slot // unfinished writes, in arrival order
	draining   bool    // a goroutine is running the writes; Run sets it, and head clears it
}

// Slot is the position of one write in its producer's queue.
type Slot struct {
	queue *queue
	write func() // nil while it waits for the coordinator
}

// Busy reports whether the producer has unfinished writes.
func (qs *ProducerQueues) Busy(producerID record.ProducerID) bool {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	return qs.byProducer[producerID] != nil
}

// Reserve appends a slot to the producer's queue. The caller must pass it to Run, or the queue
// stalls.
func (qs *ProducerQueues) Reserve(producerID record.ProducerID) *Slot {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	if qs.byProducer == nil {
		qs.byProducer = map[record.ProducerID]*queue{}
	}
	q := qs.byProducer[producerID]
	if q == nil {
		q = &queue{producerID: producerID}
		qs.byProducer[producerID] = q
	}
	slot := &Slot{queue: q}
	q.slots = append(q.slots, slot)
	return slot
}

// After calls f once the producer's earlier writes have finished, inline if there are none.
func (qs *ProducerQueues) After(producerID record.ProducerID, f func()) {
	if !qs.Busy(producerID) {
		f()
		return
	}
	qs.Run(qs.Reserve(producerID), f)
}

// Run calls write once its slot is first in the queue. If it already is, write runs inline.
func (qs *ProducerQueues) Run(slot *Slot, write func()) {
	q := slot.queue
	qs.mu.Lock()
	slot.write = write
	start := !q.draining && q.slots[0] == slot
	if start {
		q.draining = true
	}
	qs.mu.Unlock()
	if start {
		qs.drain(q)
	}
}

// drain runs the ready writes at the head of the queue, in order.
func (qs *ProducerQueues) drain(q *queue) {
	for slot := qs.head(q, 0); slot != nil; slot = qs.head(q, 1) {
		slot.write()
	}
}

// head removes the first done slots and returns the next. If that one is missing or not ready, head
// ends the drain and returns nil.
func (qs *ProducerQueues) head(q *queue, done int) *Slot {
	qs.mu.Lock()
	defer qs.mu.Unlock()
	q.slots = slices.Delete(q.slots, 0, done)
	if len(q.slots) > 0 && q.slots[0].write != nil {
		return q.slots[0]
	}
	if len(q.slots) == 0 {
		delete(qs.byProducer, q.producerID)
	}
	q.draining = false
	return nil
}
