package pipeline

// A request that waits has released its frame, but keeps state for each of its partitions.

import (
	"sluice/internal/memory"
)

const (
	waitingRequestBytes   = 1 << 10
	waitingPartitionBytes = 400
)

func WaitingBytes(partitions int) int64 {
	return waitingRequestBytes + int64(partitions)*waitingPartitionBytes
}

// OwnPart returns the part of a pool that the request's user holds.
func (c *Context) OwnPart(pool *memory.Pool) *memory.Pool {
	return pool.For(memory.UserOf(c.Principal.Name, c.RemoteAddr))
}

// producesFillMemory reports whether a connection's next Produce must wait for its earlier ones. That delays
// no connection whose own requests are answered, as those to other partitions than a slow follower's.
func (h *Pipeline) producesFillMemory() bool {
	pool := h.Memory.Pool(memory.WaitingProduces)
	return pool.Used() >= pool.Limit()
}
