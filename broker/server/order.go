package server

import (
	"encoding/binary"
	"time"
)

// Orderer is a Dispatcher that makes requests wait for the pending replies of their connection, as
// Kafka does for all requests. Otherwise a response can describe an older state than the one before
// it. With a plain Dispatcher, no request waits.
type Orderer interface {
	Dispatcher

	// Pipelined reports whether a request may be dispatched while earlier replies are pending.
	Pipelined(key int16) bool
}

// keyBytes is the size of the API key, with which a request's frame starts.
const keyBytes = 2

// awaitTurn blocks until the next frame, of the given length, may be dispatched. It reads only as
// far as the API key, so a waiting request takes no memory from the budget.
func (c *Conn) awaitTurn(length int) error {
	q := &c.queue
	if c.server.orderer == nil || length < keyBytes || q.pending.Load() == 0 {
		return nil
	}
	for len(c.reader.unread()) < keyBytes {
		if err := c.fill(); err != nil {
			return err
		}
	}
	if !c.login.token && c.server.orderer.Pipelined(int16(binary.BigEndian.Uint16(c.reader.unread()))) {
		return nil
	}
	c.flush()
	q.Lock()
	defer q.Unlock()
	for q.pending.Load() > 0 && !q.closed {
		c.awaitWriteLocked()
	}
	if q.closed {
		return errDisconnected
	}
	c.reader.activeAt = time.Now()
	return nil
}
