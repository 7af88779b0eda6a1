package transport

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap/zaptest"
)

// A caller that reads its own response is still interrupted, and never gets a late response as the
// answer to its next request.
func TestCallerReads_EndsWithItsContextOrTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &peer{answer: serve}
		c := New(Options{Dial: p.dial, CallerReads: true, Log: zaptest.NewLogger(t)})
		expect := func(ctx context.Context, topic, want string, connections int) {
			t.Helper()
			if got := ask(ctx, c, topic, 9); got != want || p.dialed != connections {
				t.Errorf("%s by connection %d, want %s by %d", got, p.dialed, want, connections)
			}
		}
		bounded, stop := context.WithTimeout(t.Context(), time.Second)
		expect(bounded, "a", "v9 a", 1)
		stop()
		synctest.Wait()
		expect(t.Context(), "b", "v9 b", 1)

		bounded, stop = context.WithTimeout(t.Context(), time.Second)
		defer stop()
		expect(bounded, "silence", context.DeadlineExceeded.Error(), 1)
		expect(t.Context(), "c", "v9 c", 2)

		time.AfterFunc(time.Second, func() { _ = c.Close() })
		_, err := c.Request(t.Context(), Node{1, "h", 1}, about("silence", 9))
		if !errors.Is(err, ErrClosed) {
			t.Error(err)
		}
	})
}
