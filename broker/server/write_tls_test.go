//go:build unix

package server

import (
	"bytes"
	"errors"
	"io"
	"net"
	"runtime"
	"strings"
	"testing"
)

// The client sends one request at a time and reads nothing, so each response is written inline until
// one meets a full socket. No later response pushes out its end.
func TestInlineWrite_FinishesATLSResponseThatFillsTheSocket(t *testing.T) {
	body := strings.Repeat("x", inlineBytes-100)
	requests := make(chan *Request)
	c := connect(t, dispatcherFunc(func(r *Request) Reply {
		requests <- r
		return Later(r.Pending())
	}), Limits{}, selfSigned(t))
	var sent int32
	for full := false; !full; sent++ {
		c.send(sent, "")
		r := <-requests
		conn := r.Conn
		for conn.queue.pending.Load() == 0 {
			runtime.Gosched()
		}
		r.Pending().Complete(answer(r, body))
		full = conn.tlsWriter.below.pending(0) != nil
	}
	for i := range sent {
		c.expect(i, body)
	}
}

func TestBacklogSocket_IsBoundedAndKeepsTheOrder(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer listener.Close()
	far := dial(t, listener.Addr().String())
	near, err := listener.Accept()
	if err != nil {
		t.Fatal(err)
	}
	socket := &backlogSocket{Conn: near}
	if !socket.enable() {
		t.Fatal("a TCP socket has no non-blocking writes")
	}
	var want []byte
	for i := 0; err == nil && len(want) < 256<<20; i++ {
		piece := bytes.Repeat([]byte{byte(i)}, 999)
		var n int
		n, err = socket.Write(piece)
		want = append(want, piece[:n]...)
	}
	if !errors.Is(err, errBacklogFull) {
		t.Fatalf("%d unread bytes: %v", len(want), err)
	}
	drained := make(chan error)
	go func() { drained <- errors.Join(socket.drain(), socket.Close()) }()
	got, err := io.ReadAll(far)
	if err := errors.Join(err, <-drained); err != nil || !bytes.Equal(got, want) {
		t.Errorf("read %d of %d bytes: %v", len(got), len(want), err)
	}
}
