package server

import (
	"errors"
	"io"
)

const (
	sendfileBytes = 16 << 10 // smaller file ranges are cheaper to copy
	preadBytes    = 64 << 10 // read size when sendfile is unavailable
)

// putFile adds a range of a file.
func (c *Conn) putFile(source io.ReaderAt, offset, length int64) error {
	if length <= 0 {
		return nil
	}
	w := &c.writer
	if length < sendfileBytes {
		if err := c.ensureSpace(int(length)); err != nil {
			return err
		}
		start := len(w.out.B)
		w.out.B = w.out.B[:start+int(length)]
		return readRange(source, w.out.B[start:], offset)
	}
	if handled, err := c.sendfile(source, offset, length); handled || err != nil {
		return err
	}
	return c.copyFile(source, offset, length)
}

// copyFile sends a range of a file through a buffer.
func (c *Conn) copyFile(source io.ReaderAt, offset, length int64) error {
	if err := c.flushVectors(); err != nil {
		return err
	}
	buffer := NewBuffer(preadBytes)
	defer buffer.Free()
	for length > 0 {
		chunk := buffer.B[:min(length, int64(cap(buffer.B)))]
		if err := readRange(source, chunk, offset); err != nil {
			return err
		}
		if err := c.write(chunk); err != nil {
			return err
		}
		offset += int64(len(chunk))
		length -= int64(len(chunk))
	}
	return nil
}

// sourceError is a failed read of a response's file range. The connection must close, because the
// response's length may already be sent.
type sourceError struct{ err error }

func (s *sourceError) Error() string { return "sending a log segment: " + s.err.Error() }
func (s *sourceError) Unwrap() error { return s.err }

var errTruncated = errors.New("truncated during the send")

func readRange(source io.ReaderAt, b []byte, offset int64) error {
	n, err := source.ReadAt(b, offset)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = errTruncated
	}
	return &sourceError{err}
}
