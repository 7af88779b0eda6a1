package server

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"strconv"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"sluice/broker/memnet"
	"sluice/protocol/frame"
)

// onPipe runs f with a server on in-memory connections and fake time.
func onPipe(t *testing.T, d Dispatcher, limits Limits, f func(t *testing.T, s *Server, dial func() client)) {
	synctest.Test(t, func(t *testing.T) {
		ends := newPipeListener()
		s := New(Options{Dispatcher: d, Limits: limits, Listeners: []ListenerConfig{{Name: "PIPE", Listeners: []net.Listener{ends}}}})
		s.Serve()
		defer func() {
			if err := s.Shutdown(context.Background()); err != nil {
				t.Error("shutdown:", err)
			}
		}()
		var ours []net.Conn
		defer func() {
			for _, c := range ours {
				c.Close()
			}
		}()
		f(t, s, func() client {
			c := client{t, ends.dial()}
			ours = append(ours, c)
			return c
		})
	})
}

// V33: an invalid length or another protocol closes only that connection.
func TestV33_ForeignBytes(t *testing.T) {
	_, address := startTCP(t, echo, Limits{})
	good := dial(t, address)
	hello := &recordingConn{}
	tls.Client(hello, &tls.Config{InsecureSkipVerify: true}).Handshake()
	for name, sent := range map[string][]byte{
		"HTTP":                  []byte("GET / HTTP/1.1\r\nHost: x\r\n\r\n"),
		"TLS hello":             hello.sent.Bytes(),
		"length -1":             {0xff, 0xff, 0xff, 0xff},
		"length 0":              {0, 0, 0, 0},
		"length 2147483647":     {0x7f, 0xff, 0xff, 0xff},
		"length of minimum":     {0x80, 0, 0, 0},
		"above the bound":       binary.BigEndian.AppendUint32(nil, 100<<20+1),
		"header cut short":      {0, 0, 0, 7, 0, 3, 0, 1, 0, 0, 0},
		"client id too long":    {0, 0, 0, 12, 0, 3, 0, 1, 0, 0, 0, 1, 0x7f, 0xff, 'a', 'b'},
		"header varint too big": {0, 0, 0, 15, 0, 3, 0, 12, 0, 0, 0, 1, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff, 0xff},
	} {
		t.Run(name, func(t *testing.T) {
			bad := dial(t, address)
			bad.Write(sent)
			bad.expectClosed()
			good.send(1, name)
			good.expect(1, name)
		})
	}
}

// Requests before a malformed frame get their responses, including pending ones, before the close.
func TestServer_AnswersBeforeABadFrame(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply {
		if string(r.Body) == "later" {
			p := r.Pending()
			time.AfterFunc(time.Second, func() { p.Complete(answer(r, "later")) })
			return Later(p)
		}
		return echo(r)
	})
	onPipe(t, d, Limits{}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		go c.Write(bytes.Join([][]byte{requestBytes(1, "a"), requestBytes(2, "later"), requestBytes(3, "b"), {0xff, 0xff, 0xff, 0xff}}, nil))
		c.expect(1, "a")
		c.expect(2, "later")
		c.expect(3, "b")
		c.expectClosed()
	})
}

// recordingConn keeps what is written and has nothing to read.
type recordingConn struct {
	net.Conn
	sent bytes.Buffer
}

func (r *recordingConn) Write(b []byte) (int, error) { return r.sent.Write(b) }
func (r *recordingConn) Read([]byte) (int, error)    { return 0, io.EOF }

// V33: 2000 stalled partial frames cost about as much as idle connections.
func TestV33_HalfFramesCostLittle(t *testing.T) {
	const sockets = 2000
	raiseFileLimit(t, 2*sockets+200)
	s, address := startTCP(t, echo, Limits{})
	before := memoryInUse()
	for i := range sockets {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		defer conn.Close()
		conn.Write(binary.BigEndian.AppendUint32(nil, 100<<20)) // the largest frame there is
		if i%2 == 0 {
			conn.Write(make([]byte, 1000))
		}
	}
	waitUntil(t, "the connections", func() bool { return s.Connections() == sockets })
	c := dial(t, address)
	c.send(1, "served")
	c.expect(1, "served")
	each := (memoryInUse() - before) / sockets
	t.Logf("%d bytes a connection, the client's end in the same process included", each)
	if each > 14<<10 {
		t.Errorf("a half frame costs %d bytes", each)
	}
}

