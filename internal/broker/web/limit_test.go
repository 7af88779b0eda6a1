package web

import (
	"net"
	"net/http"
	"testing"
)

type closeRecorder struct {
	net.Conn
	closed bool
}

func (c *closeRecorder) Close() error {
	c.closed = true
	return nil
}

func TestLimitConnections(t *testing.T) {
	track := limitConnections(1)
	var first, excess, later closeRecorder
	track(&first, http.StateNew)
	track(&excess, http.StateNew)
	track(&excess, http.StateClosed)
	track(&first, http.StateClosed)
	track(&later, http.StateNew)
	if first.closed || !excess.closed || later.closed {
		t.Errorf("closed: first %v, excess %v, later %v", first.closed, excess.closed, later.closed)
	}
}
