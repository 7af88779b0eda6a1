package share

import (
	"errors"
	"math"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"go.uber.org/zap"

	"sluice/broker/backend"
	"sluice/broker/share/delivery"
	"sluice/internal/clock"
	"sluice/protocol/record"
	"sluice/replication/partition"
)

// lookAheadBytes is how much one step of a queue's scan reads, unless a batch is larger.
const lookAheadBytes = 1 << 20

var itemBuffers = sync.Pool{New: func() any { return new([delivery.MaxScan]delivery.Item) }}

// lookAhead performs one step of a queue's scan. After a failure, scheduleLocked starts it again.
func (p *sharePartition) lookAhead(q *delivery.Queue, scan delivery.Scan, committed bool) {
	l := p.leader
	buffer := itemBuffers.Get().(*[delivery.MaxScan]delivery.Item)
	defer itemBuffers.Put(buffer)
	var items []delivery.Item
	var sinceMs int64
	var err error
	logStart := p.replica.LogStartOffset()
	offset := max(scan.From, logStart)
	switch {
	case scan.Recall:
		offset, sinceMs, err = l.DedupStart(p.replica, p.leaderEpoch, offset, delivery.RecallMs(q.Policy.DedupWindowMs))
	case offset == scan.From:
		items, offset, err = p.classify(q.Policy, offset, committed, buffer[:0])
	}
	p.reportBadHeader(items)
	var previousErr error
	p.update(func(*delivery.Window) {
		previousErr = p.scanErr
		p.scanErr = err
		p.skipClearedLocked(logStart)
		switch {
		case p.queue != q: // the items were classified for another queue
		case !scan.Recall:
			q.Trim(logStart)                                      // before Index takes the deleted offsets for unwanted ones
			q.Index(l.Clock.NowMs(), items, offset, p.pressure()) // also those before an error
		case err == nil:
			q.Rewind(offset, sinceMs)
		}
	})
	if err == nil {
		return
	}
	if previousErr == nil && !transient(err) {
		p.logger().Error("failed to scan the log for a queue; retrying", zap.Int64("offset", offset), zap.Error(err))
	}
	_ = clock.Sleep(p.ctx, l.Clock, retryBackoff) // scheduleLocked checks ctx
}

// transient reports whether a read failed only because retention or leadership moved under it, or
// tiered storage was slow.
func transient(err error) bool {
	return errors.Is(err, kerr.RequestTimedOut) ||
		errors.Is(err, kerr.OffsetOutOfRange) || errors.Is(err, kerr.OffsetNotAvailable) || errors.Is(err, kerr.NotLeaderForPartition)
}

// classify fills items from one read of the log and returns the offset that it got to, also after an
// error.
func (p *sharePartition) classify(policy *delivery.Policy, next int64, committed bool, items []delivery.Item) ([]delivery.Item, int64, error) {
	log, nowMs := newLogReader(p.replica, p.query(0, lookAheadBytes, committed)), p.leader.Clock.NowMs()
	defer log.close()
	for more := true; more; more = log.buffered() {
		b, err := log.batch(next)
		if err != nil {
			return items, next, err
		}
		aborted := log.aborted.observe(b) // of control batches too, which end a transaction
		if aborted || b.IsControl() {
			next = b.NextOffset()
			continue
		}
		for r, err := range b.Records(0) {
			if err != nil || len(items) == cap(items) {
				return items, next, err
			}
			if r.Offset < next {
				continue
			}
			next = r.Offset + 1
			r.TimestampMs = p.clockTime(r.Offset, r.TimestampMs)
			if item, routed := policy.Classify(nowMs, &r); routed {
				items = append(items, item)
			}
		}
		next = b.NextOffset()
	}
	return items, next, nil
}

// DedupStart returns the time that is spanMs before the record at start, and the first offset from then on.
func (l *Leader) DedupStart(replica backend.Replica, epoch record.LeaderEpoch, start, spanMs int64) (offset, sinceMs int64, err error) {
	log, startMs := newLogReader(replica, readQuery(epoch, 0, readAheadBytes, false)), l.logNowMs()
	defer log.close()
	err = log.records([]delivery.Range{{First: start, Last: math.MaxInt64}}, func(_ int, r record.Record) bool {
		startMs = min(startMs, r.TimestampMs)
		return false
	})
	if err != nil && !errors.Is(err, kerr.OffsetNotAvailable) {
		return 0, 0, err
	}
	sinceMs = startMs - spanMs
	found, err := replica.ListOffset(partition.OffsetQuery{TimestampMs: max(0, sinceMs), Isolation: partition.ReadUncommitted, LeaderEpoch: epoch})
	if err != nil || found.Offset == record.NoOffset {
		return start, sinceMs, replicaError(err)
	}
	return min(start, max(found.Offset, start-delivery.DedupHorizon)), sinceMs, nil
}
