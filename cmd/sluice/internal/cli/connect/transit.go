package connect

// Over a slow link one response or request can take longer than --timeout. Counting bytes as progress would
// not do, because polls and retries move bytes for ever. So a timeout leaves out the time of the transfers.

import (
	"encoding/binary"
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

	length  []byte // the part of the next response's length prefix that has arrived
	awaited int    // the bytes that the current response still lacks
}

// Read does not count the wait for a response's first bytes, or a consumer that polls would never time out.
func (c *timedConn) Read(p []byte) (n int, err error) {
	if c.awaited > 0 {
		n, err = c.time(c.Conn.Read, p)
	} else {
		n, err = c.Conn.Read(p)
	}
	c.follow(p[:n])
	return n, err
}

// follow finds where the responses end.
func (c *timedConn) follow(arrived []byte) {
	const lengthBytes = 4
	for len(arrived) > 0 {
		if c.awaited > 0 {
			n := min(c.awaited, len(arrived))
			c.awaited, arrived = c.awaited-n, arrived[n:]
			continue
		}
		c.length, arrived = append(c.length, arrived[0]), arrived[1:]
		if len(c.length) == lengthBytes {
			c.awaited, c.length = int(binary.BigEndian.Uint32(c.length)), c.length[:0]
		}
	}
}

func (c *timedConn) Write(p []byte) (int, error) { return c.time(c.Conn.Write, p) }

func (c *timedConn) time(transfer func([]byte) (int, error), p []byte) (int, error) {
	began := time.Now()
	n, err := transfer(p)
	if err == nil {
		c.total.Add(int64(time.Since(began)))
	}
	return n, err
}
