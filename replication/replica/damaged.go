package replica

import (
	"errors"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/protocol/record"
)

// damaged reports whether err is about the contents of a log's files rather than a failing disk.
// Such an error leaves the rest of the log and its directory online.
func damaged(err error) bool {
	var bad *record.Corrupt
	return errors.As(err, &bad)
}

// tellDamaged logs a corrupt read, at a limited rate, and has the scrubber locate new damage.
func (r *Replica) tellDamaged(err error) {
	if !r.toldDamaged.due(r.set.options.NowMs()) {
		return
	}
	r.logger().Error("corrupt batch in log; reads return CORRUPT_MESSAGE", zap.Error(err))
	if !r.quarantined() {
		r.scrubLog()
	}
}

// seldom keeps from the log what every request would say again.
type seldom struct{ lastMs atomic.Int64 } // since 1970; 0 for never

// seldomMs is the least time between two lines that say the same.
const seldomMs = 30_000

// due reports whether it may be said now, and notes that it is.
func (s *seldom) due(nowMs int64) bool {
	last := s.lastMs.Load()
	return (last == 0 || nowMs-last >= seldomMs) && s.lastMs.CompareAndSwap(last, nowMs)
}
