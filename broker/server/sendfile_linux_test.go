package server

import (
	"net"
	"os"
	"path/filepath"
	"testing"

	"golang.org/x/sys/unix"
)

// The socket is uncorked after a file range, so the response's tail is not delayed.
func TestServer_FileSegmentsAreNotHeldBack(t *testing.T) {
	name := filepath.Join(t.TempDir(), "segment")
	if err := os.WriteFile(name, make([]byte, 2*sendfileBytes), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := os.Open(name)
	if err != nil {
		t.Fatal(err)
	}
	defer file.Close()
	corked := make(chan int, 2)
	look := func(c *Conn) {
		raw, err := c.socket.(*net.TCPConn).SyscallConn()
		if err != nil {
			t.Error(err)
			return
		}
		if controlErr := raw.Control(func(fd uintptr) {
			var value int
			value, err = unix.GetsockoptInt(int(fd), unix.IPPROTO_TCP, unix.TCP_CORK)
			corked <- value
		}); controlErr != nil || err != nil {
			t.Error(controlErr, err)
		}
	}
	_, address := startTCP(t, dispatcherFunc(func(r *Request) Reply {
		a := answer(r, "")
		a.Segments = []Segment{{Source: file, Length: 2 * sendfileBytes}, {Bytes: []byte("behind it")}}
		c := r.Conn
		a.Done = func() { look(c) }
		return Now(a)
	}), Limits{})
	c := dial(t, address)
	c.send(1, "")
	if _, body := c.receive(); len(body) != 2*sendfileBytes+len("behind it") {
		t.Errorf("an answer of %d bytes", len(body))
	}
	if value := <-corked; value != 0 {
		t.Error("the socket is still corked when the answer is written")
	}
}
