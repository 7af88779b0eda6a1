//go:build !linux

package server

import "net"

// limitUnsent does nothing outside Linux.
func limitUnsent(*net.TCPConn, int) {}
