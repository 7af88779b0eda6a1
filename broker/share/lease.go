package share

import (
	"cmp"
	"context"
	"maps"
	"strconv"
	"time"

	"sluice/broker/coordinator/sharestate"
	"sluice/broker/delayed"
	"sluice/broker/share/delivery"
	"sluice/broker/share/jobcall"
	"sluice/protocol/ext/queuewire"
	"sluice/protocol/topicpartition"
)

// A lease is a lock on a queue's record whose holder has no session (package jobcall). No connection
// ends it, and its holder chooses its length.

// longLeaseMs is the length above which a lease is saved, so that the next leader honours it. A
// shorter one would be nearly over by then, and is not worth a write.
const longLeaseMs = 60_000

// leaseState is the part of a sharePartition that only leases use.
type leaseState struct {
	sends sendLog // has its own lock

	// sharePartition.mu guards the other fields.
	unsaved []unsavedLease // by ascending revision
	// receipts has an entry for each unfinished record that this leader has leased or restored, and
	// for some finished ones. noteReceiptLocked removes those once it has pruneAt entries.
	receipts map[int64]receipt
	pruneAt  int
	// attempts holds the leases of each receive that may be repeated, and of some that may not.
	// noteAttemptLocked removes those once it has pruneAttemptsAt entries.
	attempts        map[string][]jobcall.Lease
	pruneAttemptsAt int
}

type unsavedLease struct {
	sharestate.Lease
	revision delivery.Revision
}

type receipt struct {
	firstMs int64 // of the first lease; 0 for a restored one
	saved   bool  // some lease was, so every change of its deadline must be too
	// resumed is the count of the last delivery that went on after its end was saved, or 0. Its lease is
	// saved as the next delivery, or a new leader would take it for ended.
	resumed int16
	// changed means that a holder has moved the deadline. changeLocked sets it, and the next delivery
	// with an attempt clears it.
	changed bool
}

func claimOf(l jobcall.Lease) delivery.Claim {
	return delivery.Claim{Offset: l.Offset, Deliveries: l.Deliveries, Holder: holderName(l.Holder)}
}

// leasePrefix starts the name of a lease's holder.
const leasePrefix = "lease "

func holderName(holder int64) string {
	return leasePrefix + strconv.FormatInt(jobcall.Unmarked(holder), 36)
}

// noteReceiptLocked records a lease that ends leaseMs from now, and queues it for saving if it must be. It
// returns the time of the record's first lease.
func (p *sharePartition) noteReceiptLocked(l jobcall.Lease, leaseMs int64) (firstMs int64) {
	const minPruneAt = 1024
	if len(p.receipts) >= p.pruneAt {
		live := map[int64]receipt{} // a new one, because a map never shrinks
		maps.Copy(live, p.receipts)
		maps.DeleteFunc(live, func(offset int64, _ receipt) bool { return p.window.Finished(offset) })
		p.receipts = live
		p.pruneAt = max(2*len(live), minPruneAt)
	}
	r := p.receipts[l.Offset]
	r.firstMs = cmp.Or(r.firstMs, l.ReceivedMs)
	r.saved = r.saved || leaseMs > longLeaseMs
	p.receipts[l.Offset] = r
	if r.saved {
		saved := sharestate.Lease{Offset: l.Offset, Deliveries: l.Deliveries, Holder: l.Holder, UntilMs: p.leader.Clock.NowMs() + leaseMs}
		if r.resumed == l.Deliveries {
			saved.Deliveries = min(l.Deliveries, queuewire.MaxDeliveryCount-1) + 1
		}
		p.unsaved = append(p.unsaved, unsavedLease{saved, p.window.RequireSave()})
	}
	return r.firstMs
}

// unsavedLeasesLocked returns the leases for the next write.
func (p *sharePartition) unsavedLeasesLocked() (leases []sharestate.Lease) {
	for _, l := range p.unsaved {
		leases = append(leases, l.Lease)
	}
	return leases
}

func (p *sharePartition) leasesSavedLocked(upTo delivery.Revision) {
	for len(p.unsaved) > 0 && p.unsaved[0].revision <= upTo {
		p.unsaved = p.unsaved[1:]
	}
}

// restoreLeasesLocked replaces all leases with the saved ones, in a window that is not watched yet.
func (p *sharePartition) restoreLeasesLocked(w *delivery.Window, saved []sharestate.Lease) {
	p.unsaved = nil
	p.receipts = map[int64]receipt{}
	wallMs, nowMs := p.leader.Clock.NowMs(), p.leader.nowMs()
	leases := make([]delivery.SavedLease, len(saved))
	for i, l := range saved {
		leftMs := min(max(l.UntilMs, wallMs)-wallMs, jobcall.MaxLeaseMs) // whatever the last leader's clock said
		leases[i] = delivery.SavedLease{
			Offset: l.Offset, Deliveries: l.Deliveries, Holder: holderName(l.Holder),
			UntilMs: nowMs + leftMs,
		}
		p.receipts[l.Offset] = receipt{saved: true}
	}
	w.RestoreLeases(leases)
}

// openQueue is open for a call of package jobcall.
func (l *Leader) openQueue(ctx context.Context, call *jobcall.Call, index int32) (*sharePartition, error) {
	if l.QueueSettings(call.Queue) == nil {
		return nil, errNotAQueue
	}
	return l.open(ctx, call.Queue, topicpartition.Key{TopicID: call.Topic, Index: index})
}

// expireOverdue ends the locks whose timer is late, as on a busy machine, so that a call sees every
// timeout that precedes it.
func (p *sharePartition) expireOverdue() {
	overdue := false
	p.mu.Lock()
	if p.window != nil {
		atMs, locked := p.window.Deadline()
		overdue = locked && atMs <= p.leader.nowMs()
	}
	p.mu.Unlock()
	if overdue {
		p.expire()
	}
}

// await calls holds now and after each change of the partitions or their logs, until it returns
// true, the wait is over or ctx ends.
func (l *Leader) await(ctx context.Context, partitions []*sharePartition, wait time.Duration, holds func() bool) {
	if holds() || wait <= 0 {
		return
	}
	var keys []delayed.Key
	for _, p := range partitions {
		keys = append(keys, p.wakeKey, delayed.Key(p.replica.Serial()))
	}
	c := condition{holds: holds, done: make(chan struct{})}
	l.Waiting.Park(ctx, c, keys, wait)
	<-c.done
}

// whenLoaded is withQueue, but calls f only if the queue's saved state has been read.
func (p *sharePartition) whenLoaded(f func(*delivery.Queue)) (called bool, err error) {
	_, err = p.withQueue(func(q *delivery.Queue) {
		if !p.stale {
			called = true
			f(q)
		}
	})
	return called, err
}
