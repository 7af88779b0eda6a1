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
		c := timedConn{near, new(atomic.Int64)}
		go func() {
			time.Sleep(2 * time.Second)
			_, _ = far.Read(make([]byte, 100))
			for _, pause := range []time.Duration{time.Hour, time.Second, time.Second} {
				time.Sleep(pause)
				_, _ = far.Write(make([]byte, 4))
			}
			time.Sleep(time.Hour)
			far.Close()
		}()
		_, _ = c.Write(make([]byte, 100))
		_, _ = io.ReadFull(c, make([]byte, 4))
		_, _ = io.ReadFull(c, make([]byte, 100))
		if got := time.Duration(c.total.Load()); got != 4*time.Second {
			t.Errorf("%v in transit, want 4s", got)
		}
	})
}
