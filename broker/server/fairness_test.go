package server

import (
	"context"
	"crypto/tls"
	"encoding/binary"
	"net"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
	"sluice/protocol/frame"
)

func (s *Server) memoryHeld() int64 {
	used, _ := s.QueuedBytes()
	return used
}

// stall opens connections that announce a frame and send only its first bytes.
func stall(dial func() client, connections, announced, sent int) {
	part := make([]byte, sent)
	binary.BigEndian.PutUint32(part, uint32(announced))
	for range connections {
		go dial().Write(part)
	}
	synctest.Wait()
}

// roundTrip returns the fake time that a request of the given size takes.
func (c client) roundTrip(size int) time.Duration {
	c.t.Helper()
	start := time.Now()
	c.send(1, string(make([]byte, size)))
	c.expect(1, "")
	synctest.Wait()
	return time.Since(start)
}

var acknowledging = dispatcherFunc(func(r *Request) Reply {
	r.Conn.LoggedIn()
	return Now(answer(r, ""))
})

func TestV33_StalledUploadsDoNotDelayOthers(t *testing.T) {
	const limit = 96 << 20
	for name, test := range map[string]struct{ connections, announced, sent, request int }{
		"many":  {2000, 1 << 20, 300_000, 500_000},
		"large": {60, 16 << 20, 3_000_000, 3_000_000},
	} {
		t.Run(name, func(t *testing.T) {
			onPipe(t, acknowledging, Limits{QueuedBytes: limit}, func(t *testing.T, s *Server, dial func() client) {
				established := dial()
				established.roundTrip(test.request)
				stall(dial, test.connections, test.announced, test.sent)
				for round := range 10 {
					if held := s.memoryHeld(); held > limit {
						t.Fatalf("round %d: %d bytes held", round, held)
					}
					if waited := established.roundTrip(test.request); waited > 0 {
						t.Errorf("round %d: an established client waited %v", round, waited)
					}
					if waited := dial().roundTrip(test.request); waited > uploadStall+shedInterval || round > 5 && waited > 0 {
						t.Errorf("round %d: a new client waited %v", round, waited)
					}
					time.Sleep(shedInterval) // fake time
				}
				s.eachConn(func(c *Conn) { c.close(nil) })
				synctest.Wait()
				if held := s.memoryHeld(); held != 0 {
					t.Errorf("%d bytes leaked", held)
				}
			})
		})
	}
}

func TestBudget_OversizedFrameSkipsTheBacklog(t *testing.T) {
	onPipe(t, acknowledging, Limits{QueuedBytes: 8 << 20}, func(t *testing.T, _ *Server, dial func() client) {
		stall(dial, 60, 4<<20, 3_000_000)
		if waited := dial().roundTrip(4_000_000); waited > 2*(uploadStall+shedInterval) {
			t.Errorf("waited %v", waited)
		}
	})
}

// Commits and unverified transactional batches keep their frames until the followers have fetched.
func TestBudget_ReplicationPassesRequestsThatWaitForIt(t *testing.T) {
	for clientID, passes := range map[string]bool{
		"broker-12-fetcher-0": true, "broker-1-transaction-partitions": true, "broker-1-transaction-markers": true, "broker-1-pulses": true,
		"broker-1-local-client": false, "broker-quotes-fetcher-0": false, "app": false, "": false,
	} {
		var served atomic.Bool
		d := dispatcherFunc(func(r *Request) Reply {
			if r.Header.ClientID != nil {
				served.Store(true)
			}
			return Later(r.Pending())
		})
		onPipe(t, d, Limits{QueuedBytes: 1 << 20}, func(t *testing.T, s *Server, dial func() client) {
			body := make([]byte, 30_000)
			for range 40 {
				go dial().Write(requestBytes(1, string(body)))
			}
			synctest.Wait()
			request := frame.AppendRequestHeader(nil, frame.RequestHeader{Key: testKey, Version: testVersion, ClientID: &clientID})
			request = append(request, body...)
			go dial().Write(append(binary.BigEndian.AppendUint32(nil, uint32(len(request))), request...))
			synctest.Wait()
			if served.Load() != passes {
				t.Errorf("client %q was served: %t", clientID, served.Load())
			}
			s.eachConn(func(c *Conn) { c.close(nil) })
		})
	}
}