func memoryInUse() int64 {
	runtime.GC()
	runtime.GC() // the second cycle empties the buffer pools
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapInuse + m.StackInuse)
}

// A claimed length costs memory only as its bytes arrive.
func TestServer_LargeFrameGrowsWithWhatArrives(t *testing.T) {
	onPipe(t, echo, Limits{}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		c.Write(requestBytes(1, string(make([]byte, 90<<20)))[:100_000])
		synctest.Wait()
		if used := s.large.used(); used == 0 || used > growth*100_000+readBufferBytes {
			t.Errorf("%d bytes are taken for 100000 that arrived", used)
		}
	})
}

// A connection without traffic is closed after the idle time, and so is one that stopped in the middle of a frame.
func TestServer_IdleTime(t *testing.T) {
	for name, sent := range map[string][]byte{"idle": nil, "half a length": {0, 0}, "half a frame": {0, 0, 1, 0, 1}, "half a large frame": {0, 100, 0, 0, 1}} {
		t.Run(name, func(t *testing.T) {
			onPipe(t, echo, Limits{IdleTimeout: 10 * time.Minute}, func(t *testing.T, s *Server, dial func() client) {
				c := dial()
				start := time.Now()
				c.send(1, "x")
				c.expect(1, "x")
				time.Sleep(9 * time.Minute) // fake time
				c.send(2, "y")
				c.expect(2, "y")
				c.Write(sent)
				c.expectClosed()
				if after := time.Since(start); after < 19*time.Minute || after > 20*time.Minute {
					t.Errorf("closed after %v, want 19 minutes and at most a sixteenth of ten more", after)
				}
			})
		})
	}
}

// A client that awaits its answer is not idle.
func TestServer_WaitingForAnAnswerIsNotIdle(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply {
		p := r.Pending()
		time.AfterFunc(time.Hour, func() { p.Complete(answer(r, "at last")) })
		return Later(p)
	})
	onPipe(t, d, Limits{IdleTimeout: time.Minute}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		c.send(1, "")
		c.expect(1, "at last")
		start := time.Now()
		c.expectClosed()
		if after := time.Since(start); after < time.Minute || after > 2*time.Minute {
			t.Errorf("closed %v after the answer", after)
		}
	})
}

func TestServer_ABlockedDispatchIsNotIdle(t *testing.T) {
	var served atomic.Int32
	d := dispatcherFunc(func(r *Request) Reply {
		time.Sleep(time.Hour) // the time is virtual
		served.Add(1)
		p := r.Pending()
		p.Omit()
		return Later(p)
	})
	onPipe(t, d, Limits{IdleTimeout: time.Minute}, func(t *testing.T, _ *Server, dial func() client) {
		c := dial()
		c.send(1, "")
		c.send(2, "")
		time.Sleep(2 * time.Hour)
		if served.Load() != 2 {
			t.Errorf("%d of 2 requests are served", served.Load())
		}
	})
}

// A client that disconnects while reading is paused is closed at the idle timeout.
func TestServer_GoneBehindAFullQueue(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply {
		p := r.Pending()
		time.AfterFunc(24*time.Hour, func() { p.Complete(answer(r, "")) })
		return Later(p)
	})
	for name, sent := range map[string][][]byte{
		"as many requests as may wait": {requestBytes(1, ""), requestBytes(2, "")},
		"a bad frame behind one":       {requestBytes(1, ""), {0xff, 0xff, 0xff, 0xff}},
	} {
		t.Run(name, func(t *testing.T) {
			onPipe(t, d, Limits{InFlight: 2, IdleTimeout: time.Minute}, func(t *testing.T, s *Server, dial func() client) {
				c := dial()
				c.Write(bytes.Join(sent, nil))
				synctest.Wait()
				c.Close()
				time.Sleep(2 * time.Minute) // fake time
				synctest.Wait()
				if n := s.Connections(); n != 0 {
					t.Errorf("%d connections are open", n)
				}
				time.Sleep(24 * time.Hour)
			})
		})
	}
}

