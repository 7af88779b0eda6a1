package share

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/share/delivery"
	"sluice/broker/share/excerpt"
	"sluice/broker/share/jobcall"
)

// receiver is one jobcall.Receive. Only one goroutine at a time uses it.
type receiver struct {
	*jobcall.Call
	leader *Leader
	ctx    context.Context
	holder int64
	result jobcall.Result

	// from is the partition on which grants were acquired. Both are nil until then.
	from   *sharePartition
	grants []delivery.Grant // ascending
	// repeatsMs is when an earlier call of the attempt received the grants, or 0 if they are new.
	repeatsMs int64
}

// Receive leases records from one of the call's partitions, and returns them as batches of about
// maxBytes at most. It fails only if none of the partitions can be served.
func (l *Leader) Receive(ctx context.Context, call *jobcall.Call, maxBytes int64) (jobcall.Result, []byte, error) {
	r := &receiver{Call: call, leader: l, ctx: ctx, holder: jobcall.NewHolder()}
	partitions, err := r.catchUp()
	if len(partitions) == 0 {
		return jobcall.Result{}, nil, err
	}
	l.await(ctx, partitions, time.Duration(call.WaitMs)*time.Millisecond, func() bool {
		r.repeat(partitions)
		if r.from != nil {
			return true
		}
		for _, p := range partitions {
			err = r.acquire(p)
			if err != nil || r.from != nil || r.result.Deliverable {
				return true
			}
		}
		return false
	})
	if r.from == nil {
		return r.result, nil, err
	}
	batches, err := r.read(min(maxBytes, cmp.Or(call.MaxBytes, maxBytes)))
	if len(r.grants) == 0 {
		return r.result, nil, err
	}
	err = r.confirm()
	return r.result, batches, err
}

// catchUp returns the partitions that can be served, and the error of another. It first lets their
// queues notice what happened before the call, so that a receive without a wait finds every record
// that was sent, or whose lock timed out, before it.
func (r *receiver) catchUp() (served []*sharePartition, failure error) {
	for _, index := range r.Partitions {
		p, err := r.leader.openQueue(r.ctx, r.Call, index)
		if err == nil {
			err = r.catchUpWith(p)
		}
		if err != nil {
			failure = err
			continue
		}
		served = append(served, p)
	}
	return served, failure
}

// catchUpWith waits only for one scan, the dead letters that are due and one save, because a busy queue
// never settles.
func (r *receiver) catchUpWith(p *sharePartition) (err error) {
	const shortScan = 100 // offsets
	r.leader.recheckIfSkipped(p)
	p.expireOverdue()
	var target int64
	var saved chan error
	loaded := false
	caughtUp := func(q *delivery.Queue) bool {
		loaded = true
		p.advanceLocked(true)
		target = cmp.Or(target, p.readable)
		scan, scanning := q.NextScan(target, p.pressure())
		// Under key order, a short scan is worth the wait: it may find more records of the first key.
		enough := q.Ready() >= r.MaxRecords && (!q.Policy.KeyOrder || r.MaxRecords <= 1 || target-scan.From > shortScan)
		switch {
		case q.Deliverable() && (!scanning || enough), p.scanErr != nil:
			return true
		case scanning:
			return false
		case q.Dying() && p.deadLetterErr == nil:
			saved = nil // the save that counts follows the letters, and unblocks their keys
			return r.WaitMs > 0
		case saved == nil:
			saved = make(chan error, 1)
			p.notifySavedLocked(saved)
		}
		return r.WaitMs > 0 || len(saved) > 0
	}
	r.leader.await(r.ctx, []*sharePartition{p}, inspectTimeout, func() (done bool) {
		_, err = p.whenLoaded(func(q *delivery.Queue) { done = caughtUp(q) })
		return done || err != nil
	})
	if err == nil && !loaded {
		return kerr.CoordinatorLoadInProgress
	}
	return err
}

// acquire locks what it can on a partition. It reads nothing, as it may run on a producer's goroutine.
func (r *receiver) acquire(p *sharePartition) error {
	var scanErr error
	_, err := p.whenLoaded(func(q *delivery.Queue) {
		p.advanceLocked(true)
		locked, _ := p.window.Counts()
		switch {
		case r.ctx.Err() != nil:
		case locked >= jobcall.MaxLeases:
			r.result.Full = true
		case !q.Deliverable():
			if !transient(p.scanErr) {
				scanErr = p.scanErr
			}
		case r.MaxRecords == 0:
			r.result.Deliverable = true
		default:
			r.takeLocked(p, q)
		}
	})
	return cmp.Or(err, scanErr)
}

