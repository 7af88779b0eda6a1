package transport

import (
	"context"
	"errors"
	"io"
	"net"
	"testing"

	"go.uber.org/zap/zaptest"
)

// A layer is a connection on top of another, as with TLS or a SASL session.
type layer struct{ net.Conn }

func (l layer) NetConn() net.Conn { return l.Conn }

// The peer sees a reset, which shows that the kernel has dropped whatever it had yet to deliver.
func TestDisconnect_ResetsTheConnection(t *testing.T) {
	for layers := range 3 {
		listener, err := net.Listen("tcp", "127.0.0.1:0")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = listener.Close() })
		c := New(Options{Log: zaptest.NewLogger(t), Dial: func(ctx context.Context, network, _ string) (net.Conn, error) {
			conn, err := new(net.Dialer).DialContext(ctx, network, listener.Addr().String())
			for range layers {
				conn = layer{conn}
			}
			return conn, err
		}})
		t.Cleanup(func() { _ = c.Close() })
		go ask(t.Context(), c, "a", 0)
		theirs, err := listener.Accept()
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = theirs.Close() })
		if _, err := theirs.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}

		c.Disconnect(1, errors.New("the caller has moved on"))
		if _, err := io.Copy(io.Discard, theirs); err == nil {
			t.Errorf("under %d layers, the connection ended with an orderly close", layers)
		}
	}
}
