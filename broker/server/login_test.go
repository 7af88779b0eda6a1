package server

import (
	"context"
	"testing"
	"time"
)

func TestLogin_Deadline(t *testing.T) {
	s := New(Options{Dispatcher: echo, Listeners: []ListenerConfig{{
		Name: "SASL", Addresses: []string{"127.0.0.1:0"}, PreLoginFrameBytes: 1000, LoginTimeout: time.Millisecond,
	}}})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	s.Serve()
	defer func() { _ = s.Shutdown(context.Background()) }()
	dial(t, s.Addrs("SASL")[0].String()).expectClosed()
}
