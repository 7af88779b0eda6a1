package share

import (
	"sluice/internal/base/memory"
	"sluice/internal/broker/share/delivery"
)

// UseMemory makes the queues take their memory from a node's shares. Call it before any other method.
func (l *Leader) UseMemory(a *memory.Accountant) {
	l.indexMemory = a.Pool(memory.QueueIndex)
	l.excerpts.Memory = a.Pool(memory.QueueCache)
	l.excerpts.Memory.OnPressure(l.excerpts.Shrink)
}

func (p *sharePartition) pressure() delivery.Pressure {
	l := p.leader
	most := l.Config().QueueIndexMaxBytes()
	return pressureOn(p.groupIndexBytes.Load(), l.indexBytes.Load(), min(l.indexMemory.Limit(), most), most)
}

// pressureOn returns the pressure on a queue that holds own of the used bytes. All queues may hold limit
// now, and most on an otherwise empty node. The largest queue stops growing first. With one level for all,
// its backlog would end the others' deduplication.
func pressureOn(own, used, limit, most int64) delivery.Pressure {
	// A backlog gives no memory back when other shares grow. A small queue must not pay for that.
	if own < limit/16 {
		limit = most
	}
	switch {
	case own >= memory.UserLimit(limit, used-own):
		return delivery.Full
	case used >= limit/2:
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
		p.leader.indexMemory.Charge(bytes - p.indexBytes)
		p.groupIndexBytes.Add(bytes - p.indexBytes)
		p.indexBytes = bytes
	}
}
