package clock

import (
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestAdvance_FiresOnlyDueTimers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := NewAdjustable()
		c.Advance(time.Second)
		startMs := c.NowMs()
		var due, later, never atomic.Int32
		c.AfterFunc(time.Hour, func() { due.Add(1) })
		c.AfterFunc(time.Minute, func() { later.Add(1) }).Reset(3 * time.Hour)
		c.AfterFunc(math.MaxInt64, func() { never.Add(1) })
		if !c.AfterFunc(time.Minute, func() { never.Add(1) }).Stop() {
			t.Error("Stop of a pending timer returned false")
		}
		expect := func(want [3]int32) {
			t.Helper()
			synctest.Wait()
			if got := [3]int32{due.Load(), later.Load(), never.Load()}; got != want {
				t.Errorf("calls = %v, want %v", got, want)
			}
		}
		c.Advance(2 * time.Hour)
		expect([3]int32{1, 0, 0})
		// The remaining hour passes at the system's pace.
		if err := Sleep(t.Context(), System(), time.Hour); err != nil {
			t.Fatal(err)
		}
		expect([3]int32{1, 1, 0})
		if got := c.NowMs() - startMs; got != 3*time.Hour.Milliseconds() {
			t.Errorf("wall clock moved %d ms, want three hours", got)
		}
	})
}

func TestSleep_EndsWithContext(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if err := Sleep(ctx, OrSystem(nil), time.Hour); !errors.Is(err, context.Canceled) {
		t.Fatalf("Sleep = %v, want context.Canceled", err)
	}
}
