package share

import (
	"slices"

	"sluice/broker/share/delivery"
	"sluice/internal/memory"
	"sluice/protocol/ext/queuewire"
)

// UseMemory makes the queues take their memory from a node's shares. Call it before any other method.
func (l *Leader) UseMemory(a *memory.Accountant) {
	l.indexMemory = a.Pool(memory.QueueIndex)
	l.excerpts.Memory = a.Pool(memory.QueueCache)
	l.excerpts.Memory.OnPressure(l.excerpts.Shrink)
}

// sizableBytes is about what one partition of a queue holds even under full pressure.
const sizableBytes = 256 << 10

func (p *sharePartition) pressure() delivery.Pressure {
	l, c := p.leader, p.leader.Config()
	limit := c.QueueIndexMaxBytes()
	if !c.IsSet("sluice.queue.index.max.bytes") {
		limit = memory.UserLimit(min(l.indexMemory.Limit(), limit), 0) // the rest is for the small queues
	}
	return pressureOn(p.groupIndexBytes.Load(), l.indexBytes.Load(), limit, l.sizableQueues.Load())
}

// pressureOn returns the pressure on a queue that holds own of the used bytes.
func pressureOn(own, used, limit, sizableQueues int64) delivery.Pressure {
	switch {
	// A backlog gives no memory back. If a small queue had only what is left, a few backlogs would end its
	// deduplication. It may therefore always grow to an equal part of a third of the limit. Eight backlogs
	// that arrive in turn thus exceed the limit by up to 60 %.
	case own < limit/3/max(sizableQueues, 1), used < limit/2:
		return delivery.Relaxed
	case used < limit:
		return delivery.Tight
	}
	return delivery.Full
}

// awaitsMemoryLocked reports whether the queue's records wait because of the pressure on it.
func (p *sharePartition) awaitsMemoryLocked() bool {
	if p.queue == nil || p.pressure() == delivery.Relaxed {
		return false
	}
	return slices.ContainsFunc(p.statusLocked(0).Problems, func(problem queuewire.Problem) bool { return problem.Reason == queuewire.MemoryFull })
}

// accountLocked charges the queue's memory to the broker's budget.
func (p *sharePartition) accountLocked() {
	var bytes int64
	if p.queue != nil {
		bytes = p.queue.Bytes()
	}
	more := bytes - p.indexBytes
	if more == 0 {
		return
	}
	p.indexBytes = bytes
	p.leader.indexBytes.Add(more)
	p.leader.indexMemory.Charge(more)
	after := p.groupIndexBytes.Add(more)
	p.leader.sizableQueues.Add(sizable(after) - sizable(after-more))
}

// sizable returns 1 for a queue of at least sizableBytes, and otherwise 0.
func sizable(bytes int64) int64 { return min(bytes/sizableBytes, 1) }
