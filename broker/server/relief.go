package server

// Idle clients could hold all the memory for connections until connections.max.idle.ms. Followers that
// share their listener, the operator and HTTP clients would then be locked out. While that memory is
// nearly full, the server therefore closes the connections that have been idle longest. Kafka clients
// reconnect when they next have a request.

import (
	"errors"
	"slices"
	"sync/atomic"
	"time"
)

const (
	reliefInterval = time.Second
	// minIdle is longer than the clients' default heartbeat intervals, so group members stay connected.
	minIdle = 15 * time.Second
	// reliefParts divides the pool. Once less than one part is free, the server frees two.
	reliefParts = 64
)

var errIdleWhileFull = errors.New("idle while connections use all of their memory (add memory, or set max.connections)")

type relief struct {
	resize  func()      // Options.ResizeConnectionMemory; constant
	running atomic.Bool // set while a goroutine runs relieve
}

// needsRelief is false on a node with few connections, which then needs no timer. A quarter of the
// pool's highest limit is below its lowest, so no borrowed memory goes unwatched.
func (s *Server) needsRelief() bool { return s.connMemory.Used() > s.connMemory.Limit()/4 }

func (s *Server) startRelief() {
	if s.needsRelief() && s.relief.running.CompareAndSwap(false, true) {
		s.wait.Go(s.relieve)
	}
}

func (s *Server) relieve() {
	for s.needsRelief() {
		if !s.pause(reliefInterval) {
			return
		}
		if s.relief.resize != nil {
			s.relief.resize()
		}
		limit := s.connMemory.Limit()
		part, free := limit/reliefParts, limit-s.connMemory.Used()
		if free < part {
			s.closeIdle(2*part - free)
		}
	}
	s.relief.running.Store(false)
	s.startRelief() // for an acceptor that still saw this goroutine running
}

// closeIdle closes idle client connections, longest idle first, until they make up so many bytes.
func (s *Server) closeIdle(bytes int64) {
	type candidate struct {
		conn  *Conn
		since time.Time
	}
	var candidates []candidate
	s.eachConn(func(c *Conn) {
		if since, idle := c.idleSince(); idle && c.ofClient && time.Since(since) >= minIdle {
			candidates = append(candidates, candidate{c, since})
		}
	})
	slices.SortFunc(candidates, func(a, b candidate) int { return a.since.Compare(b.since) })
	for _, c := range candidates {
		if bytes <= 0 {
			return
		}
		c.conn.close(errIdleWhileFull)
		bytes -= c.conn.memoryBytes
	}
}

// idleSince returns the time of the last request or response. idle is false while a handshake or a
// request is in progress.
func (c *Conn) idleSince() (since time.Time, idle bool) {
	quiet := c.quietSince.Load()
	since = c.stats.openedAt.Add(time.Duration(quiet))
	c.queue.Lock()
	defer c.queue.Unlock()
	if since.Before(c.queue.sentAt) {
		since = c.queue.sentAt
	}
	return since, quiet > 0 && c.queue.count == 0 && !c.queue.closed
}