// A client that never reads is paused at the limits and closed at the write timeout.
func TestServer_ClientThatNeverReads(t *testing.T) {
	var dispatched atomic.Int64
	d := dispatcherFunc(func(r *Request) Reply {
		dispatched.Add(1)
		return Now(answer(r, string(make([]byte, 100_000))))
	})
	onPipe(t, d, Limits{WriteTimeout: time.Minute, ResponseBytesPerConnection: 1 << 20}, func(t *testing.T, s *Server, dial func() client) {
		stuck, good := dial(), dial()
		start := time.Now()
		for i := range int32(1000) {
			if _, err := stuck.Write(requestBytes(i, "")); err != nil {
				break
			}
		}
		if after := time.Since(start); after < time.Minute || after > 2*time.Minute {
			t.Errorf("cut off after %v", after)
		}
		if n := dispatched.Load(); n > 12 {
			t.Errorf("%d requests were taken from a client that does not read", n)
		}
		good.send(1, "")
		good.receive()
		synctest.Wait()
		if used := s.budget.used(); used != 0 {
			t.Errorf("%d bytes of the budget are still taken", used)
		}
	})
}

// A slow reader that makes progress is not closed during a large response.
func TestServer_SlowReaderIsServed(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply { return Now(answer(r, string(make([]byte, 1<<20)))) })
	onPipe(t, d, Limits{WriteTimeout: time.Minute, IdleTimeout: time.Hour}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		c.send(1, "")
		read := 0
		buffer := make([]byte, 100_000)
		for read < 8+1<<20 {
			time.Sleep(50 * time.Second) // fake time
			n, err := c.Read(buffer)
			if err != nil {
				t.Fatalf("after %d bytes: %v", read, err)
			}
			read += n
		}
	})
}

// Reading pauses at the in-flight limit and resumes after a response.
func TestServer_InFlightBound(t *testing.T) {
	pendings := make(chan func(), 100)
	d := dispatcherFunc(func(r *Request) Reply {
		p := r.Pending()
		pendings <- func() { p.Complete(answer(r, "")) }
		return Later(p)
	})
	onPipe(t, d, Limits{InFlight: 5}, func(t *testing.T, s *Server, dial func() client) {
		c := dial()
		go func() {
			for i := range int32(8) {
				c.Write(requestBytes(i, ""))
			}
		}()
		synctest.Wait()
		if n := len(pendings); n != 5 {
			t.Fatalf("%d requests in flight, want 5", n)
		}
		for i := range int32(8) {
			(<-pendings)()
			c.expect(i, "")
		}
	})
}

// When the memory budget is used up, reading pauses until requests complete.
func TestServer_QueuedBytesBound(t *testing.T) {
	pendings := make(chan func(), 100)
	d := dispatcherFunc(func(r *Request) Reply {
		p := r.Pending()
		pendings <- func() { p.Complete(answer(r, "")) }
		return Later(p)
	})
	onPipe(t, d, Limits{QueuedBytes: 400_000}, func(t *testing.T, s *Server, dial func() client) {
		body := string(make([]byte, 60_000))
		clients := []client{dial(), dial(), dial(), dial()}
		for _, c := range clients {
			go c.Write(requestBytes(1, body))
			synctest.Wait()
		}
		if n := len(pendings); n != 2 {
			t.Fatalf("%d requests were read, want 2: one in laneShared, one in laneFallback", n)
		}
		for range clients {
			(<-pendings)()
			synctest.Wait()
		}
		for _, c := range clients {
			go c.expect(1, "")
		}
		synctest.Wait()
		if used := s.budget.used(); used != 0 {
			t.Errorf("%d bytes of the budget are still taken", used)
		}
	})
}

