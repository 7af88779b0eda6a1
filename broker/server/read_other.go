//go:build !unix

package server

import "net"

// directReader is unavailable on this platform; reads go through net.Conn.
type directReader struct{}

func (*directReader) init(net.Conn, *reader)         {}
func (*directReader) direct() bool                   { return false }
func (*directReader) read([]byte, bool) (int, error) { panic("not direct") }
