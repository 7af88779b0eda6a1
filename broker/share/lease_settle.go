package share

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/share/delivery"
	"sluice/broker/share/jobcall"
	"sluice/protocol/record"
)

// Settle applies the changes of a jobcall.Settle in order, and returns once they are saved.
func (l *Leader) Settle(ctx context.Context, call *jobcall.Call) ([]jobcall.Outcome, error) {
	p, err := l.openQueue(ctx, call, call.Partitions[0])
	if err != nil {
		return nil, err
	}
	if err := p.checkHighWatermark(call.Changes); err != nil {
		return nil, err
	}
	p.expireOverdue()
	replaced, err := p.findReplaced(call.Changes)
	if err != nil {
		return nil, err
	}
	var outcomes []jobcall.Outcome
	saved := make(chan error, 1)
	// After a leader change, a change may have to wait until the queue has scanned its record.
	proceed := func(q *delivery.Queue) {
		_, scanning := q.NextScan(p.readable, p.pressure())
		for _, c := range call.Changes[len(outcomes):] {
			if replaced[c.Lease] {
				outcomes = append(outcomes, jobcall.Lost)
				continue
			}
			standing := q.Standing(claimOf(c.Lease))
			_, saving := p.window.Unsaved()
			if standing == delivery.Unknown && c.Offset < p.readable && (scanning || saving) {
				return
			}
			outcomes = append(outcomes, p.changeLocked(c, standing))
		}
		if slices.Contains(outcomes, jobcall.Lost) {
			p.window.RequireSave() // the write proves that no later leader has granted the lease
		}
		p.notifySavedLocked(saved)
	}
	l.await(ctx, []*sharePartition{p}, inspectTimeout, func() bool {
		_, err = p.whenLoaded(proceed)
		return err != nil || len(outcomes) == len(call.Changes)
	})
	if err != nil || len(outcomes) < len(call.Changes) {
		return nil, cmp.Or[error](err, kerr.CoordinatorLoadInProgress)
	}
	if slices.ContainsFunc(call.Changes, func(c jobcall.Change) bool { return c.Undo }) {
		p.wake() // no save follows, which would tell the waiting receives
	}
	return outcomes, awaitSaved(ctx, saved)
}

// checkHighWatermark fails while a new leader cannot tell whether the record of a change is committed.
// The earlier leader may have delivered it, so the caller must try again.
func (p *sharePartition) checkHighWatermark(changes []jobcall.Change) error {
	highWatermark, err := p.replica.Readable(p.query(0, 0, false))
	if err != nil || !slices.ContainsFunc(changes, func(c jobcall.Change) bool { return c.Offset >= highWatermark }) {
		return replicaError(err)
	}
	_, err = offsetAt(p.replica, p.leaderEpoch, latest)
	return err
}

// findReplaced returns the leases whose offset no longer holds their record. It reads the log only
// for an unfinished record that the caller does not hold, since a lock proves the record's identity.
func (p *sharePartition) findReplaced(changes []jobcall.Change) (map[jobcall.Lease]bool, error) {
	doubtful := slices.DeleteFunc(slices.Clone(changes), func(c jobcall.Change) bool { return !c.Marked() })
	_, err := p.whenLoaded(func(q *delivery.Queue) {
		doubtful = slices.DeleteFunc(doubtful, func(c jobcall.Change) bool {
			return p.window.Finished(c.Offset) || q.Standing(claimOf(c.Lease)) == delivery.Held
		})
	})
	if err != nil {
		return nil, err
	}
	replaced := map[jobcall.Lease]bool{}
	for _, c := range doubtful {
		log := newLogReader(p.replica, p.query(0, 0, false))
		same := false
		err := log.records([]delivery.Range{{First: c.Offset, Last: c.Offset}}, func(_ int, r record.Record) bool {
			same = c.For(&r) == c.Lease
			return false
		})
		log.close()
		if err != nil && !errors.Is(err, kerr.OffsetOutOfRange) && !errors.Is(err, kerr.OffsetNotAvailable) {
			return nil, err
		}
		replaced[c.Lease] = !same && c.Offset >= p.replica.LogStartOffset() // below it, the record is over
	}
	return replaced, nil
}

// changeLocked applies one change.
//
// A record can be finished after its lease has ended, since the work is done. As on Amazon SQS, any of
// its leases can also move the deadline, but not that of a Kafka consumer's lock. Under key order neither
// is possible: the record's next holder may be at work, and its successor would start beside that.
func (p *sharePartition) changeLocked(c jobcall.Change, standing delivery.Standing) jobcall.Outcome {
	l := p.leader
	late := standing == delivery.Lapsed || standing == delivery.Ended
	deliveries, holder := p.window.Delivery(c.Offset)
	released := late && holder == ""
	switch {
	// Of an earlier leader's record, a repeated delete is far more likely than a late one of a dead letter.
	case standing == delivery.Over, p.window.Inherited(c.Offset):
		return jobcall.Gone
	case standing == delivery.Unknown, standing == delivery.GivenUp, late && p.queue.Policy.KeyOrder:
		return jobcall.Lost
	case c.Finish:
		p.queue.Finish(claimOf(c.Lease))
		l.acknowledged[delivery.Accept].Add(1)
	case c.Undo:
		// A lease that has ended needs nothing, and a release would end the lease of the next holder.
		grant := delivery.Grant{First: c.Offset, Last: c.Offset, Deliveries: c.Deliveries}
		p.queue.Revoke(l.Clock.NowMs(), holderName(c.Holder), []delivery.Grant{grant}, false)
	case holder != "" && !strings.HasPrefix(holder, leasePrefix):
		return jobcall.Lost
	case c.LeaseMs > jobcall.MaxLeaseMs-max(0, l.Clock.NowMs()-c.ReceivedMs)/1000*1000: // callers count whole seconds
		return jobcall.TooLong
	case c.LeaseMs > 0:
		r := p.receipts[c.Offset]
		r.changed = true
		if released {
			r.resumed = deliveries
		}
		p.receipts[c.Offset] = r
		p.holdLocked(c.Lease, c.LeaseMs)
		l.acknowledged[delivery.Renew].Add(1)
	case !released:
		p.holdLocked(c.Lease, 0)
		p.queue.Abandon(claimOf(c.Lease), rulesOf(p.settings))
		l.acknowledged[delivery.Release].Add(1)
	}
	return jobcall.Done
}

// holdLocked makes a lease end leaseMs from now, and returns the time of its record's first lease.
func (p *sharePartition) holdLocked(lease jobcall.Lease, leaseMs int64) (firstMs int64) {
	lease.Deliveries = p.queue.Hold(claimOf(lease), p.leader.nowMs()+leaseMs)
	return p.noteReceiptLocked(lease, leaseMs)
}

func awaitSaved(ctx context.Context, saved <-chan error) error {
	select {
	case err := <-saved:
		return err
	case <-ctx.Done():
		return kerr.RequestTimedOut
	}
}
