package share

import (
	"sluice/internal/base/memory"
	"sluice/internal/broker/share/delivery"
)

// UseMemory makes the queues take their memory from a node's shares. Call it before any other method.
func (l *Leader) UseMemory(a *memory.Accountant) {
	l.memory = a
	l.excerpts.MaxBytes = int(a.Pool(memory.QueueCache).Limit())
	a.Track(memory.QueueCache, l.excerpts.Usage)
	a.Track(memory.QueueIndex, func() (int64, int64) { return l.indexBytes.Load(), l.indexBudget() })
}

// indexBudget returns the bytes that the indexes of all queues may use now.
func (l *Leader) indexBudget() int64 {
	if c := l.Config(); l.memory == nil || c.IsSet("sluice.queue.index.max.bytes") {
		return c.QueueIndexMaxBytes()
	}
	return l.memory.QueueIndexRoom()
}

func (p *sharePartition) pressure() delivery.Pressure {
	return pressureOn(p.groupIndexBytes.Load(), p.leader.indexBytes.Load(), p.leader.indexBudget())
}

// maxPerFree is how many times the free memory one queue may hold. The largest queue thus stops growing
// first, and leaves room for the others. With one level for all, its backlog would end their deduplication.
const maxPerFree = 8

// pressureOn returns the pressure on a queue that holds own of the used bytes.
func pressureOn(own, used, budget int64) delivery.Pressure {
	switch free := budget - used; {
	case own/maxPerFree >= free:
		return delivery.Full
	case used >= budget/2:
		return delivery.Tight
	}
	return delivery.Relaxed
}

// accountLocked charges the queue's memory to the broker's budget.
func (p *sharePartition) accountLocked() {
	var bytes int64
	if p.queue != nil {
		bytes = p.queue.Bytes()
	}
	if bytes != p.indexBytes {
		p.leader.indexBytes.Add(bytes - p.indexBytes)
		p.groupIndexBytes.Add(bytes - p.indexBytes)
		p.indexBytes = bytes
	}
}
