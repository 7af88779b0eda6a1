package server

import (
	"crypto/tls"
	"errors"
	"net"
	"time"

	"go.uber.org/zap"
)

// acceptRetry is the pause after a failed accept, as when the process is out of file descriptors.
const acceptRetry = 50 * time.Millisecond

func (s *Server) acceptLoop(l *listener, bound net.Listener) {
	var waiting chan<- net.Conn // nil until a socket has had to wait for memory
	defer func() {
		if waiting != nil {
			close(waiting)
		}
	}()
	for {
		socket, err := bound.Accept()
		if err != nil {
			if errors.Is(err, net.ErrClosed) || s.draining.Load() {
				return
			}
			s.log.Warn("cannot accept a connection", zap.String("listener", l.config.Name), zap.Error(err))
			if !s.pause(acceptRetry) {
				return
			}
			continue
		}
		ip := remoteIP(socket)
		if s.throttleIP != nil {
			if delay := s.throttleIP(ip); delay > 0 {
				s.observer.ConnectionRefused(l.config.Name)
				s.reportRejection(socket, RejectedForRate)
				s.closeAfter(socket, delay)
				continue
			}
		}
		switch s.admission.admit(&l.config, ip, s, func() { s.reportRejection(socket, RejectedForTotal) }) {
		case admitted:
		case addressLimitReached:
			s.observer.ConnectionRefused(l.config.Name)
			s.reportRejection(socket, RejectedForCount)
			s.log.Debug("too many connections from one address", zap.String("listener", l.config.Name), zap.String("address", ip))
			socket.Close()
			continue
		case stopped:
			socket.Close()
			return
		}
		wait := s.admission.creationDelay(&l.config, time.Now(), s.limits.Load())
		if wait > 0 && !s.pause(wait) {
			s.start(l, socket, roomNone)
			return
		}
		if hasMemory := s.admitToMemory(&l.config, socket); !hasMemory {
			if waiting == nil {
				waiting = s.startWaitingSockets(l)
			}
			s.queueSocket(l, socket, waiting)
			continue
		}
		s.start(l, socket, roomReserved)
		if l.config.InterBroker {
			s.evictExcess()
		}
	}
}

// pause sleeps for d. It returns false if the server stops first.
func (s *Server) pause(d time.Duration) bool {
	timer := time.NewTimer(d)
	defer timer.Stop()
	select {
	case <-timer.C:
		return true
	case <-s.stop:
		return false
	}
}

// start serves one accepted socket, or closes it if it has no room.
func (s *Server) start(l *listener, socket net.Conn, got room) {
	ip := remoteIP(socket)
	if got == roomNone {
		s.admission.release(&l.config, ip)
		socket.Close()
		return
	}
	if tcp, ok := socket.(*net.TCPConn); ok {
		l.config.limitSendBuffer(tcp)
	}
	if l.config.TLS != nil {
		socket = tls.Server(&handshakeSocket{Conn: socket}, l.config.TLS)
	}
	c := newConn(s, &l.config, socket)
	if got == roomSpare {
		c.spare = true
		s.spares.add(c)
	} else {
		c.allowEviction()
	}
	s.open.Lock()
	s.open.conns[c] = struct{}{}
	s.open.Unlock()
	s.observer.ConnectionOpened(l.config.Name)
	s.wait.Go(func() {
		c.serve()
		c.reader.resize(0)
		c.releaseConnectionMemory()
		s.open.Lock()
		delete(s.open.conns, c)
		s.open.Unlock()
		s.admission.release(&l.config, ip)
		s.observer.ConnectionClosed(l.config.Name)
	})
}

// tlsUnsentBytes is how much the kernel queues for a TLS connection, beyond the bytes in flight.
const tlsUnsentBytes = 128 << 10

// limitSendBuffer is best effort.
func (l *ListenerConfig) limitSendBuffer(socket *net.TCPConn) {
	switch {
	case l.SendBufferBytes > 0:
		socket.SetWriteBuffer(l.SendBufferBytes)
	case l.TLS != nil:
		// TLS cannot send from the page cache, so the kernel would keep a copy of megabytes for each
		// paused consumer. A small buffer would prevent that too, but would slow down a long link.
		limitUnsent(socket, tlsUnsentBytes)
	}
}

func remoteIP(socket net.Conn) string {
	switch addr := socket.RemoteAddr().(type) {
	case *net.TCPAddr:
		return addr.IP.String()
	case nil:
		return ""
	default:
		return addr.String()
	}
}
