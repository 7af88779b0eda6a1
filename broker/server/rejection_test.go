package server

import (
	"net"
	"testing"
	"time"
)

type rejections struct {
	Dispatcher
	seen chan Rejection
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
