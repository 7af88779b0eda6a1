package server

import (
	"errors"
	"net"
	"testing"
	"time"

	"sluice/protocol/frame"
)

type rejections struct {
	Dispatcher
	seen    chan Rejection
	dropped chan string
}

func (r rejections) Dropped(_ net.Addr, principalName, clientID string, reason error) {
	r.dropped <- principalName + "/" + clientID + "/" + reason.Error()
}

func (r rejections) Rejected(_ net.Addr, why Rejection) { r.seen <- why }

func TestRejections_ReachTheDispatcher(t *testing.T) {
	for want, o := range map[Rejection]Options{
		RejectedForCount: {Limits: Limits{ConnectionsPerIP: -1}},
		RejectedForRate:  {ThrottleIP: func(string) time.Duration { return time.Millisecond }},
	} {
		watcher := rejections{seen: make(chan Rejection, 1)}
		o.Dispatcher = watcher
		_, address := startListener(t, o, ListenerConfig{Name: "PLAINTEXT"})
		dial(t, address)
		if got := <-watcher.seen; got != want {
			t.Errorf("got rejection %d, want %d", got, want)
		}
	}
}

func TestRejections_OfAConnectionThatWaits(t *testing.T) {
	watcher := rejections{seen: make(chan Rejection, 10)}
	_, address := startListener(t, Options{Dispatcher: watcher, Limits: Limits{Connections: 1}}, ListenerConfig{Name: "PLAINTEXT"})
	dial(t, address)
	dial(t, address)
	if got := <-watcher.seen; got != RejectedForTotal {
		t.Errorf("got rejection %d", got)
	}
}

func TestReportClose_LeavesOutOnlyTheListedReasons(t *testing.T) {
	unlisted := errors.New("new")
	for _, test := range []struct {
		reason               error
		unknown, beforeLogin bool
		want                 string
	}{
		{reason: unlisted, want: "alice/app/new"},
		{reason: unlisted, beforeLogin: true, want: "//new"},
		{reason: unlisted, unknown: true},
		{reason: errIdle},
		{reason: errDraining},
		{reason: hangup("refused")},
		{reason: &frame.BadLength{}},
	} {
		watcher := rejections{dropped: make(chan string, 1)}
		socket, _ := net.Pipe()
		c := &Conn{server: &Server{dispatcher: watcher}, socket: socket}
		if !test.unknown {
			c.Identify("User", "alice", "app")
		}
		if test.beforeLogin {
			c.frameCap.Store(1)
		}
		c.reportClose(test.reason)
		close(watcher.dropped)
		if got := <-watcher.dropped; got != test.want {
			t.Errorf("%+v: got %q", test, got)
		}
	}
}
