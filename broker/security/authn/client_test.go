package authn

import (
	"net"
	"testing"
)

// Package transport resets a connection on close only if it can reach the socket.
func TestExpiringConn_ExposesTheSocket(t *testing.T) {
	socket := new(net.TCPConn)
	var conn net.Conn = expiringConn{Conn: socket}
	layer, ok := conn.(interface{ NetConn() net.Conn })
	if !ok || layer.NetConn() != socket {
		t.Errorf("%T hides the socket", conn)
	}
}
