// Package memory finds how much memory a node may use, and shares it out by one rule: a holder may take a
// fixed part of what the others leave. The holders are the uses of the node's memory (shares.go), and
// within one use the users (users.go). Some memory thus stays free, and the largest holder waits first.
//
// Invariants: shares.go is the only list of shares. A Pool grants no reservation beyond its limit, except
// a single one to an otherwise empty pool. So no waiter depends on a release in another share.
//
// Concurrency: everything is safe for concurrent use. To rule out deadlocks, a goroutine never waits for
// a pool in which it holds memory, and waits for pools only in the order of their constants.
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
