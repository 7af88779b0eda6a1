package server

import (
	"errors"
	"io"
	"syscall"

	"golang.org/x/sys/unix"
)

// sendfileStep bounds one sendfile call, which blocks its thread on disk reads.
const sendfileStep = 4 << 20

// sendfile flushes the buffered output, then sends a file range without copying. The offset is
// explicit because connections share the descriptor. handled is false unless the source is a file
// and the socket is plain TCP.
func (c *Conn) sendfile(source io.ReaderAt, offset, length int64) (handled bool, err error) {
	to := c.directWriter.conn
	if to == nil {
		return false, nil
	}
	from := rawFile(source)
	if from == nil {
		return false, nil
	}
	c.writer.corked = c.writer.corked || c.cork(true) == nil // best effort
	if err := c.sendVectors(to); err != nil {
		return true, err
	}
	var sendErr error
	if err := from.Control(func(fd uintptr) {
		offset, length, sendErr = c.sendRange(to, int(fd), offset, length)
	}); err != nil {
		return true, &sourceError{err} // closed
	}
	if errors.Is(sendErr, unix.EINVAL) || errors.Is(sendErr, unix.ENOSYS) || errors.Is(sendErr, unix.EOPNOTSUPP) {
		return true, c.copyFile(source, offset, length) // the file system lacks sendfile
	}
	return true, sendErr
}

// cork sets TCP_CORK. Most responses have a few bytes after a file range, and a separate packet for
// those costs more than two setsockopt calls.
func (c *Conn) cork(on bool) error {
	value := 0
	if on {
		value = 1
	}
	var optionErr error
	if err := c.directWriter.conn.Control(func(fd uintptr) { optionErr = unix.SetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK, value) }); err != nil {
		return err
	}
	return optionErr
}

// sendVectors flushes the buffered output with MSG_MORE.
func (c *Conn) sendVectors(to syscall.RawConn) error {
	w := &c.writer
	w.seal()
	err := c.whileProgress(to, func(fd int) (int64, bool, error) {
		if len(w.vectors) == 0 {
			return 0, true, nil
		}
		n, err := unix.SendmsgBuffers(fd, w.vectors, nil, nil, unix.MSG_MORE|unix.MSG_NOSIGNAL|unix.MSG_DONTWAIT)
		if err != nil {
			return 0, false, err
		}
		w.consume(n)
		return int64(n), len(w.vectors) == 0, nil
	})
	w.sent()
	return err
}

// consume takes n written bytes off the front of the vectors.
func (w *writer) consume(n int) {
	for len(w.vectors) > 0 && n >= len(w.vectors[0]) {
		n -= len(w.vectors[0])
		w.vectors = w.vectors[1:]
	}
	if n > 0 {
		w.vectors[0] = w.vectors[0][n:]
	}
}

// sendRange sends a file range and returns the unsent remainder.
func (c *Conn) sendRange(to syscall.RawConn, file int, offset, length int64) (int64, int64, error) {
	err := c.whileProgress(to, func(fd int) (int64, bool, error) {
		n, err := unix.Sendfile(fd, file, &offset, int(min(length, sendfileStep)))
		switch {
		case errors.Is(err, unix.EIO):
			return 0, false, &sourceError{err}
		case err != nil:
			return 0, false, err
		case n == 0:
			return 0, false, &sourceError{errTruncated}
		}
		length -= int64(n) // the call has moved offset
		return int64(n), length == 0, nil
	})
	return offset, length, err
}

// rawFile gives access to the descriptor of source; nil if it has none.
func rawFile(source io.ReaderAt) syscall.RawConn {
	file, ok := source.(syscall.Conn)
	if !ok {
		return nil
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return nil
	}
	return raw
}

// whileProgress calls step until it is done, blocking while the socket is full. It fails after a
// write timeout without progress.
func (c *Conn) whileProgress(to syscall.RawConn, step func(fd int) (n int64, done bool, err error)) error {
	for {
		var moved int64
		var stepErr error
		c.armWrite()
		err := to.Write(func(fd uintptr) bool {
			for {
				n, done, err := step(int(fd))
				switch {
				case errors.Is(err, unix.EINTR):
					continue
				case errors.Is(err, unix.EAGAIN):
					return false
				case err != nil:
					stepErr = err
					return true
				}
				moved += n
				c.stats.bytesOut.Add(n)
				if done {
					return true
				}
			}
		})
		if stepErr != nil {
			return stepErr
		}
		if err == nil || !c.progressed(moved, err) {
			return err
		}
	}
}
