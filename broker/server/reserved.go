package server

// The server's part in responses whose memory the dispatcher reserves before it builds them.

import (
	"errors"
	"sync/atomic"
	"time"

	"sluice/internal/memory"
)

const (
	// responsePatience is the clients' default request timeout. A connection that waits does not notice
	// that its client has left.
	responsePatience = 30 * time.Second

	trialTurns = 4
	trialLapse = time.Second
)

var (
	errNoResponseMemory = errors.New("no memory for a large response became free in time")
	errSlowReserved     = errors.New("client reads a large response too slowly while others wait for its memory")
)

// Reserve waits until it has reserved bytes in pool. It fails if that takes too long, the connection
// closes or the server stops. Call it only from Dispatch.
func (r *Request) Reserve(pool *memory.Pool, bytes int64) error {
	if pool.TryReserve(bytes) {
		return nil
	}
	r.EndBurst() // the connection's own responses may hold the memory
	patience := time.NewTimer(responsePatience)
	defer patience.Stop()
	granted := make(chan struct{})
	claim := pool.Claim(bytes, func() { close(granted) })
	if err := r.Conn.awaitGrant(granted, patience.C); err != nil && claim.Withdraw() {
		return err
	}
	return nil
}

// TakeTrialTurn waits until the connection may build a response of unknown size without a reservation,
// and returns the function that ends the turn. It fails if the connection closes or the server stops.
// Call it only from Dispatch.
func (r *Request) TakeTrialTurn() (end func(), err error) {
	r.EndBurst()
	return r.Conn.server.trials.take(r.Conn, r.ReceivedAt)
}

// awaitGrant blocks the reader until granted is closed. expired may be nil.
func (c *Conn) awaitGrant(granted <-chan struct{}, expired <-chan time.Time) error {
	select {
	case <-granted:
		c.reader.activeAt = time.Now() // the client was not idle
		return nil
	case <-expired:
		return errNoResponseMemory
	case <-c.server.stop:
		return errDraining
	case <-c.ctx.Done():
		return errDisconnected
	}
}

// watchReserved closes the connection if others wait for the response's pool while the client is not on
// course to read the response within responsePatience.
func (c *Conn) watchReserved(r *Response) {
	pool, done := r.Reserved, r.Done
	least := max(shedBytes, r.Size()/int64(responsePatience/shedInterval))
	var finished atomic.Bool
	r.Done = func() {
		finished.Store(true)
		if done != nil {
			done()
		}
	}
	var watch func()
	watch = func() {
		before := c.stats.bytesOut.Load()
		time.AfterFunc(shedInterval, func() {
			switch {
			case finished.Load():
			case pool.Waiting() > 0 && c.stats.bytesOut.Load()-before < least:
				c.close(errSlowReserved)
			default:
				watch()
			}
		})
	}
	watch()
}
