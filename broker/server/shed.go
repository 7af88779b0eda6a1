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
	shedBytes    = 64 << 10 // the least progress per interval
	// uploadIntervals raises that minimum for a large frame, which must be on course to arrive
	// within the clients' default request timeout.
	uploadIntervals = 30
)

var (
	errSlowFrame  = errors.New("request upload stalled while memory is short (queued.max.request.bytes)")
	errSlowReader = errors.New("client reads responses too slowly while memory is short (queued.max.request.bytes)")
)

// upload describes to shed the frame that a connection is receiving.
type upload struct {
	budget atomic.Pointer[budget] // nil if there is no frame, or it is small or waits for memory
	serial atomic.Int64           // changes whenever a frame gets memory
	length atomic.Int64
}

func (u *upload) begin(b *budget, length int) {
	u.serial.Add(1)
	u.length.Store(int64(length))
	u.budget.Store(b)
}

func (u *upload) end() { u.budget.Store(nil) }

// awaitMemory blocks until r has a reservation for its whole frame.
func (c *Conn) awaitMemory(r *Request, length int) error {
	c.flush()
	c.upload.end()
	r.reserved = r.budget.reserve(c.user(), capacity(length), length <= growth*c.reader.recentLength)
	if r.budget.waiting.Load() > 0 {
		c.server.startShedding(r.budget)
	}
	return c.awaitGrant(r.reserved.granted, nil)
}

// startShedding marks b as contended and ensures that shed runs.
func (s *Server) startShedding(b *budget) {
	b.contended.Store(true)
	if s.shedding.CompareAndSwap(false, true) {
		s.wait.Go(s.shed)
	}
}

// progress is a connection's state at one instant.
type progress struct {
	uploadingTo               *budget
	serial, bytesIn, bytesOut int64
	backlogged                bool // holds more than shedBytes of responses
}

func (c *Conn) progress() progress {
	c.queue.Lock()
	defer c.queue.Unlock()
	return progress{c.upload.budget.Load(), c.upload.serial.Load(), c.stats.bytesIn.Load(), c.stats.bytesOut.Load(), c.queue.unsentBytes > shedBytes}
}

// shed closes stalled connections once per interval, until no budget is contended.
func (s *Server) shed() {
	budgets := s.budgets()
	for {
		before := map[*Conn]progress{}
		s.eachConn(func(c *Conn) {
			if p := c.progress(); p.uploadingTo != nil || p.backlogged {
				before[c] = p
			}
		})
		if !s.pause(shedInterval) {
			return
		}
		contended := map[*budget]bool{}
		for _, b := range budgets {
			if b.contended.Swap(false) || b.waiting.Load() > 0 || b == &s.budget && b.overdrawn() {
				contended[b] = true
			}
		}
		if len(contended) == 0 {
			break
		}
		for c, was := range before {
			c.closeIfStalled(was, contended)
		}
	}
	s.shedding.Store(false)
	for _, b := range budgets {
		if b.contended.Load() { // by a caller that still saw this goroutine running
			s.startShedding(b)
		}
	}
}

func (c *Conn) closeIfStalled(was progress, contended map[*budget]bool) {
	switch now := c.progress(); {
	case contended[now.uploadingTo] && now.serial == was.serial &&
		now.bytesIn-was.bytesIn < max(shedBytes, c.upload.length.Load()/uploadIntervals):
		c.close(errSlowFrame)
	case contended[&c.server.budget] && was.backlogged && now.backlogged && now.bytesOut-was.bytesOut < shedBytes:
		c.close(errSlowReader)
	}
}
