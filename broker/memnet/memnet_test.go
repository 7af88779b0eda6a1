package memnet_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"sluice/broker/memnet"
)

// connect returns both ends of a new connection.
func connect(t *testing.T, n *memnet.Network, address string) (near, far net.Conn) {
	t.Helper()
	l, err := n.Listen(address)
	if err != nil {
		t.Fatal(err)
	}
	if near, err = n.DialContext(t.Context(), "tcp", l.Addr().String()); err != nil {
		t.Fatal(err)
	}
	if far, err = l.Accept(); err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	return near, far
}

// TestConn_CarriesBytesBothWays sends more than the buffer size in both directions concurrently.
func TestConn_CarriesBytesBothWays(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := connect(t, new(memnet.Network), "host:9092")
		if far.LocalAddr().String() != "host:9092" || near.RemoteAddr().String() != "host:9092" || near.LocalAddr().String() != far.RemoteAddr().String() {
			t.Errorf("%v to %v, %v to %v", near.LocalAddr(), near.RemoteAddr(), far.LocalAddr(), far.RemoteAddr())
		}
		sent := bytes.Repeat([]byte("0123456789"), 100_000)
		for _, ends := range [][2]net.Conn{{near, far}, {far, near}} {
			go func() {
				if n, err := ends[0].Write(sent); n != len(sent) || err != nil {
					t.Errorf("wrote %d, %v", n, err)
				}
				ends[0].(interface{ CloseWrite() error }).CloseWrite()
			}()
			go func() {
				if got, err := io.ReadAll(ends[1]); err != nil || !bytes.Equal(got, sent) {
					t.Errorf("read %d bytes, %v", len(got), err)
				}
			}()
		}
		synctest.Wait()
		near.Close()
		far.Close()
	})
}

// Deadlines end only blocked reads and writes. A new deadline applies to calls that are already blocked.
func TestConn_Deadlines(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := connect(t, new(memnet.Network), "host:9092")
		began := time.Now()
		near.SetReadDeadline(began.Add(time.Hour))
		time.AfterFunc(time.Second, func() { near.SetReadDeadline(began.Add(time.Minute)) })
		if _, err := near.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != time.Minute {
			t.Errorf("%v after %v", err, time.Since(began))
		}
		var timeout net.Error
		if _, err := near.Read(make([]byte, 1)); !errors.As(err, &timeout) || !timeout.Timeout() {
			t.Errorf("after the deadline: %v", err)
		}
		near.SetDeadline(time.Now().Add(time.Minute))
		if n, err := near.Write(make([]byte, 1<<20)); n == 0 || n == 1<<20 || !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("nobody reads: wrote %d, %v", n, err)
		}
		near.SetDeadline(time.Time{})
		far.Write([]byte("v"))
		if n, err := near.Read(make([]byte, 5)); n != 1 || err != nil {
			t.Errorf("without a deadline: %d, %v", n, err)
		}
		near.Close()
		far.Close()
	})
}

// TestConn_Close lets the other end read what was sent, then fails both.
func TestConn_Close(t *testing.T) {
	near, far := connect(t, new(memnet.Network), "host:9092")
	near.Write([]byte("last"))
	near.Close()
	if got, err := io.ReadAll(far); err != nil || string(got) != "last" {
		t.Errorf("%q, %v", got, err)
	}
	if _, err := far.Write([]byte("v")); !errors.Is(err, syscall.EPIPE) {
		t.Errorf("write to a closed connection: %v", err)
	}
	if _, err := near.Read(make([]byte, 1)); !errors.Is(err, net.ErrClosed) {
		t.Errorf("read: %v", err)
	}
	if _, err := near.Write([]byte("v")); !errors.Is(err, net.ErrClosed) {
		t.Errorf("write: %v", err)
	}
	if err := near.Close(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("close: %v", err)
	}
}

// An address can be bound, refused while in use, and released.
func TestNetwork_Addresses(t *testing.T) {
	var n memnet.Network
	l, err := n.Listen("host:9092")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := n.Listen("host:9092"); !errors.Is(err, syscall.EADDRINUSE) {
		t.Errorf("taken twice: %v", err)
	}
	for _, bad := range []string{"host", ":9092", "0.0.0.0:9092", "[::]:9092"} {
		if _, err := n.Listen(bad); err == nil {
			t.Errorf("%s can be listened on", bad)
		}
	}
	if _, err := n.DialContext(t.Context(), "tcp", "other:9092"); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("nobody listens: %v", err)
	}
	ended, end := context.WithCancel(t.Context())
	end()
	if _, err := n.DialContext(ended, "tcp", "host:9092"); !errors.Is(err, context.Canceled) {
		t.Errorf("the context has ended: %v", err)
	}
	waiting, err := n.DialContext(t.Context(), "tcp", "host:9092")
	if err != nil {
		t.Fatal(err)
	}
	if err := l.Close(); err != nil {
		t.Error(err)
	}
	if _, err := waiting.Read(make([]byte, 1)); !errors.Is(err, io.EOF) {
		t.Errorf("a connection that nobody has accepted: %v", err)
	}
	if _, err := l.Accept(); !errors.Is(err, net.ErrClosed) {
		t.Errorf("accept: %v", err)
	}
	if _, err := n.Listen("host:9092"); err != nil {
		t.Errorf("after it was given back: %v", err)
	}
}