func TestShed_SparesASlowUploadWhileNobodyWaits(t *testing.T) {
	onPipe(t, acknowledging, Limits{QueuedBytes: 8 << 20}, func(t *testing.T, s *Server, dial func() client) {
		stall(dial, 1, 4<<20, 3_000_000)
		time.Sleep(time.Minute) // fake time
		if s.Connections() != 1 {
			t.Error("the connection was closed")
		}
	})
}

// onListener is onPipe for a listener with its own settings.
func onListener(t *testing.T, l ListenerConfig, limits Limits, f func(t *testing.T, s *Server, dial func() client)) {
	synctest.Test(t, func(t *testing.T) {
		ends := newPipeListener()
		l.Listeners = []net.Listener{ends}
		s := New(Options{Dispatcher: acknowledging, Limits: limits, Listeners: []ListenerConfig{l}})
		s.Serve()
		defer func() { _ = s.Shutdown(context.Background()) }()
		f(t, s, func() client { return client{t, ends.dial()} })
	})
}

func TestV32_UnfinishedLoginsHaveTheirOwnBudget(t *testing.T) {
	const limit = 32 << 20
	sasl := ListenerConfig{PreLoginFrameBytes: 512 << 10, LoginTimeout: 30 * time.Second}
	onListener(t, sasl, Limits{QueuedBytes: limit}, func(t *testing.T, s *Server, dial func() client) {
		stall(dial, 2000, 512<<10, 500_000)
		if held := s.memoryHeld(); held > limit/16 {
			t.Errorf("unauthenticated clients hold %d bytes", held)
		}
		c := dial()
		if waited := c.roundTrip(100) + c.roundTrip(1<<20); waited > 0 {
			t.Errorf("a login and a request waited %v", waited)
		}
		time.Sleep(sasl.LoginTimeout) // fake time
		synctest.Wait()
		if open, held := s.Connections(), s.memoryHeld(); open != 1 || held != 0 {
			t.Errorf("after the deadline: %d connections, %d bytes", open, held)
		}
	})
}

func TestTLS_HandshakeDeadline(t *testing.T) {
	onListener(t, ListenerConfig{TLS: &tls.Config{}}, Limits{}, func(t *testing.T, _ *Server, dial func() client) {
		start := time.Now()
		dial().expectClosed()
		if open := time.Since(start); open != handshakeTimeout {
			t.Errorf("closed after %v of fake time", open)
		}
	})
}

// Small requests never wait for memory, so their responses alone must trigger shedding.
func TestShed_UnreadResponsesOverdrawTheBudget(t *testing.T) {
	const limit = 4 << 20
	d := dispatcherFunc(func(r *Request) Reply { return Now(answer(r, string(make([]byte, 200_000)))) })
	onPipe(t, d, Limits{QueuedBytes: limit}, func(t *testing.T, s *Server, dial func() client) {
		for range 100 {
			dial().send(1, "")
		}
		time.Sleep(3 * shedInterval) // fake time
		if held := s.memoryHeld(); held > limit {
			t.Errorf("%d bytes held", held)
		}
	})
}

// The uploads are those of established connections, which may use every lane.
func TestBudget_OneUserLeavesRoomForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := memory.NewPool(1 << 20)
		dial := startWithHosts(t, Options{Dispatcher: acknowledging, RequestMemory: pool}, ListenerConfig{})
		var noisy []client
		for range 100 {
			c := dial(1)
			c.roundTrip(8000)
			noisy = append(noisy, c)
		}
		for _, c := range noisy {
			stall(func() client { return c }, 1, 8000, 5000)
		}
		if used := pool.Used(); used < pool.Limit()/4 || used > pool.Limit()/2 {
			t.Errorf("the uploads hold %d bytes", used)
		}
		if waited := dial(2).roundTrip(8000); waited > 0 {
			t.Errorf("another user waited %v", waited)
		}
		for _, c := range noisy {
			c.Close()
		}
		synctest.Wait()
		if pool.Used() != 0 {
			t.Errorf("%d bytes leaked", pool.Used())
		}
	})
}
