package server

import (
	"testing"
	"testing/synctest"
	"time"
)

// muting mutes the connection, without a response, if the body is a duration.
var muting = dispatcherFunc(func(r *Request) Reply {
	r.Conn.Identify("User", "alice", "app")
	if d, err := time.ParseDuration(string(r.Body)); err == nil {
		r.Conn.Mute(d)
		return None()
	}
	return echo(r)
})

func TestMute_DelaysOnlyLaterRequests(t *testing.T) {
	onPipe(t, muting, Limits{}, func(t *testing.T, s *Server, dial func() client) {
		c, start := dial(), time.Now()
		sent, _ := c.Write(append(append(requestBytes(1, "a"), requestBytes(2, "5s")...), requestBytes(3, "b")...))
		c.expect(1, "a")
		synctest.Wait()
		got := s.Snapshot()[0]
		if got.Principal != "User:alice" || got.ClientID != "app" || got.BytesIn != int64(sent) ||
			got.BytesOut != 9 || got.Throttle != 5*time.Second {
			t.Errorf("snapshot: %+v", got)
		}
		c.expect(3, "b")
		if muted := time.Since(start); muted != 5*time.Second {
			t.Errorf("muted for %v of fake time", muted)
		}
	})
}

func TestMute_HoldsNoMemoryAndEndsAtIdleTimeout(t *testing.T) {
	onPipe(t, muting, Limits{IdleTimeout: time.Second}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		c.send(1, "100h")
		go c.Write(requestBytes(2, string(make([]byte, 1<<20))))
		synctest.Wait()
		if used := s.budget.used(); used != 0 {
			t.Errorf("a muted connection holds %d bytes", used)
		}
		c.expectClosed()
	})
}
