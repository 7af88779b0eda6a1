package web

import (
	"bufio"
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
)

// tlsHandshakeRecord is the first byte of a TLS connection. No HTTP method starts with it.
const tlsHandshakeRecord = 0x16

// acceptTLS serves HTTPS and HTTP on the same port, so that health checks and scrapers need no
// certificates. Handlers tell them apart by Request.TLS.
func (s *Server) acceptTLS(config *tls.Config) {
	type connKey struct{}
	s.listener = dualListener{s.listener, config}
	s.http.ConnContext = func(ctx context.Context, c net.Conn) context.Context { return context.WithValue(ctx, connKey{}, c) }
	next := s.http.Handler
	s.http.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if encrypted, ok := r.Context().Value(connKey{}).(*dualConn).stream().(*tls.Conn); ok {
			r = r.WithContext(r.Context())
			r.TLS = new(encrypted.ConnectionState())
		}
		next.ServeHTTP(w, r)
	})
}

type dualListener struct {
	net.Listener
	config *tls.Config
}

func (l dualListener) Accept() (net.Conn, error) {
	socket, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &dualConn{socket, sync.OnceValue(func() net.Conn {
		buffered := bufferedConn{socket, bufio.NewReaderSize(socket, 1)}
		if first, err := buffered.reader.Peek(1); err == nil && first[0] == tlsHandshakeRecord {
			return tls.Server(buffered, l.config)
		}
		return buffered
	})}, nil
}

// A dualConn detects its protocol on the first read, so that the server's header timeout and
// connection limit cover the detection and the handshake.
type dualConn struct {
	net.Conn
	stream func() net.Conn
}

func (c *dualConn) Read(p []byte) (int, error)  { return c.stream().Read(p) }
func (c *dualConn) Write(p []byte) (int, error) { return c.stream().Write(p) }

type bufferedConn struct {
	net.Conn
	reader *bufio.Reader
}

func (c bufferedConn) Read(p []byte) (int, error) { return c.reader.Read(p) }
