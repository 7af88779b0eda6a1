package hooks

import (
	"net"
	"testing"

	"sluice/broker/node"
)

func TestClients_CountOnlyOtherProcesses(t *testing.T) {
	var clients Clients
	o := node.Options{Listen: func(address string) (net.Listener, error) { return net.Listen("tcp", address) }}
	clients.Watch(&o)
	listener, err := o.Listen("127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	keep := func(conn net.Conn, err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
	}

	keep(o.Dial(t.Context(), "tcp", listener.Addr().String()))
	if clients.Connected() {
		t.Error("a node's dial counts")
	}
	keep(listener.Accept())
	if clients.Connected() || len(clients.unmatched) != 0 {
		t.Errorf("a node's connection leaves %v", clients.unmatched)
	}
	keep(net.Dial("tcp", listener.Addr().String()))
	keep(listener.Accept())
	if !clients.Connected() {
		t.Error("a client's connection does not count")
	}
}
