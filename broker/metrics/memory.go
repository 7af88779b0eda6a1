package metrics

import "sluice/internal/memory"

// SetMemory names the accountant of the node's memory.
func (b *Broker) SetMemory(a *memory.Accountant) { b.memory.Store(a) }

func (b *Broker) collectMemory(emit *page) {
	accountant := b.memory.Load()
	if accountant == nil {
		return
	}
	for u := range accountant.Usage {
		emit.send(memoryUsed, float64(u.UsedBytes), u.Share.String())
		emit.send(memoryLimit, float64(u.LimitBytes), u.Share.String())
		emit.send(memoryWaiting, float64(u.Waiting), u.Share.String())
	}
}
