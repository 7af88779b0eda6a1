// Package memory finds how much memory a node may use, and shares it out by one rule: a holder may take a
// fixed part of what the others leave. The holders are the uses of the node's memory (shares.go), and
// within one use the users (users.go). Some memory thus stays free, and the largest holder waits first.
//
// Invariants: shares.go is the only list of shares. A Pool grants no reservation beyond its limit, except
// a single one to an otherwise empty pool. So no waiter depends on a release in another share.
//
// Concurrency: everything is safe for concurrent use. To rule out deadlocks, a goroutine never waits for
// a pool in which it holds memory, and waits for pools only in the order of their constants.
//
// # How requests are counted
//
// The shares requests and controller_requests are each divided into four classes:
//
//   - requests up to 2 MiB, and responses that have no other share: 1/2
//   - larger requests: 6/16
//   - followers' requests, and those with which brokers verify or end transactions, up to 2 MiB: 1/16
//     of queued.max.request.bytes, by default 1/128 of the memory
//   - requests before a login: the same
//
// Half of each class is reserved, so that running producers do not queue behind stalled connections or
// another user, and no request starves. Requests up to 4 KiB never wait, and each class admits one
// request that is larger than the class. A request keeps its memory until it is complete, so half of
// the reserve admits only uploads that have proved quick. To measure that, a waiting connection reads
// up to 64 KiB ahead, in the connections' share.
//
// No share counts the decoded form of a request up to 32 KiB, the 80 KiB with which a TLS connection
// sends records, or the kernel's socket buffers. On Linux, the kernel queues about 128 KiB for a TLS
// connection beyond the bytes in flight, unless socket.send.buffer.bytes gives the buffer a size.
//
// # How responses are counted
//
// A response above 64 KiB that lists topics, configs, groups, offsets, transactions, producers, ACLs or
// users reserves six times its size before it is built, and keeps its buffer until it is sent.
// Concurrent Metadata requests for all topics share one response, from version 3, if their clients may
// describe every topic. Some responses have a size that is known only once they are built. The broker
// builds four of those at a time, and builds a large one again if it has had to wait for memory.
//
// A JoinGroup, SyncGroup or DeleteAcls response above 64 KiB reserves twice its size before it is
// encoded. Assignments in heartbeats, and a controller's response to a forwarded request, are counted
// with the requests once they are built.
package memory

import (
	"math"
	"runtime/debug"
	"sync"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

// CgroupLimit returns the lowest memory limit, in bytes, of the process's cgroup (v1 or v2) and its
// ancestors, or 0 if there is none.
var CgroupLimit = sync.OnceValue(func() int64 { return read(memlimit.FromCgroup) })

// Available returns the smaller of the cgroup limit and the physical memory, or 0 if both are unknown.
var Available = sync.OnceValue(func() int64 { return lowest(CgroupLimit(), read(memlimit.FromSystem)) })

// RuntimePart returns the part of a cgroup's limit that the Go runtime may use. The cgroup is also
// charged for the program's text, socket buffers and dirty pages.
func RuntimePart(cgroupLimit int64) int64 { return cgroupLimit / 100 * 80 }

// Limit is Available, or the Go runtime's limit (GOMEMLIMIT) if that is lower.
func Limit() int64 { return limitOf(Available(), CgroupLimit(), debug.SetMemoryLimit(-1)) }

func limitOf(available, cgroup, runtime int64) int64 {
	// A runtime limit that the program derived from the cgroup's is not a second, lower limit.
	if runtime == math.MaxInt64 || runtime == RuntimePart(cgroup) {
		return available
	}
	return lowest(available, runtime)
}

func read(provider memlimit.Provider) int64 {
	limit, err := provider()
	if err != nil || limit > math.MaxInt64 {
		return 0
	}
	return int64(limit)
}

func lowest(a, b int64) int64 {
	if a == 0 || b == 0 {
		return max(a, b)
	}
	return min(a, b)
}