// A throttled client gets its answer at once and is then not read for the throttle time; what it sent meanwhile waits.
func TestServer_ThrottleMutesTheConnection(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply {
		response := answer(r, "")
		if string(r.Body) == "throttled" {
			response.ThrottleMs = 5000
		}
		return Now(response)
	})
	onPipe(t, d, Limits{}, func(t *testing.T, s *Server, dial func() client) {
		c, other := dial(), dial()
		start := time.Now()
		go c.Write(append(requestBytes(1, "throttled"), requestBytes(2, "next")...))
		c.expect(1, "")
		if after := time.Since(start); after != 0 {
			t.Errorf("the throttled answer came after %v", after)
		}
		other.send(1, "")
		other.expect(1, "")
		if after := time.Since(start); after != 0 {
			t.Errorf("another client waited %v", after)
		}
		c.expect(2, "")
		if after := time.Since(start); after != 5*time.Second {
			t.Errorf("the next answer came after %v, want 5s", after)
		}
		go c.send(3, "throttled")
		c.expect(3, "")
	})
}

// Shutdown completes requests in flight, accepts no new ones and closes the rest at its deadline.
func TestServer_Shutdown(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply {
		wait, _ := strconv.Atoi(string(r.Body))
		p := r.Pending()
		time.AfterFunc(time.Duration(wait)*time.Second, func() { p.Complete(answer(r, "done")) })
		return Later(p)
	})
	for name, test := range map[string]struct {
		patience time.Duration
		want     error
	}{"finishes": {time.Minute, nil}, "is cut off": {time.Second, context.DeadlineExceeded}} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ends := newPipeListener()
				s := New(Options{Dispatcher: d, Listeners: []ListenerConfig{{Name: "PIPE", Listeners: []net.Listener{ends}}}})
				s.Serve()
				busy, idle := client{t, ends.dial()}, client{t, ends.dial()}
				busy.send(1, "10")
				synctest.Wait()
				ctx, cancel := context.WithTimeout(context.Background(), test.patience)
				defer cancel()
				stopped := make(chan error)
				go func() { stopped <- s.Shutdown(ctx) }()
				idle.expectClosed()
				if test.want == nil {
					busy.expect(1, "done")
				}
				busy.expectClosed()
				if err := <-stopped; !errors.Is(err, test.want) {
					t.Errorf("shutdown says %v, want %v", err, test.want)
				}
				time.Sleep(time.Minute) // fake time: let the late completion find the connection gone
			})
		})
	}
}

// Shutdown waits for a slow reader, but not for a stalled one.
func TestServer_ShutdownWithoutAReader(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply { return Now(answer(r, string(make([]byte, 5<<20)))) })
	onPipe(t, d, Limits{}, func(t *testing.T, s *Server, dial func() client) {
		slow, stuck := dial(), dial()
		slow.send(1, "")
		stuck.send(1, "")
		synctest.Wait()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		start := time.Now()
		stopped := make(chan error)
		go func() { stopped <- s.Shutdown(ctx) }()
		size := int64(frame.LengthBytes + 4 + 5<<20)
		for range 5 {
			time.Sleep(shutdownWriteTimeout * 3 / 4) // fake time
			n, err := io.CopyN(io.Discard, slow, size/5)
			if err != nil {
				t.Fatalf("the slow reader was cut off after %v, %d bytes into a part: %v", time.Since(start), n, err)
			}
		}
		io.CopyN(io.Discard, slow, size%5)
		if err := <-stopped; err != nil {
			t.Errorf("shutdown says %v", err)
		}
		if took := time.Since(start); took > 4*shutdownWriteTimeout {
			t.Errorf("the stop took %v", took)
		}
	})
}

// Binding a used address returns AddressInUse.
func TestServer_AddressInUse(t *testing.T) {
	_, address := startTCP(t, echo, Limits{})
	s := New(Options{Dispatcher: echo, Listeners: []ListenerConfig{{Name: "EXTERNAL", Addresses: []string{"127.0.0.1:0", address}}}})
	err := s.Listen()
	var inUse *AddressInUse
	if !errors.As(err, &inUse) || inUse.Listener != "EXTERNAL" || inUse.Address != address {
		t.Errorf("error %v, want AddressInUse of %s", err, address)
	}
}

