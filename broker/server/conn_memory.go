package server

import (
	"net"
	"time"

	"go.uber.org/zap"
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

// A room is what the acceptor has found for a new connection.
type room uint8

const (
	roomNone room = iota // the server stops
	roomReserved
	roomSpare
)

// reserveConnection blocks the acceptor until there is room for another connection, so that further
// clients wait in the backlog.
func (s *Server) reserveConnection(l *ListenerConfig, socket net.Conn) room {
	bytes := l.connectionBytes()
	defer s.startRelief()
	if !l.forClients() { // clients must not lock out the cluster's own nodes
		s.connMemory.Charge(bytes)
		return roomReserved
	}
	if s.connMemory.TryReserve(bytes) {
		return roomReserved
	}
	s.startRelief()
	s.reportRejection(socket, RejectedForMemory)
	if s.admission.mayWarn(time.Now()) {
		s.log.Warn("connections use all of their memory; new clients wait (add memory, or set max.connections)",
			zap.String("listener", l.Name), zap.Int("connections", s.Connections()))
	}
	if l.SharedWithBrokers {
		if !s.awaitSparePlace() {
			return roomNone
		}
		return roomSpare
	}
	granted := make(chan struct{})
	claim := s.connMemory.Claim(bytes, func() { close(granted) })
	select {
	case <-granted:
	case <-s.stop:
		if claim.Withdraw() {
			return roomNone
		}
	}
	return roomReserved
}
