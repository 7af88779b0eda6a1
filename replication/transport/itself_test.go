package transport

import (
	"context"
	"errors"
	"net"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// A TCP self-connection is rejected, because it holds the port that the node needs to listen on.
func TestRequest_NotToItself(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	at := l.Addr().(*net.TCPAddr)
	l.Close()
	c := New(Options{Log: zap.NewNop(), Dial: (&net.Dialer{LocalAddr: at}).DialContext})
	defer c.Close()
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	_, err = c.Request(ctx, Node{ID: 1, Host: "127.0.0.1", Port: at.Port}, kmsg.NewPtrApiVersionsRequest())
	if unreachable := (*Unreachable)(nil); !errors.As(err, &unreachable) {
		t.Fatalf("%T %v", err, err)
	}
	if l, err = net.Listen("tcp", at.String()); err != nil {
		t.Fatalf("the port stays taken: %v", err)
	}
	l.Close()
}
