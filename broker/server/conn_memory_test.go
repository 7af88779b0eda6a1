package server

import (
	"context"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
)

// On a node with one listener, the newcomer may be a follower or the operator.
func TestConnectionMemory_IdleClientsGiveWay(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		finish := make(chan struct{})
		dispatcher := dispatcherFunc(func(r *Request) Reply {
			switch string(r.Body) {
			case "blocks":
				<-finish
			case "parks":
				parked := r.Pending()
				response := answer(r, "")
				go func() {
					<-finish
					parked.Complete(response)
				}()
				return Later(parked)
			}
			return Now(answer(r, ""))
		})
		pool := memory.NewPool(4 * plainConnectionBytes)
		_, dial := startPiped(t, Options{Dispatcher: dispatcher, ConnectionMemory: pool}, ListenerConfig{})
		blocked, waiting, recent, idle := dial(), dial(), dial(), dial()
		blocked.send(1, "blocks")
		waiting.send(2, "parks")
		time.Sleep(time.Second)
		recent.send(3, "")
		recent.expect(3, "")
		dial()
		time.Sleep(10 * time.Second)
		synctest.Wait()
		if pool.Waiting() != 1 {
			t.Error("a client gave way after a short pause")
		}
		time.Sleep(6 * time.Second)
		synctest.Wait()
		admitted := pool.Waiting() == 0
		close(finish)
		if !admitted {
			t.Fatal("the newcomer still waits")
		}
		idle.expectClosed()
		blocked.expect(1, "")
		waiting.expect(2, "")
	})
}

func TestConnectionMemory_IdleClientsCloseOnlyWhenItIsShort(t *testing.T) {
	for l, want := range map[*ListenerConfig]int{{}: 8, {InterBroker: true}: 9, {Controller: true}: 9} {
		synctest.Test(t, func(t *testing.T) {
			var limit atomic.Int64
			limit.Store(10 * plainConnectionBytes)
			pool := memory.NewPool(limit.Load())
			resize := func() { pool.SetLimit(limit.Load()) }
			s, dial := startPiped(t, Options{Dispatcher: echo, ConnectionMemory: pool, ResizeConnectionMemory: resize}, *l)
			for range 8 {
				dial()
			}
			time.Sleep(time.Minute)
			if s.Connections() != 8 {
				t.Errorf("%+v: %d connections are left with enough memory", l, s.Connections())
			}
			limit.Store(4 * plainConnectionBytes)
			if waited := dial().roundTrip(0); waited > 0 {
				t.Errorf("%+v: a newcomer waited %v", l, waited)
			}
			time.Sleep(time.Minute)
			if s.Connections() != want {
				t.Errorf("%+v: %d connections are left, want %d", l, s.Connections(), want)
			}
		})
	}
}

// fromHosts gives each accepted connection the next host of a channel.
type fromHosts struct {
	net.Listener
	hosts <-chan byte
}

type fromHost struct {
	net.Conn
	host byte
}

func (l fromHosts) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return fromHost{conn, <-l.hosts}, nil
}

func (c fromHost) RemoteAddr() net.Addr { return &net.TCPAddr{IP: net.IP{127, 0, 0, c.host}} }

func startWithHosts(t *testing.T, o Options, l ListenerConfig) (dial func(host byte) client) {
	t.Helper()
	pipes, hosts := newPipeListener(), make(chan byte)
	l.Listeners = []net.Listener{fromHosts{pipes, hosts}}
	o.Listeners = []ListenerConfig{l}
	s := New(o)
	s.Serve()
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	return func(host byte) client {
		conn := pipes.dial()
		hosts <- host
		t.Cleanup(func() { conn.Close() })
		synctest.Wait()
		return client{t, conn}
	}
}

func TestConnectionMemory_AnotherAddressPassesThoseThatWait(t *testing.T) {
	for _, shared := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			pool := memory.NewPool(4 * plainConnectionBytes)
			dial := startWithHosts(t, Options{Dispatcher: echo, ConnectionMemory: pool}, ListenerConfig{SharedWithBrokers: shared})
			for range 5 + sparePlaces + maxWaitingSockets {
				dial(1)
			}
			dial(1).expectClosed()
			if waited := dial(2).roundTrip(0); waited > 0 || pool.Used() != pool.Limit() {
				t.Errorf("the newcomer waited %v, and %d bytes are used", waited, pool.Used())
			}
		})
	}
}