// takeLocked repeats the acquisition, because a single one stops at a record that has often failed.
func (r *receiver) takeLocked(p *sharePartition, q *delivery.Queue) {
	rules := rulesOf(p.settings)
	rules.Window = jobcall.MaxLeases
	rules.LockMs = max(r.LeaseMs, longLeaseMs) // while the records are read; confirm sets the real time
	acquire := q.Acquire
	if q.Policy.KeyOrder {
		acquire = q.AcquireInOrder
	}
	for {
		more := acquire(r.leader.nowMs(), rules, delivery.Demand{Member: holderName(r.holder), Lease: true, MaxRecords: r.MaxRecords - countOf(r.grants)})
		if len(more) == 0 {
			break
		}
		r.from = p
		r.grants = append(r.grants, more...)
	}
	slices.SortFunc(r.grants, func(a, b delivery.Grant) int { return cmp.Compare(a.First, b.First) })
}

// read copies the granted records, and revokes the grants that it cannot send.
func (r *receiver) read(maxBytes int64) (batches []byte, err error) {
	p := r.from
	log := newLogReader(p.replica, p.query(0, readAheadBytes, false))
	defer log.close()
	w := excerpt.Writer{MaxBytes: int(maxBytes), AtLeastOne: !r.Whole, Pending: slices.Clone(r.grants)}
	for more := true; more && len(w.Pending) > 0; {
		var source *excerpt.Source
		source, err = p.excerptSource(log, w.Pending[0].First)
		more = err == nil && w.Add(source)
	}
	if r.Whole && err == nil && len(w.Pending) > 0 {
		r.result.TooLarge = true
		w = excerpt.Writer{Pending: r.grants}
	}
	r.grants = w.Sent
	if r.repeatsMs != 0 {
		w.Pending = nil // the first response may have arrived, so its leases stand
	}
	if len(w.Pending)+len(w.Gone) > 0 {
		p.update(func(*delivery.Window) {
			if q := p.queue; q != nil { // otherwise the locks time out
				q.Revoke(r.leader.Clock.NowMs(), holderName(r.holder), w.Pending, false)
				q.Revoke(r.leader.Clock.NowMs(), holderName(r.holder), w.Gone, true)
			}
		})
		r.offerAgain()
	}
	return w.Batches, err
}

// offerAgain wakes the calls that wait for revoked records. After TooLarge the caller comes back for them,
// and gets a head start: waiting calls with the same limit would otherwise pass them round for ever.
func (r *receiver) offerAgain() {
	const headStart = 100 * time.Millisecond
	if r.result.TooLarge {
		r.leader.Clock.AfterFunc(headStart, r.from.wake)
	} else {
		r.from.wake()
	}
}

// confirm starts the leases and fills in the result. It waits until long leases are saved, and until
// those of no length are released.
func (r *receiver) confirm() error {
	p, nowMs := r.from, cmp.Or(r.repeatsMs, r.leader.Clock.NowMs())
	var saved chan error
	r.result.Partition = p.key.Partition
	p.update(func(w *delivery.Window) {
		before, _ := w.Unsaved()
		if p.queue != nil && p.queue.Policy.KeyOrder {
			// A write proves that no later leader has taken over, and perhaps finished these records.
			w.RequireSave()
		}
		for _, g := range r.grants {
			for offset := g.First; offset <= g.Last; offset++ {
				lease := jobcall.Lease{Offset: offset, Deliveries: g.Deliveries, Holder: r.holder, ReceivedMs: nowMs}
				if p.queue == nil || p.queue.Standing(claimOf(lease)) != delivery.Held {
					continue // purged meanwhile
				}
				firstMs := p.holdLocked(lease, r.LeaseMs)
				if r.LeaseMs == 0 {
					release := delivery.Ack{First: offset, Last: offset, Types: []int8{delivery.Release}}
					_, _ = w.Acknowledge(r.leader.nowMs(), rulesOf(p.settings), holderName(r.holder), []delivery.Ack{release}) // it is held
				}
				r.result.Received = append(r.result.Received, jobcall.Received{Lease: lease, FirstReceivedMs: firstMs})
			}
		}
		if r.Attempt != "" && r.repeatsMs == 0 && len(r.result.Received) > 0 {
			p.noteAttemptLocked(r.Attempt, r.result.Received)
		}
		if after, _ := w.Unsaved(); after != before {
			saved = make(chan error, 1)
			p.notifySavedLocked(saved)
		}
	})
	if saved == nil {
		return p.failure()
	}
	return awaitSaved(r.ctx, saved)
}
