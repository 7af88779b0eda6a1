package delivery_test

import (
	"fmt"
	"testing"

	"sluice/broker/config"
	"sluice/broker/share/delivery"
)

func TestOvertime(t *testing.T) {
	for name, c := range map[string]struct {
		atMs   int64
		answer []delivery.Ack // of the worker that holds jobs 0 to 3, at that time
		want   string
	}{
		"within the configured time": {99, nil, "[], next at 100"},
		"after it":                   {100, nil, "[{{4 7} 1}], next at 200"},
		"an acceptance is timely":    {950, acks(0, delivery.Accept), "[{{4 7} 1}], next at 1000"},
		"a renewed lock counts":      {100, acks(0, delivery.Renew), "[{{4 6} 1}], next at 200"},
		"an early renewal":           {50, acks(0, delivery.Renew, delivery.Renew, delivery.Renew, delivery.Renew), "[], next at 150"},
		"after the prolonged time":   {1000, nil, "[{{0 3} 2}], next at 1100"},
	} {
		t.Run(name, func(t *testing.T) {
			rules := delivery.Rules{LockMs: 100, DeliveryLimit: 5, Window: 4, Renew: true}
			m := newQueueModel(t, 0, config.Queue{}, rules)
			for offset := range int64(10) {
				m.jobs = append(m.jobs, &job{present: true, Offset: offset})
			}
			m.scan(10, delivery.Relaxed)
			m.take("idle", 0)
			m.q.Acquire(0, rules, delivery.Prolonged(delivery.Demand{Member: "slow", MaxRecords: 10}, 1000))
			m.w.Expire(c.atMs, rules)
			if _, err := m.q.Acknowledge(c.atMs, rules, "slow", c.answer); err != nil {
				t.Fatal(err)
			}
			revision, _ := m.w.Unsaved()
			m.w.Saved(revision)
			m.q.Advance(m.nowMs, rules)
			grants := m.q.Acquire(c.atMs, rules, delivery.Demand{Member: "other", MaxRecords: 10})
			deadline, _ := m.w.Deadline()
			if got := fmt.Sprint(grants, ", next at ", deadline); got != c.want {
				t.Errorf("got %s, want %s", got, c.want)
			}
		})
	}
}

func TestOvertime_LeavesRoomInAFullIndex(t *testing.T) {
	const held = 2000 // as many as a queue indexes under that pressure
	rules := delivery.Rules{LockMs: 100, DeliveryLimit: 5, Window: held}
	m := newQueueModel(t, 0, config.Queue{}, rules)
	for offset := range int64(held + 1) {
		m.jobs = append(m.jobs, &job{present: true, Offset: offset})
	}
	m.scan(held, delivery.Full)
	m.take("idle", 0)
	m.q.Acquire(0, rules, delivery.Prolonged(delivery.Demand{Member: "frozen", MaxRecords: held}, 1000))
	for _, atMs := range []int64{99, 100} {
		m.w.Expire(atMs, rules)
		if _, scans := m.q.NextScan(held+1, delivery.Full); scans != (atMs == 100) {
			t.Errorf("at %d ms, the queue scans on: %t", atMs, scans)
		}
	}
}
