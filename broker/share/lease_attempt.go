package share

import (
	"maps"

	"sluice/broker/share/delivery"
	"sluice/broker/share/jobcall"
)

// A receiver who has lost a response repeats its call with the same jobcall.Call.Attempt, and gets the
// same leases. Attempts are not saved, so after a leader change the call is a new one.

// attemptWindowMs is how long after its first response an attempt can be repeated.
const attemptWindowMs = 5 * 60 * 1000

// repeatableLocked reports whether an attempt's leases are recent, held and unchanged.
func (p *sharePartition) repeatableLocked(leases []jobcall.Lease) bool {
	for _, l := range leases {
		recent := p.leader.Clock.NowMs()-l.ReceivedMs < attemptWindowMs
		if !recent || p.receipts[l.Offset].changed || p.queue.Standing(claimOf(l)) != delivery.Held {
			return false
		}
	}
	return len(leases) > 0
}

// noteAttemptLocked remembers the leases of a first response. Each attempt that it keeps holds a lock,
// so jobcall.MaxLeases bounds them.
func (p *sharePartition) noteAttemptLocked(attempt string, received []jobcall.Received) {
	const minPruneAt = 64
	if len(p.attempts) >= p.pruneAttemptsAt {
		live := map[string][]jobcall.Lease{} // a new one, because a map never shrinks
		maps.Copy(live, p.attempts)
		maps.DeleteFunc(live, func(_ string, leases []jobcall.Lease) bool { return !p.repeatableLocked(leases) })
		p.attempts = live
		p.pruneAttemptsAt = max(2*len(live), minPruneAt)
	}
	leases := make([]jobcall.Lease, len(received))
	for i, r := range received {
		leases[i] = r.Lease
		kept := p.receipts[r.Offset]
		kept.changed = false
		p.receipts[r.Offset] = kept
	}
	p.attempts[attempt] = leases
}

// repeat takes the leases that the call's attempt already has on one of the partitions, if any.
func (r *receiver) repeat(partitions []*sharePartition) {
	if r.Attempt == "" {
		return
	}
	for _, p := range partitions {
		_, _ = p.whenLoaded(func(*delivery.Queue) { // acquire reports a failure
			leases := p.attempts[r.Attempt]
			if r.from != nil || !p.repeatableLocked(leases) {
				return
			}
			r.from = p
			r.holder = leases[0].Holder
			r.repeatsMs = leases[0].ReceivedMs
			for _, l := range leases {
				r.grants = append(r.grants, delivery.Grant{First: l.Offset, Last: l.Offset, Deliveries: l.Deliveries})
			}
		})
	}
}
