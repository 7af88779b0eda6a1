package transport

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

func TestOverdue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newClient(t, &peer{answer: serve})
		expect := func(what string, after time.Duration, want ...int32) {
			t.Helper()
			<-time.After(after)
			if got := c.Overdue(time.Second); !slices.Equal(got, want) {
				t.Errorf("%s: got %v", what, got)
			}
		}
		ask(t.Context(), c, "a", 0)
		expect("an idle connection", time.Minute)
		go ask(t.Context(), c, "silence", 0)
		expect("a request after an idle period", time.Second-time.Millisecond)
		expect("an unanswered request", time.Millisecond, 1)

		c.Disconnect(1, errors.New("given up"))
		synctest.Wait()
		dialing := make(chan context.Context, 1)
		c.options.Dial = func(ctx context.Context, _, _ string) (net.Conn, error) {
			dialing <- ctx
			<-ctx.Done()
			return nil, ctx.Err()
		}
		go ask(t.Context(), c, "a", 0)
		dial := <-dialing
		c.Disconnect(1, errors.New("given up"))
		expect("a failed connection", time.Millisecond, 1)
		if dial.Err() == nil {
			t.Error("the dial goes on")
		}
	})
}
