package transport

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap/zaptest"

	"sluice/internal/progress"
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

// slowLink delivers 20 KB a second.
type slowLink struct{ net.Conn }

func (l slowLink) Read(p []byte) (int, error) {
	n, err := l.Conn.Read(p[:min(len(p), 2000)])
	time.Sleep(time.Duration(n) * time.Second / 20_000)
	return n, err
}

func TestRequest_TimeoutCountsSilence(t *testing.T) {
	for _, callerReads := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			p := &peer{answer: serve}
			c := New(Options{CallerReads: callerReads, Log: zaptest.NewLogger(t), Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
				conn, err := p.dial(ctx, network, address)
				return slowLink{conn}, err
			}})
			defer c.Close()
			for topic, want := range map[string]error{strings.Repeat("t", 30_000): nil, "silence": context.DeadlineExceeded} {
				ctx, cancel := progress.WithTimeout(t.Context(), 1200*time.Millisecond)
				if _, err := c.Request(ctx, Node{1, "h", 1}, about(topic, 9)); !errors.Is(err, want) {
					t.Errorf("a topic of %d bytes: %v", len(topic), err)
				}
				cancel()
			}
		})
	}
}
