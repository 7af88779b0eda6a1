package server

import (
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

// reserveConnection blocks the acceptor until there is memory for another connection, so that further
// clients wait in the backlog. It returns false if the server stops first.
func (s *Server) reserveConnection(l *ListenerConfig) bool {
	bytes := l.connectionBytes()
	defer s.startRelief()
	if !l.forClients() { // clients must not lock out the cluster's own nodes
		s.connMemory.Charge(bytes)
		return true
	}
	if s.connMemory.TryReserve(bytes) {
		return true
	}
	s.startRelief()
	if s.admission.mayWarn(time.Now()) {
		s.log.Warn("connections use all of their memory; new clients wait (add memory, or set max.connections)",
			zap.String("listener", l.Name), zap.Int("connections", s.Connections()))
	}
	granted := make(chan struct{})
	claim := s.connMemory.Claim(bytes, func() { close(granted) })
	select {
	case <-granted:
		return true
	case <-s.stop:
		return !claim.Withdraw()
	}
}
