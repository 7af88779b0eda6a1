package coordhost

// Offsets and transactional IDs outlive their clients by a week. Without a limit they would kill the node,
// and again at each start. New ones are refused unless unused groups can make room. No transactional ID
// expires early: its producer may only be quiet, and a refused one gets an error and loses nothing.

import (
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/internal/memory"
)

// bytesPerCharge relates a machine's estimate to its charge. The accountant expects stored state to double
// once it is in use, as a partition does, and the estimate covers that already.
const bytesPerCharge = 2

// storedBytes returns the charge for a machine.
func storedBytes[M interface{ Bytes() int64 }](m M) int64 { return m.Bytes() / bytesPerCharge }

// admission returns a function that fails while a share is full. what names the share's items, for the log.
func (n Node) admission(share memory.Share, what string) func() error {
	pool := n.Memory.Pool(share)
	warn := n.refusalWarning(pool, what+" use all of their memory, so new ones are refused; add memory, or look for an application that takes a new ID at each start")
	return func() error {
		if pool == nil || pool.Used() < pool.Limit() {
			return nil
		}
		warn()
		return kerr.PolicyViolation
	}
}

// roomForMember returns group.Environment.HasRoomForMember. The larger a subscription, the more of the
// share it leaves, or an application that leaks members would keep every other consumer from starting.
func (n Node) roomForMember() func(subscriptionBytes int64) bool {
	pool := n.Memory.Pool(memory.GroupMembers)
	warn := n.refusalWarning(pool, "group members use their memory, so new ones are refused; add memory, or look for an application that does not close its consumers")
	return func(subscriptionBytes int64) bool {
		if pool == nil || pool.Used() < memory.MembersLimit(pool.Limit(), subscriptionBytes) {
			return true
		}
		warn()
		return false
	}
}

// refusalWarning returns a function that logs a message about a pool, at most once a minute.
func (n Node) refusalWarning(pool *memory.Pool, message string) func() {
	var quietUntil atomic.Int64
	return func() {
		if now := n.Clock.Elapsed(); int64(now) >= quietUntil.Load() {
			quietUntil.Store(int64(now + time.Minute))
			n.Log.Warn(message, zap.Int64("limit_bytes", pool.Limit()))
		}
	}
}
