//go:build !unix

package server

import "net"

// directWriter is unavailable on this platform; a writer goroutine sends asynchronous responses.
type directWriter struct{}

func (*directWriter) init(net.Conn)       {}
func (*directWriter) direct() bool        { return false }
func (*directWriter) tryWrite([]byte) int { panic("not direct") }
