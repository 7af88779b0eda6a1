package server

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/base/memory"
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
		if pool.Waiting() != 1 {
			t.Error("a client gave way after a short pause")
		}
		time.Sleep(6 * time.Second)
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
	for l, want := range map[*ListenerConfig]int{{}: 3, {InterBroker: true}: 8, {Controller: true}: 8} {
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
			time.Sleep(time.Minute)
			if s.Connections() != want {
				t.Errorf("%+v: %d connections are left, want %d", l, s.Connections(), want)
			}
		})
	}
}
