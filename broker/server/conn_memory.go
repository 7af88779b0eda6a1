package server

import (
	"context"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"

	"sluice/internal/memory"
)

// The memory of a connection without its requests and responses: a goroutine's stack, the state and a
// read buffer, and for TLS the ciphers and the buffer of one record.
const (
	plainConnectionBytes = 16 << 10
	tlsConnectionBytes   = 48 << 10
)

// MaxConnectionBytes is the most that one connection holds of Options.ConnectionMemory.
const MaxConnectionBytes = plainConnectionBytes + burstBytes

func (l *ListenerConfig) connectionBytes() int64 {
	if l.TLS != nil {
		return tlsConnectionBytes
	}
	return plainConnectionBytes
}

func (l *ListenerConfig) forClients() bool { return !l.InterBroker && !l.Controller }

// maxWaitingSockets is how many sockets of one listener's address wait for memory, as many as Linux's backlog
// holds. If they waited in the backlog, a newcomer that may evict a connection would be stuck behind them.
const maxWaitingSockets = 4096

// evictionRetry is how often a waiting socket looks for a connection that has become idle.
const evictionRetry = time.Second

var errNoConnectionMemory = errors.New("connections use all of their memory (add memory, or set max.connections)")

// A room is what the acceptor has found for a new connection.
type room uint8

const (
	roomNone room = iota // the server stops, or too many sockets wait
	roomReserved
	roomSpare
)

// admitToMemory reserves the memory of a new connection without waiting.
func (s *Server) admitToMemory(l *ListenerConfig, socket net.Conn) bool {
	if !l.forClients() { // clients must not lock out the cluster's own nodes
		s.connMemory.Charge(l.connectionBytes())
		return true
	}
	if s.resizeConnMemory != nil {
		s.resizeConnMemory()
	}
	return s.connMemory.Admit(remoteIP(socket), l.connectionBytes())
}

// startWaitingSockets returns a queue whose sockets are started in order, as they get room. The caller
// closes it.
func (s *Server) startWaitingSockets(l *listener) chan<- net.Conn {
	waiting := make(chan net.Conn, maxWaitingSockets)
	s.wait.Go(func() {
		for socket := range waiting {
			s.start(l, socket, s.awaitRoom(&l.config, socket))
		}
	})
	return waiting
}

// queueSocket lets a socket wait for memory, or closes it if too many do.
func (s *Server) queueSocket(l *listener, socket net.Conn, waiting chan<- net.Conn) {
	s.reportRejection(socket, RejectedForMemory)
	if s.admission.mayWarn(time.Now()) {
		s.log.Warn("connections use all of their memory; new clients wait (add memory, or set max.connections)",
			zap.String("listener", l.config.Name), zap.Int("connections", s.Connections()))
	}
	select {
	case waiting <- socket:
	default:
		s.observer.ConnectionRefused(l.config.Name)
		s.start(l, socket, roomNone)
	}
}

func (s *Server) awaitRoom(l *ListenerConfig, socket net.Conn) room {
	if l.SharedWithBrokers {
		return s.awaitSparePlace()
	}
	if admitted := s.awaitAdmission(remoteIP(socket), l.connectionBytes(), nil); !admitted {
		return roomNone
	}
	return roomReserved
}

// awaitAdmission waits until it has reserved a connection's memory. It returns false if the server stops
// first, or closed is closed.
func (s *Server) awaitAdmission(ip string, bytes int64, closed <-chan struct{}) bool {
	for {
		if admitted := s.connMemory.Admit(ip, bytes); admitted {
			return true
		}
		granted := make(chan struct{})
		claim := s.connMemory.Claim(bytes, func() { close(granted) })
		select {
		case <-granted:
		case <-time.After(evictionRetry):
		case <-s.stop:
			return !claim.Withdraw()
		case <-closed:
			return !claim.Withdraw()
		}
		if withdrawn := claim.Withdraw(); !withdrawn {
			return true
		}
	}
}

// allowEviction runs once a connection has its memory.
func (c *Conn) allowEviction() {
	if !c.ofClient {
		return
	}
	unlist := c.server.connMemory.List(&memory.Connection{
		Address: remoteIP(c.socket), Bytes: c.memoryBytes, LastUse: c.idleSince,
		Close: func() { go c.close(errNoConnectionMemory) }, // closing TLS writes to the socket
	})
	context.AfterFunc(c.ctx, unlist)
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
