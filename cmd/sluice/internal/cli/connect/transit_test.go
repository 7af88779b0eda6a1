package connect

import (
	"io"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestTimedConn_CountsTransfersButNotWaits(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		c := &timedConn{Conn: near, total: new(atomic.Int64)}
		go func() {
			time.Sleep(2 * time.Second)
			_, _ = far.Read(make([]byte, 100))
			for _, part := range []struct {
				pause time.Duration
				bytes string
			}{
				{time.Hour, "\x00\x00"}, {time.Hour, "\x00\x04a"}, {time.Second, "bc"}, {time.Second, "d\x00\x00\x00\x01e"},
				{time.Hour, "\x00\x00\x00\x02a"},
			} {
				time.Sleep(part.pause)
				_, _ = io.WriteString(far, part.bytes)
			}
			time.Sleep(time.Hour) // a transfer that has stalled
			far.Close()
		}()
		_, _ = c.Write(make([]byte, 100))
		_, _ = io.ReadFull(c, make([]byte, 100))
		if got := time.Duration(c.total.Load()); got != 4*time.Second {
			t.Errorf("%v in transit, want 4s", got)
		}
	})
}
