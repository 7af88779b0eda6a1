//go:build !linux

package server

import "io"

// sendfile is unavailable on this platform; file ranges are copied through a buffer.
func (c *Conn) sendfile(io.ReaderAt, int64, int64) (handled bool, err error) { return false, nil }

// cork does nothing outside Linux.
func (c *Conn) cork(bool) error { return nil }
