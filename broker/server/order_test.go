package server

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

// parker keeps a request whose body is "park" pending, and echoes the others.
type parker struct {
	pipelined bool
	parked    chan func()
	seen      chan int32
}

func newParker(pipelined bool) parker {
	return parker{pipelined, make(chan func(), 1), make(chan int32, 10)}
}

func (p parker) Pipelined(key int16) bool { return p.pipelined && key == testKey }

func (p parker) Dispatch(r *Request) Reply {
	p.seen <- r.Header.CorrelationID
	if string(r.Body) != "park" {
		return echo(r)
	}
	r.Release()
	p.parked <- func() { r.Pending().Complete(answer(r, "done")) }
	return Later(r.Pending())
}

func TestOrder_RequestWaitsForPendingReplies(t *testing.T) {
	for _, test := range []struct {
		pipelined  bool
		dispatched int
	}{{false, 2}, {true, 3}} {
		d := newParker(test.pipelined)
		onPipe(t, d, Limits{}, func(t *testing.T, _ *Server, dial func() client) {
			c := dial()
			go c.Write(slices.Concat(requestBytes(1, "before"), requestBytes(2, "park"), requestBytes(3, "after")))
			c.expect(1, "before")
			synctest.Wait()
			if len(d.seen) != test.dispatched {
				t.Errorf("pipelined %v: %d requests dispatched, want %d", test.pipelined, len(d.seen), test.dispatched)
			}
			(<-d.parked)()
			c.expect(2, "done")
			c.expect(3, "after")
		})
	}
}

// A waiting request holds no memory, and the idle timeout ends its wait.
func TestOrder_WaitIsBounded(t *testing.T) {
	d := newParker(false)
	onPipe(t, d, Limits{IdleTimeout: time.Minute}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		c.send(1, "park")
		go c.Write(requestBytes(2, strings.Repeat("x", 1<<20)))
		synctest.Wait()
		if used := s.budget.used() + s.large.used(); used != 0 {
			t.Errorf("the waiting request holds %d bytes", used)
		}
		c.Close()
		time.Sleep(2 * time.Minute) // fake time, past the idle timeout
		if s.Connections() != 0 || len(d.seen) != 1 {
			t.Errorf("%d connections and %d dispatched requests, want 0 and 1", s.Connections(), len(d.seen))
		}
	})
}
