package server

import (
	"context"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

// A connection above its address's limit is closed. Others continue, and a freed slot is reused.
func TestV33_ConnectionsPerAddress(t *testing.T) {
	s, address := startTCP(t, echo, Limits{ConnectionsPerIP: 3})
	var open []client
	for range 3 {
		open = append(open, dial(t, address))
	}
	waitUntil(t, "three connections", func() bool { return s.Connections() == 3 })
	dial(t, address).expectClosed()
	for i, c := range open {
		c.send(int32(i), "x")
		c.expect(int32(i), "x")
	}
	open[0].Close()
	waitUntil(t, "a free place", func() bool { return s.Connections() == 2 })
	c := dial(t, address)
	c.send(1, "x")
	c.expect(1, "x")

	for _, limits := range []Limits{{ConnectionsPerIP: 100, ConnectionsPerIPOverrides: map[string]int{"127.0.0.1": 0}}, {ConnectionsPerIP: -1}} {
		s.SetLimits(limits)
		dial(t, address).expectClosed()
	}
	s.SetLimits(Limits{ConnectionsPerIP: -1, ConnectionsPerIPOverrides: map[string]int{"127.0.0.1": 10}})
	c = dial(t, address)
	c.send(1, "x")
	c.expect(1, "x")
}

// At the broker-wide limit, new connections wait until one closes.
func TestServer_MaxConnections(t *testing.T) {
	onPipe(t, echo, Limits{Connections: 2}, func(t *testing.T, s *Server, dial func() client) {
		first, _ := dial(), dial()
		third := dial()
		go third.send(1, "x")
		synctest.Wait()
		if n := s.Connections(); n != 2 {
			t.Fatalf("%d connections, want 2", n)
		}
		first.Close()
		third.expect(1, "x")
	})
}

// onTwoListeners is onPipe with a listener for clients and one for other brokers.
func onTwoListeners(t *testing.T, limits Limits, f func(t *testing.T, s *Server, dialClient, dialBroker func() client)) {
	synctest.Test(t, func(t *testing.T) {
		clients, brokers := newPipeListener(), newPipeListener()
		s := New(Options{Dispatcher: echo, Limits: limits, Listeners: []ListenerConfig{
			{Name: "CLIENTS", Listeners: []net.Listener{clients}}, {Name: "BROKERS", Listeners: []net.Listener{brokers}, InterBroker: true},
		}})
		s.Serve()
		var ours []net.Conn
		dial := func(l *pipeListener) func() client {
			return func() client {
				c := client{t, l.dial()}
				ours = append(ours, c)
				return c
			}
		}
		f(t, s, dial(clients), dial(brokers))
		for _, c := range ours {
			c.Close()
		}
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error("shutdown:", err)
		}
	})
}

// Clients cannot lock out other brokers: the least recently used connection is evicted.
func TestServer_MaxConnectionsAndOtherBrokers(t *testing.T) {
	for name, limit := range map[string]int{"two": 2, "none": -1} {
		t.Run(name, func(t *testing.T) {
			onTwoListeners(t, Limits{Connections: limit, Listeners: map[string]ListenerLimits{"BROKERS": {Connections: 2}}}, func(t *testing.T, s *Server, dialClient, dialBroker func() client) {
				var open []client
				for range max(limit, 0) {
					open = append(open, dialClient())
					synctest.Wait()
					time.Sleep(time.Second)
				}
				if len(open) > 0 {
					open[0].send(1, "still in use")
					open[0].expect(1, "still in use")
				}
				for i := range int32(2) {
					broker := dialBroker()
					broker.send(i, "broker")
					broker.expect(i, "broker")
					synctest.Wait()
					if len(open) > 0 {
						open[len(open)-1].expectClosed()
						open = open[:len(open)-1]
					}
				}
				third := dialBroker()
				go third.send(1, "waits")
				synctest.Wait()
				if n := s.Connections(); n != 2 {
					t.Errorf("%d connections, want those of 2 brokers, as many as their listener takes", n)
				}
				s.SetLimits(Limits{})
				third.expect(1, "waits")
			})
		})
	}
}

// A listener has its own limit, and lowering a limit closes the excess.
func TestServer_ConnectionsOfAListener(t *testing.T) {
	onTwoListeners(t, Limits{Connections: 5, Listeners: map[string]ListenerLimits{"CLIENTS": {Connections: 3}}}, func(t *testing.T, s *Server, dialClient, dialBroker func() client) {
		var open []client
		for range 3 {
			open = append(open, dialClient())
			synctest.Wait()
			time.Sleep(time.Second)
		}
		dialClient()
		broker := dialBroker()
		synctest.Wait()
		if n := s.Connections(); n != 4 {
			t.Errorf("%d connections, want 3 of clients and a broker's", n)
		}
		s.SetLimits(Limits{Connections: 1})
		for _, c := range open {
			c.expectClosed()
		}
		broker.send(1, "x")
		broker.expect(1, "x")
	})
}

// Only its own creation rate applies to the inter-broker listener.
func TestServer_ConnectionCreationRateOfAListener(t *testing.T) {
	limits := Limits{ConnectionCreationPerSecond: 1, Listeners: map[string]ListenerLimits{"BROKERS": {ConnectionCreationPerSecond: 10}}}
	onTwoListeners(t, limits, func(t *testing.T, s *Server, dialClient, dialBroker func() client) {
		for _, test := range []struct {
			dial func() client
			want time.Duration
		}{{dialBroker, time.Second}, {dialClient, 19 * time.Second}} {
			start := time.Now()
			for range 20 {
				c := test.dial()
				c.send(1, "x")
				c.expect(1, "x")
			}
			if after := time.Since(start); after < test.want-100*time.Millisecond || after > test.want+100*time.Millisecond {
				t.Errorf("20 connections took %v, want %v", after, test.want)
			}
		}
	})
}

// Connections above the creation rate are served, later.
func TestServer_ConnectionCreationRate(t *testing.T) {
	onPipe(t, echo, Limits{ConnectionCreationPerSecond: 10}, func(t *testing.T, s *Server, dial func() client) {
		start := time.Now()
		for range 40 {
			c := dial()
			c.send(1, "x")
			c.expect(1, "x")
		}
		if after := time.Since(start); after < 2900*time.Millisecond || after > 3100*time.Millisecond {
			t.Errorf("40 connections took %v, want 3s: ten at once, then ten a second", after)
		}
	})
}
