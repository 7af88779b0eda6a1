package server

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"io"
	"math/big"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"sluice/internal/memory"
)

// startPiped serves one listener in a synctest bubble, with a single turn for logins.
func startPiped(t *testing.T, o Options, l ListenerConfig) (s *Server, dial func() client) {
	t.Helper()
	pipes := newPipeListener()
	l.Listeners = []net.Listener{pipes}
	o.Listeners = []ListenerConfig{l}
	s = New(o)
	s.logins.free = 1
	s.Serve()
	t.Cleanup(func() { _ = s.Shutdown(context.Background()) })
	return s, func() client {
		conn := pipes.dial()
		t.Cleanup(func() { conn.Close() })
		return client{t, conn}
	}
}

// reserving responds with as many megabytes as the request's body has bytes.
func reserving(pool *memory.Pool) Dispatcher {
	return dispatcherFunc(func(r *Request) Reply {
		bytes := int64(len(r.Body)) << 20
		if bytes == 0 {
			return Now(answer(r, ""))
		}
		if err := r.Reserve(pool, bytes); err != nil {
			return Hangup(err.Error())
		}
		response := answer(r, strings.Repeat("x", int(bytes)))
		response.Reserved, response.Done = pool, func() { pool.Release(bytes) }
		return Now(response)
	})
}

func TestReserved_ASlowReaderGivesWayOnlyToAWaiter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := memory.NewPool(4 << 20)
		s, dial := startPiped(t, Options{Dispatcher: reserving(pool)}, ListenerConfig{})
		slow, small, waiter := dial(), dial(), dial()
		slow.send(1, "1234")
		time.Sleep(time.Minute)
		if queued, _ := s.QueuedBytes(); pool.Used() != 4<<20 || queued != 0 {
			t.Fatalf("the unread response holds %d bytes of its pool and %d of the requests' budget", pool.Used(), queued)
		}
		waiter.send(2, "1")
		small.send(3, "")
		small.expect(3, "")
		go func() { // above shedBytes, but the response would take a minute
			for err := error(nil); err == nil; time.Sleep(shedInterval) {
				_, err = io.CopyN(io.Discard, slow, stepBytes+1)
			}
		}()
		if correlation, body := waiter.receive(); correlation != 2 || len(body) != 1<<20 {
			t.Errorf("response %d has %d bytes", correlation, len(body))
		}
		time.Sleep(2 * shedInterval)
		if pool.Used() != 0 || s.Connections() != 2 {
			t.Errorf("%d bytes are reserved for %d connections", pool.Used(), s.Connections())
		}
	})
}

func TestReserved_AWaitEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := memory.NewPool(1)
		pool.Charge(1)
		_, dial := startPiped(t, Options{Dispatcher: reserving(pool)}, ListenerConfig{})
		c := dial()
		c.send(1, "1")
		c.expectClosed()
		if pool.Used() != 1 || pool.Waiting() != 0 {
			t.Errorf("%d bytes are reserved, and %d claims wait", pool.Used(), pool.Waiting())
		}
	})
}

func TestConnectionMemory_OnlyClientsWaitForIt(t *testing.T) {
	for _, l := range []ListenerConfig{{}, {InterBroker: true}, {Controller: true}} {
		synctest.Test(t, func(t *testing.T) {
			pool := memory.NewPool(plainConnectionBytes)
			s, dial := startPiped(t, Options{Dispatcher: echo, ConnectionMemory: pool}, l)
			first, second := dial(), dial()
			synctest.Wait()
			if admitted := s.Connections() == 2; admitted != (l.InterBroker || l.Controller) {
				t.Errorf("%+v: %d connections", l, s.Connections())
			}
			first.Close()
			second.send(1, "a")
			second.expect(1, "a")
			second.Close()
			synctest.Wait()
			if pool.Used() != 0 {
				t.Errorf("%d bytes stay reserved", pool.Used())
			}
		})
	}
}

