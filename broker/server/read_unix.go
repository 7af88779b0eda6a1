//go:build unix

package server

import (
	"io"
	"net"
	"syscall"
)

// directReader reads a plain TCP socket. Unlike net.TCPConn it sees EAGAIN before blocking, so an
// idle connection can release its buffer.
type directReader struct {
	conn    syscall.RawConn // nil: not a plain TCP socket
	reader  *reader
	attempt func(fd uintptr) bool

	// State of the current read.
	target []byte // nil selects the reader's buffer
	wait   bool
	n      int
	err    error
}

func (d *directReader) init(socket net.Conn, r *reader) {
	d.conn, d.reader, d.attempt = rawTCP(socket), r, d.try
}

// rawTCP gives access to the descriptor of a plain TCP socket; nil for any other.
func rawTCP(socket net.Conn) syscall.RawConn {
	tcp, ok := socket.(*net.TCPConn)
	if !ok {
		return nil
	}
	conn, err := tcp.SyscallConn()
	if err != nil {
		return nil
	}
	return conn
}

// direct reports whether the socket supports read.
func (d *directReader) direct() bool { return d.conn != nil }

// read reads into p, or into the reader's buffer if p is nil. If the socket is empty, it blocks or,
// without wait, returns 0.
func (d *directReader) read(p []byte, wait bool) (int, error) {
	d.target, d.wait, d.n, d.err = p, wait, 0, nil
	if err := d.conn.Read(d.attempt); err != nil {
		return 0, err
	}
	return d.n, d.err
}

// try reads without blocking. It returns false to wait for data.
func (d *directReader) try(fd uintptr) bool {
	p := d.target
	if p == nil {
		p = d.reader.room()
	}
	for {
		n, err := syscall.Read(int(fd), p)
		switch {
		case err == syscall.EINTR:
			continue
		case err == syscall.EAGAIN:
			d.reader.shrink()
			return !d.wait
		case err != nil:
			d.err = err
		case n == 0:
			d.err = io.EOF
		default:
			d.n = n
			d.reader.more = n == len(p)
		}
		return true
	}
}
