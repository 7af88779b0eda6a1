package replica

import (
	"errors"
	"fmt"
	"sync/atomic"

	"go.uber.org/zap"

	"sluice/protocol/record"
)

// damaged reports whether err is about the contents of a log's files rather than a failing disk.
// Such an error leaves the rest of the log and its directory online.
func damaged(err error) bool {
	return errors.As(err, new(*record.Corrupt))
}

// TooDamagedToOpen names the partitions whose logs the start could not open because of their contents. The
// scrubber never sees those.
func (s *Set) TooDamagedToOpen() (partitions []string) {
	for _, t := range s.table.sorted() {
		for i, r := range t.replicas {
			if r == nil && damaged(t.missing[i]) {
				partitions = append(partitions, fmt.Sprintf("%s-%d", t.name, i))
			}
		}
	}
	return partitions
}

// logCorrupt logs a corrupt read, at a limited rate, and has the scrubber locate new damage.
func (r *Replica) logCorrupt(err error) {
	if !r.corruptLogLimit.due(r.set.options.NowMs()) {
		return
	}
	r.logger().Error("corrupt batch in log; it is not served", zap.Error(err))
	if !r.quarantined() {
		r.scrubLog()
	}
}

// logLimiter rate-limits a log line that every request would repeat.
type logLimiter struct{ lastMs atomic.Int64 } // Unix time; 0 for never

// logIntervalMs is the minimum interval between repeats of a line.
const logIntervalMs = 30_000

// due reports whether the line may be logged now, and if so records the time.
func (s *logLimiter) due(nowMs int64) bool {
	last := s.lastMs.Load()
	return (last == 0 || nowMs-last >= logIntervalMs) && s.lastMs.CompareAndSwap(last, nowMs)
}
