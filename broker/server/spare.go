package server

// Where other brokers share the clients' listener, busy clients could hold all the memory for connections
// and keep a follower waiting for ever. Only its first request shows who has connected. So
// while that memory is full, a connection that can evict none gets one of a few spare places. A broker keeps
// its place. A client waits there for memory, and gives way to a later connection if no place is free.
//
// The client ID proves nothing, so it earns no more than a place.

import (
	"bytes"
	"slices"
	"sync"
	"time"
)

const (
	sparePlaces = 128
	// spareWait is how long a waiting client keeps its place at least. It limits the rate of reconnects,
	// but lets the acceptor work through a backlog of 4,096 within a broker's timeout for connecting.
	spareWait = 250 * time.Millisecond
	// spareSilence is how long a connection has for the start of its first request.
	spareSilence = 2 * time.Second

	brokerClientIDPrefix = "broker-" // also in Kafka
	clientIDAt           = 10        // in a request's header, after the key, version, correlation ID and length
)

type spareState uint8

const (
	spareSilent  spareState = iota // has sent no client ID yet
	spareWaiting                   // a client that waits for memory
	spareBroker
)

type sparePlace struct {
	conn  *Conn
	state spareState
}

// spares are the connections that hold none of the memory for connections.
type spares struct {
	mu     sync.Mutex
	places []sparePlace // oldest first; at most sparePlaces, and one more for each further acceptor
}

func (s *spares) add(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.places = append(s.places, sparePlace{conn: c})
}

func (s *spares) set(c *Conn, state spareState) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if i := slices.IndexFunc(s.places, func(p sparePlace) bool { return p.conn == c }); i >= 0 {
		s.places[i].state = state
	}
}

func (s *spares) remove(c *Conn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.places = slices.DeleteFunc(s.places, func(p sparePlace) bool { return p.conn == c })
}

// makeRoom reports whether a place is free. To free one, it closes the oldest connection that must give way.
func (s *spares) makeRoom() bool {
	s.mu.Lock()
	if len(s.places) < sparePlaces {
		s.mu.Unlock()
		return true
	}
	i := slices.IndexFunc(s.places, sparePlace.mustGiveWay)
	if i < 0 {
		s.mu.Unlock()
		return false
	}
	c := s.places[i].conn
	s.places = slices.Delete(s.places, i, i+1)
	s.mu.Unlock()
	c.close(errNoConnectionMemory)
	return true
}

func (p sparePlace) mustGiveWay() bool {
	switch p.state {
	case spareSilent:
		return p.conn.loginClock.elapsed() >= spareSilence // a turn at the TLS handshake may take longer
	case spareWaiting:
		return time.Since(p.conn.stats.openedAt) >= spareWait
	default:
		return false
	}
}

// awaitSparePlace blocks until a place is free, or the server stops.
func (s *Server) awaitSparePlace() room {
	for !s.spares.makeRoom() {
		if !s.pause(acceptRetry) {
			return roomNone
		}
	}
	return roomSpare
}

// awaitConnectionMemory runs before the first request of a connection in a spare place, whose frame has
// the given length. It blocks a client until the connection has its memory. The frame has taken none yet.
func (c *Conn) awaitConnectionMemory(length int) error {
	head := min(length, clientIDAt+len(brokerClientIDPrefix))
	for len(c.reader.unread()) < head {
		if err := c.fill(); err != nil {
			return err
		}
	}
	s := c.server
	if head > clientIDAt && bytes.Equal(c.reader.unread()[clientIDAt:head], []byte(brokerClientIDPrefix)) {
		s.spares.set(c, spareBroker)
		return nil
	}
	s.spares.set(c, spareWaiting)
	if admitted := s.awaitAdmission(remoteIP(c.socket), c.memoryBytes, c.ctx.Done()); !admitted {
		return errDisconnected
	}
	c.reader.activeAt = time.Now() // the client was not idle
	c.spare = false
	s.spares.remove(c)
	c.allowEviction()
	return nil
}

// releaseConnectionMemory returns the memory or the spare place of a connection that has ended.
func (c *Conn) releaseConnectionMemory() {
	if c.spare {
		c.server.spares.remove(c)
		return
	}
	c.server.connMemory.Release(c.memoryBytes)
}
