package server

import (
	"crypto/tls"
	"net"
	"testing"

	"go.uber.org/zap"
	"golang.org/x/sys/unix"
)

// Connections get the listener's send buffer size, which Linux doubles.
func TestServer_SendBuffer(t *testing.T) {
	const configured, doubled = 40_000, 80_000
	for _, test := range []struct {
		configured int
		fits       func(found int) bool
	}{
		{configured, func(found int) bool { return found == doubled }},
		{-1, func(found int) bool { return found > 0 && found != doubled }},
	} {
		size := make(chan int, 1)
		look := dispatcherFunc(func(r *Request) Reply {
			raw, err := r.Conn.socket.(*net.TCPConn).SyscallConn()
			if err != nil {
				t.Error(err)
			}
			found := 0
			if err := raw.Control(func(fd uintptr) { found, err = unix.GetsockoptInt(int(fd), unix.SOL_SOCKET, unix.SO_SNDBUF) }); err != nil {
				t.Error(err)
			}
			if err != nil {
				t.Error(err)
			}
			size <- found
			return None()
		})
		s := New(Options{Dispatcher: look, Log: zap.NewNop(), Listeners: []ListenerConfig{{
			Name: "PLAINTEXT", Addresses: []string{"127.0.0.1:0"}, SendBufferBytes: test.configured,
		}}})
		if err := s.Listen(); err != nil {
			t.Fatal(err)
		}
		s.Serve()
		c := dial(t, s.Addrs("PLAINTEXT")[0].String())
		if _, err := c.Write(requestBytes(1, "")); err != nil {
			t.Fatal(err)
		}
		if found := <-size; !test.fits(found) {
			t.Errorf("configured %d: the socket has %d", test.configured, found)
		}
		c.Close()
		if err := s.Shutdown(t.Context()); err != nil {
			t.Error(err)
		}
	}
}

func TestServer_LimitsUnsentBytesOnlyForTLSWithoutABufferSize(t *testing.T) {
	bound, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer bound.Close()
	for name, test := range map[string]struct {
		listener ListenerConfig
		want     int
	}{
		"TLS":             {ListenerConfig{TLS: &tls.Config{}}, tlsUnsentBytes},
		"TLS with a size": {ListenerConfig{TLS: &tls.Config{}, SendBufferBytes: 1 << 20}, 0},
		"plaintext":       {ListenerConfig{}, 0},
	} {
		socket, err := net.DialTCP("tcp", nil, bound.Addr().(*net.TCPAddr))
		if err != nil {
			t.Fatal(err)
		}
		defer socket.Close()
		test.listener.limitSendBuffer(socket)
		raw, err := socket.SyscallConn()
		if err != nil {
			t.Fatal(err)
		}
		got := -1
		raw.Control(func(fd uintptr) { got, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_NOTSENT_LOWAT) })
		if err != nil || got != test.want {
			t.Errorf("%s: the limit is %d, %v; want %d", name, got, err, test.want)
		}
	}
}
