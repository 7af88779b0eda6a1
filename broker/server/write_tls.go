package server

import (
	"crypto/tls"
	"errors"
	"net"
	"sync"
)

const (
	tlsRecordBytes = 16 << 10 // the most plaintext in one TLS record
	// maxBacklogBytes leaves room for one record's worth of plaintext in many small records.
	maxBacklogBytes = 2 * tlsRecordBytes
)

var errBacklogFull = errors.New("the client asks for TLS messages and does not read them")

// A backlogSocket lies below TLS and keeps what the kernel does not take at once, so a write never
// blocks inside crypto/tls. That makes inline writes possible: crypto/tls cannot resume a write, and a
// blocked one holds a lock that every other write needs.
type backlogSocket struct {
	net.Conn

	mu      sync.Mutex
	direct  directWriter // not direct until enable, and Write then blocks as usual
	backlog []byte       // encrypted bytes that precede any later write; nil if there are none
}

// enable ends the blocking writes, which the handshake needs because nothing drains its backlog. It
// reports false if the socket has no others.
func (s *backlogSocket) enable() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.direct.init(s.Conn)
	return s.direct.direct()
}

func (s *backlogSocket) Write(p []byte) (int, error) {
	s.mu.Lock()
	if !s.direct.direct() {
		s.mu.Unlock()
		return s.Conn.Write(p)
	}
	defer s.mu.Unlock()
	sent := 0
	if s.backlog == nil {
		sent = s.direct.tryWrite(p)
	}
	// crypto/tls answers each key update itself, so a client that never reads could grow the backlog for ever.
	if len(s.backlog)+len(p)-sent > maxBacklogBytes {
		return sent, errBacklogFull
	}
	s.backlog = append(s.backlog, p[sent:]...)
	return len(p), nil
}

// pending returns the backlog, after removing the bytes that the caller has sent from its start.
func (s *backlogSocket) pending(sent int) []byte {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backlog = s.backlog[sent:]
	if len(s.backlog) == 0 {
		s.backlog = nil
	}
	return s.backlog
}

// drain blocks until the backlog is sent. Only the goroutine that set queue.writing may call it.
func (s *backlogSocket) drain() error {
	rest := s.pending(0)
	for rest != nil {
		sent, err := s.Conn.Write(rest)
		if err != nil {
			return err
		}
		rest = s.pending(sent)
	}
	return nil
}

// A tlsWriter writes to a TLS connection whose backlogSocket is enabled.
type tlsWriter struct {
	encrypted *tls.Conn
	below     *backlogSocket
}

// Write blocks until p is sent. It encrypts one record at a time, which bounds the backlog.
func (w *tlsWriter) Write(p []byte) (sent int, err error) {
	for sent < len(p) {
		n, err := w.encrypted.Write(p[sent:min(len(p), sent+tlsRecordBytes)])
		if err != nil {
			return sent, err
		}
		if err := w.below.drain(); err != nil {
			return sent, err
		}
		sent += n
	}
	return sent, nil
}

// tryWrite encrypts at most one record's worth without blocking. It returns the number of bytes that it
// took, and whether they wait in the backlog. It ignores errors, which recur when the caller writes the rest.
func (w *tlsWriter) tryWrite(p []byte) (taken int, waiting bool) {
	taken, _ = w.encrypted.Write(p[:min(len(p), tlsRecordBytes)])
	return taken, w.below.pending(0) != nil
}
