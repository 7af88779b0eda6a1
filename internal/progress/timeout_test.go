package progress

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

var errSlow = errors.New("slow")

func TestWithTimeout_EndsOnlyWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		outer, cancelOuter := WithTimeoutCause(t.Context(), time.Minute, errSlow)
		defer cancelOuter()
		ctx, cancel := WithTimeoutCause(outer, time.Minute, errSlow)
		defer cancel()
		derived, cancelDerived := context.WithCancel(ctx)
		defer cancelDerived()
		for range 100 {
			time.Sleep(59 * time.Second)
			Made(derived)
		}
		if deadline, _ := derived.Deadline(); derived.Err() != nil || time.Until(deadline) != time.Minute {
			t.Fatalf("the deadline is in %v: %v", time.Until(deadline), derived.Err())
		}
		began := time.Now()
		<-derived.Done()
		Made(derived)
		for _, c := range []context.Context{ctx, derived} {
			if !errors.Is(c.Err(), context.DeadlineExceeded) || !errors.Is(context.Cause(c), errSlow) || time.Since(began) != time.Minute {
				t.Errorf("after %v: %v, because %v", time.Since(began), c.Err(), context.Cause(c))
			}
		}
	})
}

func TestWithTimeout_FollowsItsParent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		parent, cancelParent := context.WithTimeout(t.Context(), time.Second)
		defer cancelParent()
		cancelled, cancel := WithTimeoutCause(parent, time.Minute, errSlow)
		if cancel(); !errors.Is(cancelled.Err(), context.Canceled) {
			t.Errorf("after cancel: %v", cancelled.Err())
		}
		ctx, cancel := WithTimeoutCause(parent, time.Minute, errSlow)
		defer cancel()
		if deadline, _ := ctx.Deadline(); time.Until(deadline) != time.Second {
			t.Errorf("the deadline is in %v", time.Until(deadline))
		}
		if <-ctx.Done(); !errors.Is(ctx.Err(), context.DeadlineExceeded) || errors.Is(context.Cause(ctx), errSlow) {
			t.Errorf("%v, because %v", ctx.Err(), context.Cause(ctx))
		}
	})
}