func TestReader_EnlargesItsBufferOnlyWithMemory(t *testing.T) {
	pool := memory.NewPool(burstBytes)
	first, second := reader{memory: pool, more: true}, reader{memory: pool, more: true}
	if a, b := len(first.room()), len(second.room()); a != burstBytes || b != readBufferBytes {
		t.Errorf("buffers of %d and %d bytes", a, b)
	}
	first.shrink()
	if pool.Used() != 0 {
		t.Errorf("%d bytes stay reserved", pool.Used())
	}
}

// The queue takes a hundred times the login timeout, and the connections arrive in it in reverse order.
func TestLogins_QueueOldestFirstWithoutTimingOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var order []int32 // guarded by the turn
		slowLogin := dispatcherFunc(func(r *Request) Reply {
			end, err := r.TakeLoginTurn()
			if err != nil {
				return Hangup(err.Error())
			}
			defer end()
			order = append(order, r.Header.CorrelationID)
			time.Sleep(loginLapse / 2)
			r.Conn.LoggedIn()
			return Now(answer(r, ""))
		})
		_, dial := startPiped(t, Options{Dispatcher: slowLogin}, ListenerConfig{PreLoginFrameBytes: 100, LoginTimeout: loginLapse})
		silent := dial()
		var clients []client
		for range 200 {
			time.Sleep(time.Microsecond)
			clients = append(clients, dial())
		}
		for i, c := range slices.Backward(clients) {
			c.send(int32(i), "")
			synctest.Wait()
		}
		for i, c := range clients {
			c.expect(int32(i), "")
		}
		if !slices.IsSorted(order[1:]) {
			t.Errorf("logins ran in the order %v", order)
		}
		silent.expectClosed()
	})
}

func TestLogins_OneThatBlocksLosesItsTurn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unblock := make(chan struct{})
		login := dispatcherFunc(func(r *Request) Reply {
			end, _ := r.TakeLoginTurn()
			defer end()
			if len(r.Body) > 0 {
				<-unblock
			}
			return Now(answer(r, ""))
		})
		s, dial := startPiped(t, Options{Dispatcher: login}, ListenerConfig{})
		blocked, other := dial(), dial()
		blocked.send(1, "block")
		synctest.Wait()
		other.send(2, "")
		other.expect(2, "")
		close(unblock)
		blocked.expect(1, "")
		if s.logins.free != 1 {
			t.Errorf("%d turns are free", s.logins.free)
		}
	})
}

func TestLogins_HandshakesQueueAndSilentClientsHoldNoTurn(t *testing.T) {
	public, key, _ := ed25519.GenerateKey(nil)
	template := &x509.Certificate{SerialNumber: big.NewInt(1)}
	certificate, err := x509.CreateCertificate(rand.Reader, template, template, public, key)
	if err != nil {
		t.Fatal(err)
	}
	config := &tls.Config{Certificates: []tls.Certificate{{Certificate: [][]byte{certificate}, PrivateKey: key}}, SessionTicketsDisabled: true}
	synctest.Test(t, func(t *testing.T) {
		s, dial := startPiped(t, Options{Dispatcher: echo}, ListenerConfig{TLS: config})
		dial()
		if _, err := dial().Write([]byte{0x16, 3}); err != nil { // the start of a record
			t.Fatal(err)
		}
		synctest.Wait()
		if s.logins.enter(time.Now()) != nil {
			t.Fatal("a silent client holds the turn")
		}
		encrypted := tls.Client(dial().Conn, &tls.Config{InsecureSkipVerify: true})
		shaken := make(chan error, 1)
		go func() { shaken <- encrypted.Handshake() }()
		time.Sleep(3 * handshakeTimeout)
		if len(shaken) > 0 || s.Connections() != 1 {
			t.Fatalf("%d handshakes ended without a turn; %d connections", len(shaken), s.Connections())
		}
		s.logins.leave()
		if err := <-shaken; err != nil {
			t.Fatal(err)
		}
		c := client{t, encrypted}
		c.send(1, "a")
		c.expect(1, "a")
	})
}
