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

// waitingPool returns the pool in which the request waits, or nil for one of the node's own. It tells users
// apart only once the share is in heavy use, because that takes a lock.
func (c *Context) waitingPool(share memory.Share) (pool *memory.Pool, heavy bool) {
	if c.origin != originNetwork {
		return nil, false
	}
	pool = c.handlers.Memory.Pool(share)
	if used := pool.Used(); used == 0 || used <= pool.Limit()/8 {
		return pool, false
	}
	return c.ownPart(pool), true
}

// awaitRoomToWait delays a Produce while its user's earlier ones hold too much memory. Once the records
// are in the log, it would be too late. The followers' fetches free that memory, and they wait for none
// that this request holds. The caller releases the result from p.memory.
func (p *produceCall) awaitRoomToWait() (reservedBytes int64, err error) {
	pool, heavy := p.context.waitingPool(memory.WaitingProduces)
	p.memory = pool
	if !heavy || p.request.Acks != partition.AcksAll {
		return 0, nil
	}
	partitions := 0
	for i := range p.request.Topics {
		partitions += len(p.request.Topics[i].Partitions)
	}
	defer p.context.beginWait()()
	return waitingBytes(partitions), p.context.Request.Reserve(pool, waitingBytes(partitions))
}

// reserveWait reports whether there is memory for the fetch to wait. Without it, the connection pauses
// after an immediate response, or the consumer would poll in a busy loop.
func (f *fetchCall) reserveWait() bool {
	// Replication must not depend on clients, and a session is counted already.
	if f.follower != partition.NoBroker || f.session.Incremental() || len(f.parts.all) <= uncountedPartitions {
		return true
	}
	pool, _ := f.context.waitingPool(memory.WaitingFetches)
	bytes := waitingBytes(len(f.parts.all))
	if reserved := pool.TryReserve(bytes); !reserved {
		f.context.Request.Conn.Mute(min(milliseconds(f.request.MaxWaitMillis), maxFetchPause))
		return false
	}
	f.releaseWait = func() { pool.Release(bytes) }
	return true
}
