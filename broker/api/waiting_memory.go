package api

// A request that waits has released its frame, but keeps state for each of its partitions.

import (
	"time"

	"sluice/internal/base/memory"
	"sluice/replication/partition"
)

const (
	waitingRequestBytes   = 1 << 10
	waitingPartitionBytes = 400
	// uncountedPartitions of a waiting fetch are part of its connection's memory.
	uncountedPartitions = 8

	// maxFetchPause is the clients' default fetch.max.wait.ms.
	maxFetchPause = 500 * time.Millisecond
)

func waitingBytes(partitions int) int64 {
	return waitingRequestBytes + int64(partitions)*waitingPartitionBytes
}

// ownPart returns the part of a pool that the request's user holds.
func (c *Context) ownPart(pool *memory.Pool) *memory.Pool {
	return pool.For(memory.UserOf(c.Principal.Name, c.RemoteAddr))
}

// producesFillMemory reports whether a connection's next Produce must wait for its earlier ones. That delays
// no connection whose own requests are answered, as those to other partitions than a slow follower's.
func (h *Handlers) producesFillMemory() bool {
	pool := h.Memory.Pool(memory.WaitingProduces)
	return pool.Used() >= pool.Limit()
}

// reserveWait reports whether there is memory for the fetch to wait. Without it, the connection pauses
// after an immediate response, or the consumer would poll in a busy loop.
func (f *fetchCall) reserveWait() bool {
	// Replication must not depend on clients, and a session is counted already.
	if f.follower != partition.NoBroker || f.session.Incremental() || len(f.parts.all) <= uncountedPartitions {
		return true
	}
	if f.context.origin != originNetwork { // it has no connection to pause
		return true
	}
	pool := f.context.ownPart(f.handlers.Memory.Pool(memory.WaitingFetches))
	bytes := waitingBytes(len(f.parts.all))
	if reserved := pool.TryReserve(bytes); !reserved {
		f.context.Request.Conn.Mute(min(milliseconds(f.request.MaxWaitMillis), maxFetchPause))
		return false
	}
	f.releaseWait = func() { pool.Release(bytes) }
	return true
}
