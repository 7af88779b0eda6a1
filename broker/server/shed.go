package server

import (
	"errors"
	"sync/atomic"
	"time"
)

// A client that stops in the middle of a frame, or does not read its responses, would hold memory
// until the idle timeout. While a budget is contended, the server sheds such connections.
const (
	shedInterval = time.Second
	shedBytes    = 64 << 10 // the least that a client must read per interval

	// An upload has no minimum rate: on a congested link, its retry would be just as slow.
	// uploadStall is its longest pause, which allows for several of TCP's retransmission timeouts.
	uploadStall = 5 * time.Second
	// uploadTimeout keeps a trickle from holding up others for ever. By default, Java's client has given
	// up a request after half of this time, and librdkafka after all of it.
	uploadTimeout = time.Minute
)

var (
	errStalledUpload = errors.New("request upload stalled while memory is short (queued.max.request.bytes)")
	errOverdueUpload = errors.New("request upload has taken a minute while memory is short (queued.max.request.bytes)")
	errSlowReader    = errors.New("client reads responses too slowly while memory is short (queued.max.request.bytes)")
)

// upload describes to shed the frame that a connection is receiving. Only the reader writes it. Its
// times are durations since the connection opened, and are valid while budget is set.
type upload struct {
	budget   atomic.Pointer[budget] // nil if there is no frame, or it is small or waits for memory
	beganAt  atomic.Int64           // when budget was set, so a wait for memory does not count against the client
	activeAt atomic.Int64           // beganAt, or when bytes last arrived after it
}

// beginUpload records that the frame holds memory of b, unless it already does.
func (c *Conn) beginUpload(b *budget) {
	u := &c.upload
	if u.budget.Load() != nil {
		return
	}
	now := int64(time.Since(c.stats.openedAt))
	u.beganAt.Store(now)
	u.activeAt.Store(now)
	u.budget.Store(b) // last, or shed could judge this frame by the previous one's times
}

func (u *upload) end() { u.budget.Store(nil) }

// readUpload reads more of a frame into p, and records the progress.
func (c *Conn) readUpload(p []byte) (int, error) {
	n, err := c.read(p)
	c.upload.activeAt.Store(int64(c.reader.activeAt.Sub(c.stats.openedAt)))
	return n, err
}

// startShedding marks b as contended and ensures that shed runs.
func (s *Server) startShedding(b *budget) {
	b.contended.Store(true)
	if s.shedding.CompareAndSwap(false, true) {
		s.wait.Go(s.shed)
	}
}

// backlogged reports whether the connection holds more than shedBytes of responses.
func (c *Conn) backlogged() bool {
	c.queue.Lock()
	defer c.queue.Unlock()
	return c.queue.unsentBytes > shedBytes
}

// shed closes stalled connections once per interval, until no budget is contended.
func (s *Server) shed() {
	budgets := s.budgets()
	contendedFor := map[*budget]time.Duration{} // without a break; no value is 0
	for {
		var uploading []*Conn
		sentBefore := map[*Conn]int64{} // of the backlogged connections
		s.eachConn(func(c *Conn) {
			if c.upload.budget.Load() != nil {
				uploading = append(uploading, c)
			}
			if c.backlogged() {
				sentBefore[c] = c.stats.bytesOut.Load()
			}
		})
		if !s.pause(shedInterval) {
			return
		}
		for _, b := range budgets {
			if b.contended.Swap(false) || b.waiting.Load() > 0 || b == &s.budget && b.overdrawn() {
				contendedFor[b] += shedInterval
			} else {
				delete(contendedFor, b)
			}
		}
		if len(contendedFor) == 0 {
			break
		}
		for _, c := range uploading {
			if shortage := contendedFor[c.upload.budget.Load()]; shortage > 0 {
				c.shedUpload(shortage)
			}
		}
		for c, sent := range sentBefore {
			if contendedFor[&s.budget] > 0 && c.backlogged() && c.stats.bytesOut.Load()-sent < shedBytes {
				c.close(errSlowReader)
			}
		}
	}
	s.shedding.Store(false)
	for _, b := range budgets {
		if b.contended.Load() { // by a caller that still saw this goroutine running
			s.startShedding(b)
		}
	}
}

// shedUpload closes the connection if its upload has stopped, or has outlasted the clients' timeouts
// within the current shortage of memory. The time before that has harmed nobody.
func (c *Conn) shedUpload(shortage time.Duration) {
	switch now := time.Since(c.stats.openedAt); {
	case now-time.Duration(c.upload.activeAt.Load()) >= uploadStall:
		c.close(errStalledUpload)
	case min(now-time.Duration(c.upload.beganAt.Load()), shortage) >= uploadTimeout:
		c.close(errOverdueUpload)
	}
}
