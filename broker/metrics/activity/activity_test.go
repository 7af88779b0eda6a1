package activity

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestMonitor_RecordsOnlyWhileRead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var m Monitor
		m.Produced("early", "t", 0, 1)
		m.Read()
		m.Produced("a", "t", 1, 2)
		m.Produced("a", "t", 1, 3)
		m.Throttled("a", 50)
		flows, throttles := m.Read()
		if !slices.Equal(flows, []Flow{{"a", "t", 1, 5}}) || !slices.Equal(throttles, []Throttle{{"a", 50}}) {
			t.Fatalf("got %v, %v", flows, throttles)
		}
		for range 3 {
			time.Sleep(retention / 2)
			flows, throttles = m.Read()
		}
		if len(flows)+len(throttles) > 0 {
			t.Errorf("idle entries remain: %v, %v", flows, throttles)
		}
		time.Sleep(2 * retention)
		if m.Watched() {
			t.Error("still recording without a reader")
		}
	})
}

func TestMonitor_IsBounded(t *testing.T) {
	var m Monitor
	defer m.Stop()
	m.Read()
	for p := range int32(2 * maxEntries) {
		m.Produced("a", "t", p, 1)
	}
	if flows, _ := m.Read(); len(flows) != maxEntries {
		t.Errorf("got %d flows, want %d", len(flows), maxEntries)
	}
}
