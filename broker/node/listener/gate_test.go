package listener

import (
	"errors"
	"net"
	"testing"

	"sluice/broker/memnet"
)

func TestGate_RefusesAndBindsTheSamePortAgain(t *testing.T) {
	network := new(memnet.Network)
	gate := NewGate(network.Listen)
	l, err := gate.Listen("localhost:0")
	if err != nil {
		t.Fatal(err)
	}
	address, ended := l.Addr().String(), make(chan error)
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				ended <- err
				return
			}
			_ = conn.Close()
		}
	}()
	connects := func() bool {
		conn, err := network.DialContext(t.Context(), "tcp", address)
		return err == nil && conn.Close() == nil
	}

	gate.Shut()
	if connects() {
		t.Error("a shut gate accepts")
	}
	other, err := network.Listen(address)
	if err != nil || gate.Open() == nil {
		t.Fatalf("the gate opens although another program has the port: %v", err)
	}
	if err := errors.Join(other.Close(), gate.Open()); err != nil || !connects() {
		t.Errorf("an open gate refuses: %v", err)
	}
	gate.Shut()
	if err := errors.Join(l.Close(), gate.Open()); err != nil || !errors.Is(<-ended, net.ErrClosed) || connects() {
		t.Errorf("a closed listener lives on: %v", err)
	}
}
