package links

import (
	"context"
	"net"
	"testing"
)

// Package transport resets a connection on close only if it can reach the socket.
func TestDialer_ExposesTheSocket(t *testing.T) {
	socket, peer := net.Pipe()
	defer peer.Close()
	dial := New(ByPort).Dialer(1, func(context.Context, string, string) (net.Conn, error) { return socket, nil })
	conn, err := dial(t.Context(), "tcp", "localhost:9093")
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	layer, ok := conn.(interface{ NetConn() net.Conn })
	if !ok || layer.NetConn() != socket {
		t.Errorf("%T hides the socket", conn)
	}
}
