package web

import (
	"net"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

type closeRecorder struct {
	net.Conn
	host   byte
	closed bool
}

func (c *closeRecorder) Close() error {
	c.closed = true
	return nil
}

func TestLimitConnections(t *testing.T) {
	track := newAdmission(Options{MaxConnections: 1}).follow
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

func (c *closeRecorder) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IP{127, 0, 0, c.host}} }

// The newcomer may be a health check.
func TestLimitConnections_ANewcomerEvicts(t *testing.T) {
	for _, test := range []struct {
		state    http.ConnState
		host     byte
		admitted bool
	}{{http.StateActive, 0, false}, {http.StateActive, 1, true}, {http.StateIdle, 0, true}} {
		synctest.Test(t, func(t *testing.T) {
			track := newAdmission(Options{MaxConnections: 2}).follow
			var held [2]closeRecorder
			for i := range held {
				track(&held[i], http.StateNew)
				track(&held[i], test.state)
				time.Sleep(time.Minute)
			}
			newcomer := closeRecorder{host: test.host}
			track(&newcomer, http.StateNew)
			if newcomer.closed == test.admitted || held[0].closed != test.admitted || held[1].closed {
				t.Errorf("%+v: %+v beside %+v", test, newcomer, held)
			}
		})
	}
}

func TestLimitConnections_OnlyAHealthCheckEvictsOneOfManyAddresses(t *testing.T) {
	for _, health := range []bool{false, true} {
		track := newAdmission(Options{MaxConnections: 16, HealthChecks: health}).follow
		for i := range byte(16) {
			track(&closeRecorder{host: i / 2}, http.StateNew)
		}
		newcomer := closeRecorder{host: 99}
		track(&newcomer, http.StateNew)
		if newcomer.closed == health {
			t.Errorf("health checks: %t, closed: %t", health, newcomer.closed)
		}
	}
}
