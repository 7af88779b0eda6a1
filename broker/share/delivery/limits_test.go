package delivery_test

import (
	"testing"

	"sluice/broker/config"
	"sluice/broker/coordinator/sharestate"
	"sluice/broker/share/delivery"
	"sluice/protocol/ext/queuewire"
)

// The saved count is an int16, and the coordinator ignores a change with a lower one.
func TestUnlimitedDeliveries_CountSaturates(t *testing.T) {
	const highest = queuewire.MaxDeliveryCount
	m := newQueueModel(t, 0, config.Queue{}, delivery.Rules{LockMs: 100, DeliveryLimit: delivery.Unlimited, Window: 20})
	m.jobs = []*job{{present: true}, {present: true, Offset: 1}}
	m.do(sharestate.Write, sharestate.State{Batches: []sharestate.Batch{{First: 0, Last: 1, Deliveries: highest - 1}}})
	m.failOver()
	m.rebuild()
	m.scan(2, delivery.Relaxed)
	for attempt := range 4 {
		m.q.Advance(m.nowMs, m.rules)
		grants := m.q.Acquire(m.nowMs, m.rules, delivery.Demand{Member: "m", MaxRecords: 5})
		if len(grants) != 1 || grants[0].Len() != 2 || grants[0].Deliveries != highest {
			t.Fatalf("attempt %d: %+v, want both records at the highest count", attempt, grants)
		}
		if attempt == 2 {
			m.q.Revoke(m.nowMs, "m", grants, false)
			if got := m.q.Status(m.nowMs, 2, 1).Records[0].Deliveries; got != highest {
				t.Fatalf("a revoked grant lowered the count to %d", got)
			}
			continue
		}
		m.w.ReleaseAll(m.rules, "m")
		revision, _ := m.w.Unsaved()
		m.w.Saved(revision)
	}
}
