//go:build unix

package server

import (
	"net"
	"syscall"
)

// directWriter makes non-blocking writes to a plain TCP socket. Only the goroutine that set
// queue.writing uses it.
type directWriter struct {
	conn    syscall.RawConn // nil: not a plain TCP socket
	attempt func(fd uintptr) bool

	// Unwritten bytes of the current call.
	left []byte
}

func (o *directWriter) init(socket net.Conn) { o.conn, o.attempt = rawTCP(socket), o.try }

// direct reports whether the socket supports tryWrite.
func (o *directWriter) direct() bool { return o.conn != nil }

// tryWrite returns the number of bytes written. It ignores errors, which recur when the caller writes
// the rest.
func (o *directWriter) tryWrite(p []byte) int {
	o.left = p
	_ = o.conn.Write(o.attempt)
	n := len(p) - len(o.left)
	o.left = nil
	return n
}

func (o *directWriter) try(fd uintptr) bool {
	for len(o.left) > 0 {
		n, err := syscall.Write(int(fd), o.left)
		if err == syscall.EINTR {
			continue
		}
		if err != nil || n <= 0 {
			break
		}
		o.left = o.left[n:]
	}
	return true
}