// After Release, connections are refused until Listen. Ephemeral ports stay bound.
func TestServer_Release(t *testing.T) {
	network := new(memnet.Network)
	s := New(Options{Dispatcher: echo, Listen: network.Listen, Listeners: []ListenerConfig{
		{Name: "FIXED", Addresses: []string{"a:9092", "b:9092"}}, {Name: "CHOSEN", Addresses: []string{"a:0"}},
	}})
	listen := func() {
		t.Helper()
		if err := s.Listen(); err != nil {
			t.Fatal(err)
		}
	}
	listen()
	defer s.Shutdown(context.Background())
	chosen := s.Addrs("CHOSEN")[0].String()
	check := func(when string, refused ...string) {
		t.Helper()
		for _, address := range []string{"a:9092", "b:9092", chosen} {
			conn, err := network.DialContext(t.Context(), "tcp", address)
			if err == nil {
				conn.Close()
			}
			if errors.Is(err, syscall.ECONNREFUSED) != slices.Contains(refused, address) {
				t.Errorf("%s, %s: %v", when, address, err)
			}
		}
	}
	check("bound")
	s.Release()
	check("released", "a:9092", "b:9092")
	s.Release()
	listen()
	check("bound again")
	s.Serve()
	check("serving")
}

// A listener with several addresses and port 0 has one port.
func TestServer_OnePortForAllAddressesOfAListener(t *testing.T) {
	s := New(Options{Dispatcher: echo, Listeners: []ListenerConfig{{Name: "PLAINTEXT", Addresses: []string{"127.0.0.1:0", "127.0.0.2:0"}}}})
	if err := s.Listen(); err != nil {
		t.Skip("no second loopback address here:", err)
	}
	defer s.Shutdown(context.Background())
	addrs := s.Addrs("PLAINTEXT")
	if a, b := addrs[0].(*net.TCPAddr), addrs[1].(*net.TCPAddr); a.Port != b.Port || a.IP.Equal(b.IP) {
		t.Errorf("addresses %v", addrs)
	}
}

// A cap for clients that have not logged in holds until they have.
func TestServer_PreLoginFrameCap(t *testing.T) {
	d := dispatcherFunc(func(r *Request) Reply {
		if string(r.Body) == "login" {
			r.Conn.LoggedIn()
		}
		return Now(answer(r, ""))
	})
	s := New(Options{Dispatcher: d, Listeners: []ListenerConfig{{Name: "SASL", Addresses: []string{"127.0.0.1:0"}, PreLoginFrameBytes: 1000}}})
	if err := s.Listen(); err != nil {
		t.Fatal(err)
	}
	s.Serve()
	defer s.Shutdown(context.Background())
	address := s.Addrs("SASL")[0].String()
	large := string(make([]byte, 2000))
	refused := dial(t, address)
	refused.send(1, large)
	refused.expectClosed()
	c := dial(t, address)
	c.send(1, "login")
	c.expect(1, "")
	c.send(2, large)
	c.expect(2, "")
}

// Close reasons are sampled, so a misbehaving peer cannot flood the log.
func TestClose_LogsFewReasonsASecond(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, logs := observer.New(zap.InfoLevel)
		ends := newPipeListener()
		identifying := dispatcherFunc(func(r *Request) Reply {
			r.Conn.Identify("User", "alice", "app")
			return acknowledging(r)
		})
		s := New(Options{Dispatcher: identifying, Log: zap.New(core), Listeners: []ListenerConfig{{Name: "PIPE", Listeners: []net.Listener{ends}}}})
		s.Serve()
		attack := func() {
			for range 3 * closeLogsPerSecond {
				c := client{t, ends.dial()}
				c.roundTrip(1)
				c.Write([]byte("GET / HTTP/1.1\r\n\r\n"))
				c.Close()
			}
			synctest.Wait()
		}
		attack()
		if n := logs.FilterMessage("closing a connection").Len(); n != closeLogsPerSecond {
			t.Errorf("%d lines, want %d", n, closeLogsPerSecond)
		}
		time.Sleep(2 * time.Second) // of the bubble
		attack()
		if n := logs.FilterMessage("closing a connection").Len(); n != 2*closeLogsPerSecond {
			t.Errorf("%d lines after a pause, want %d", n, 2*closeLogsPerSecond)
		}
		if err := s.Shutdown(context.Background()); err != nil {
			t.Error(err)
		}
	})
}
