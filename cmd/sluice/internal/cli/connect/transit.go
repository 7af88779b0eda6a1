package connect

// Over a slow link one response or request can take longer than --timeout. Counting bytes as progress would
// not do, because polls and retries move bytes for ever. So a timeout leaves out the time of the transfers.

import (
	"net"
	"sync/atomic"
	"time"
)

// TransitTime returns how long the client's connections have spent moving the bytes of requests and
// responses, in total. A wait for a response, and a transfer that has stalled, do not count.
func (c *Client) TransitTime() time.Duration { return time.Duration(c.dialled.transit.Load()) }

// A timedConn adds the time of its transfers to a total.
type timedConn struct {
	net.Conn
	total *atomic.Int64
}

// Read relies on a habit of kgo: it waits for a response by reading only its length.
func (c timedConn) Read(p []byte) (int, error) {
	const lengthBytes = 4
	if len(p) <= lengthBytes {
		return c.Conn.Read(p)
	}
	return c.time(c.Conn.Read, p)
}

func (c timedConn) Write(p []byte) (int, error) { return c.time(c.Conn.Write, p) }

func (c timedConn) time(transfer func([]byte) (int, error), p []byte) (int, error) {
	began := time.Now()
	n, err := transfer(p)
	if err == nil {
		c.total.Add(int64(time.Since(began)))
	}
	return n, err
}
