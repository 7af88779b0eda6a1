package apitest

import (
	"context"
	"encoding/binary"
	"io"
	"net"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/server"
	"sluice/protocol/frame"
)

// Wire is a raw client of handlers behind a real server.
type Wire struct {
	T testing.TB
	net.Conn
}

// Serve starts a server and returns a dialler.
func Serve(t testing.TB, d server.Dispatcher, limits server.Limits) (dial func() Wire) {
	t.Helper()
	_, dial = StartServer(t, d, "PLAINTEXT", limits)
	return dial
}

// Send writes a request with any body.
func (w Wire) Send(key kmsg.Key, version int16, correlation int32, body []byte) {
	w.T.Helper()
	client := "tester"
	b := frame.AppendRequestHeader(make([]byte, 4), frame.RequestHeader{Key: int16(key), Version: version, CorrelationID: correlation, ClientID: &client})
	b = append(b, body...)
	binary.BigEndian.PutUint32(b, uint32(len(b)-4))
	if _, err := w.Write(b); err != nil {
		w.T.Fatal(err)
	}
}

// Receive reads a response, with its header.
func (w Wire) Receive() []byte {
	w.T.Helper()
	var size [4]byte
	if _, err := io.ReadFull(w, size[:]); err != nil {
		w.T.Fatal("reading a response:", err)
	}
	b := make([]byte, binary.BigEndian.Uint32(size[:]))
	if _, err := io.ReadFull(w, b); err != nil {
		w.T.Fatal("reading a response:", err)
	}
	return b
}

// Closed reports whether the server closed the connection without a response.
func (w Wire) Closed() bool {
	n, err := w.Read(make([]byte, 1))
	return n == 0 && err != nil && !os.IsTimeout(err)
}

// ApiVersionsResponse reads a response with header version 0.
func (w Wire) ApiVersionsResponse(version int16, correlation int32) *kmsg.ApiVersionsResponse {
	w.T.Helper()
	b := w.Receive()
	if got := int32(binary.BigEndian.Uint32(b)); got != correlation {
		w.T.Fatalf("correlation id %d, want %d", got, correlation)
	}
	response := kmsg.NewPtrApiVersionsResponse()
	response.SetVersion(version)
	if err := response.ReadFrom(b[4:]); err != nil {
		w.T.Fatal(err)
	}
	return response
}

// ApiVersionsBody encodes a valid request, after change unless that is nil.
func ApiVersionsBody(version int16, change func(*kmsg.ApiVersionsRequest)) []byte {
	request := kmsg.NewPtrApiVersionsRequest()
	request.SetVersion(version)
	request.ClientSoftwareName, request.ClientSoftwareVersion = "tester", "1.0"
	if change != nil {
		change(request)
	}
	return request.AppendTo(nil)
}

// SendRequest writes a request in its version.
func (w Wire) SendRequest(request kmsg.Request) {
	w.T.Helper()
	w.Send(kmsg.Key(request.Key()), request.GetVersion(), 1, request.AppendTo(nil))
}

// SpinUntil waits for what another goroutine is about to do.
func SpinUntil(condition func() bool) {
	for !condition() {
		runtime.Gosched()
	}
}

// ServeOn starts a server with one listener and returns a dialler.
func ServeOn(t testing.TB, d server.Dispatcher, listener string) (dial func() Wire) {
	t.Helper()
	_, dial = StartServer(t, d, listener, server.Limits{})
	return dial
}

// StartServer is ServeOn for a test that stops the server itself.
func StartServer(t testing.TB, d server.Dispatcher, listener string, limits server.Limits) (s *server.Server, dial func() Wire) {
	t.Helper()
	s = server.New(server.Options{Dispatcher: d, Limits: limits, Listeners: []server.ListenerConfig{{Name: listener, Addresses: []string{"127.0.0.1:0"}}}})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	s.Serve()
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	return s, func() Wire {
		conn, err := net.Dial("tcp", s.Addrs(listener)[0].String())
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { conn.Close() })
		_ = conn.SetDeadline(time.Now().Add(20 * time.Second))
		return Wire{t, conn}
	}
}

// Ask sends a request in its version and reads the response.
func Ask[R kmsg.Response](w Wire, request kmsg.Request) R {
	w.T.Helper()
	w.Send(kmsg.Key(request.Key()), request.GetVersion(), 1, request.AppendTo(nil))
	b := w.Receive()
	if got := binary.BigEndian.Uint32(b); got != 1 {
		w.T.Fatalf("correlation id %d, want 1", got)
	}
	if b = b[4:]; request.IsFlexible() {
		b = b[1:] // no tags in the header
	}
	response := request.ResponseKind()
	if err := response.ReadFrom(b); err != nil {
		w.T.Fatalf("%T version %d: %v", response, request.GetVersion(), err)
	}
	return response.(R)
}
