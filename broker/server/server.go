package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/internal/memory"
)

// Limits bound the resources that clients can use. A zero field takes the default in its comment.
type Limits struct {
	FrameBytes                  int                       // socket.request.max.bytes; default 100 MiB
	InFlight                    int                       // outstanding requests before reading pauses; default 128
	ResponseBytesPerConnection  int                       // unsent bytes in memory before reading pauses; default 1 MiB
	QueuedBytes                 int64                     // queued.max.request.bytes, including responses; default 512 MiB
	Connections                 int                       // max.connections; default unlimited; negative admits only brokers
	ConnectionsPerIP            int                       // max.connections.per.ip; default unlimited; negative admits only overrides
	ConnectionsPerIPOverrides   map[string]int            // max.connections.per.ip.overrides, by IP address
	ConnectionCreationPerSecond int                       // max.connection.creation.rate; default unlimited
	IdleTimeout                 time.Duration             // connections.max.idle.ms; default 10 minutes
	WriteTimeout                time.Duration             // longest write without progress; default IdleTimeout
	Listeners                   map[string]ListenerLimits // additional limits, by listener name
}

// ListenerLimits are the per-listener equivalents of the same fields of Limits.
type ListenerLimits struct{ Connections, ConnectionCreationPerSecond int }

func (l Limits) withDefaults() *Limits {
	if l.FrameBytes <= 0 {
		l.FrameBytes = 100 << 20
	}
	if l.InFlight <= 0 {
		l.InFlight = 128
	}
	if l.ResponseBytesPerConnection <= 0 {
		l.ResponseBytesPerConnection = 1 << 20
	}
	if l.QueuedBytes <= 0 {
		l.QueuedBytes = 512 << 20
	}
	if l.IdleTimeout <= 0 {
		l.IdleTimeout = 10 * time.Minute
	}
	if l.WriteTimeout <= 0 {
		l.WriteTimeout = l.IdleTimeout
	}
	return &l
}

// ListenerConfig describes one named listener.
type ListenerConfig struct {
	Name      string
	Addresses []string       // host:port to bind; all with port 0 share the port of the first
	Listeners []net.Listener // already bound, in addition to Addresses
	TLS       *tls.Config    // nil: plaintext

	PreLoginFrameBytes int           // cap on frames until Conn.LoggedIn is called; 0 where clients need not log in
	LoginTimeout       time.Duration // closes a connection that still has that cap; 0 for no deadline
	SendBufferBytes    int           // socket.send.buffer.bytes; 0 or less keeps the OS default

	// InterBroker marks a listener dedicated to other brokers. At Limits.Connections, the server
	// evicts a client connection to admit one of theirs.
	InterBroker bool
	// SharedWithBrokers marks a listener for both clients and other brokers; see spare.go.
	SharedWithBrokers bool
	// Controller marks a controller listener, whose connections never wait for Options.ConnectionMemory.
	Controller bool
}

// Options configure a Server.
type Options struct {
	Dispatcher Dispatcher
	Listeners  []ListenerConfig
	Listen     func(address string) (net.Listener, error) // binds HOST:PORT; nil: TCP
	Limits     Limits
	Log        *zap.Logger
	Observer   Observer // may be nil

	// ConnectionMemory is charged for each connection. While it is full, a new client evicts another or
	// waits. It may be nil.
	ConnectionMemory *memory.Pool
	// ResizeConnectionMemory may update that pool's limit before each new client. It may be nil.
	ResizeConnectionMemory func()
	// RequestMemory is charged for requests and unsent responses. For the clients that have logged in, its
	// limit replaces Limits.QueuedBytes. It may be nil.
	RequestMemory *memory.Pool

	// ThrottleIP counts a new connection from an address. If it returns a positive delay, the
	// connection is closed unread after that delay. It may be nil.
	ThrottleIP func(ip string) time.Duration
}

// Observer receives server events. Its methods must not block.
type Observer interface {
	ConnectionOpened(listener string)
	ConnectionClosed(listener string)
	// ConnectionRefused reports a socket that was rejected because of a limit or quota.
	ConnectionRefused(listener string)
	// RequestFinished reports a request whose response was written, dropped or not required.
	RequestFinished(key int16, t Timing)
}

// Timing breaks down the latency of one request.
type Timing struct {
	Local  time.Duration // in the Dispatcher
	Remote time.Duration // waiting for a Pending; 0 for an immediate response
	Send   time.Duration // queued behind earlier responses, and being written
	Bytes  int           // size of the request frame
}

// Server owns the listeners and the connections.
type Server struct {
	dispatcher       Dispatcher
	orderer          Orderer // the dispatcher, or nil if it is not one
	log              *zap.Logger
	closeLog         *zap.Logger // sampled to closeLogsPerSecond
	failures         loggedFailures
	observer         Observer
	limits           atomic.Pointer[Limits]
	budget           budget // ordinary requests and all responses
	large            budget // requests above largeFrame
	replication      budget // requests of brokers for which other requests wait
	preLogin         budget // requests of unauthenticated clients
	connMemory       *memory.Pool
	resizeConnMemory func() // may be nil
	spares           spares
	logins           turns // at the cryptography of logins
	trials           turns // at building a response of unknown size
	cohort           cohort
	shedding         atomic.Bool
	admission        admission
	throttleIP       func(ip string) time.Duration
	throttled        chan struct{} // one element per socket that closeAfter holds
	listeners        []*listener
	listen           func(address string) (net.Listener, error)
	draining         atomic.Bool
	stop             chan struct{} // closed when accepting ends
	wait             sync.WaitGroup
	open             struct {
		sync.Mutex
		conns map[*Conn]struct{}
	}
}

type listener struct {
	config ListenerConfig
	bound  []net.Listener // config.Listeners, then one per bound address
}

func (l *listener) isBound() bool {
	return len(l.bound) == len(l.config.Listeners)+len(l.config.Addresses)
}

// closeLogsPerSecond keeps a port scanner or a retrying client from flooding the log.
const closeLogsPerSecond = 10

// New returns a server that is not listening yet.
func New(o Options) *Server {
	s := &Server{dispatcher: o.Dispatcher, log: o.Log, observer: o.Observer, listen: o.Listen, stop: make(chan struct{})}
	s.orderer, _ = o.Dispatcher.(Orderer)
	if s.listen == nil {
		s.listen = func(address string) (net.Listener, error) { return net.Listen("tcp", address) }
	}
	s.log = cmp.Or(s.log, zap.NewNop())
	if s.observer == nil {
		s.observer = nopObserver{}
	}
	s.closeLog = s.log.WithOptions(zap.WrapCore(func(c zapcore.Core) zapcore.Core {
		return zapcore.NewSamplerWithOptions(c, time.Second, closeLogsPerSecond, 0)
	}))
	s.throttleIP, s.throttled = o.ThrottleIP, make(chan struct{}, maxThrottledSockets)
	s.connMemory = o.ConnectionMemory
	s.resizeConnMemory = o.ResizeConnectionMemory
	s.initClasses(o.RequestMemory)
	s.logins = turns{lapse: loginLapse, free: max(1, runtime.GOMAXPROCS(0)/2)}
	s.trials = turns{lapse: trialLapse, free: trialTurns}
	s.admission.init()
	s.SetLimits(o.Limits)
	s.open.conns = map[*Conn]struct{}{}
	for _, config := range o.Listeners {
		s.listeners = append(s.listeners, &listener{config: config, bound: config.Listeners})
	}
	return s
}

// SetLimits changes the limits. They apply from each connection's next request, and connections
// above Limits.Connections are closed.
func (s *Server) SetLimits(l Limits) {
	limits := l.withDefaults()
	s.limits.Store(limits)
	s.setCeilings(limits.QueuedBytes)
	s.admission.limitsChanged()
	s.evictExcess()
}

// AddressInUse is the error for a listener address that is already bound.
type AddressInUse struct {
	Listener, Address string
	Err               error
}

func (a *AddressInUse) Error() string {
	return fmt.Sprintf("listener %s: %s is in use by another program", a.Listener, a.Address)
}

func (a *AddressInUse) Unwrap() error { return a.Err }

// IsAddressInUse reports whether a bind failed because the address is in use.
func IsAddressInUse(err error) bool {
	const windows = syscall.Errno(10048) // WSAEADDRINUSE, which does not match EADDRINUSE
	return errors.Is(err, syscall.EADDRINUSE) || errors.Is(err, windows)
}

// Listen binds every unbound address. Connections wait in the accept backlog until Serve. On error,
// nothing stays bound.
func (s *Server) Listen() error {
	for _, l := range s.listeners {
		if err := s.bind(l); err != nil {
			s.closeListeners()
			return err
		}
	}
	return nil
}

func (s *Server) bind(l *listener) error {
	if l.isBound() {
		return nil
	}
	port := ""
	for _, address := range l.config.Addresses {
		host, wanted, err := net.SplitHostPort(address)
		if err != nil {
			return fmt.Errorf("listener %s: %w", l.config.Name, err)
		}
		if wanted == "0" && port != "" {
			address = net.JoinHostPort(host, port)
		}
		bound, err := s.listen(address)
		if err != nil {
			if IsAddressInUse(err) {
				return &AddressInUse{Listener: l.config.Name, Address: address, Err: err}
			}
			return fmt.Errorf("listener %s: cannot listen on %s: %w", l.config.Name, address, err)
		}
		if tcp, ok := bound.Addr().(*net.TCPAddr); ok && port == "" {
			port = strconv.Itoa(tcp.Port)
		}
		l.bound = append(l.bound, bound)
	}
	return nil
}

// Release unbinds the addresses until the next Listen, because clients treat an open port as
// readiness. Ephemeral ports stay bound, since rebinding would change them.
func (s *Server) Release() {
	for _, l := range s.listeners {
		if !l.isBound() || slices.ContainsFunc(l.config.Addresses, func(address string) bool { return strings.HasSuffix(address, ":0") }) {
			continue
		}
		own := len(l.config.Listeners)
		for _, bound := range l.bound[own:] {
			bound.Close()
		}
		l.bound = l.bound[:own]
	}
}

// Addrs returns the bound addresses of the named listener.
func (s *Server) Addrs(name string) []net.Addr {
	var addrs []net.Addr
	for _, l := range s.listeners {
		if l.config.Name == name {
			for _, bound := range l.bound {
				addrs = append(addrs, bound.Addr())
			}
		}
	}
	return addrs
}

// Serve starts accepting connections in the background.
func (s *Server) Serve() {
	for _, l := range s.listeners {
		for _, bound := range l.bound {
			s.wait.Go(func() { s.acceptLoop(l, bound) })
		}
	}
}

// Drain stops accepting and reading. Each connection closes after its outstanding responses.
func (s *Server) Drain() {
	if s.draining.CompareAndSwap(false, true) {
		close(s.stop)
		s.closeListeners()
		s.admission.limitsChanged() // wakes acceptors that wait for a slot
		s.eachConn((*Conn).drain)
	}
}

// Shutdown drains the server and waits for all its goroutines. It closes a connection whose write
// stalls for shutdownWriteTimeout. If ctx ends first, it closes the rest and returns ctx's error.
func (s *Server) Shutdown(ctx context.Context) error {
	s.Drain()
	done := make(chan struct{})
	go func() {
		s.wait.Wait()
		close(done)
	}()
	tick := time.NewTicker(shutdownWriteTimeout)
	defer tick.Stop()
	for writing := s.writing(); ; {
		select {
		case <-done:
			return nil
		case <-tick.C:
			now := s.writing()
			for c, written := range now {
				if was, before := writing[c]; before && was == written {
					c.close(errNotRead)
				}
			}
			writing = now
			continue
		case <-ctx.Done():
		}
		s.eachConn(func(c *Conn) { c.close(errDraining) })
		<-done
		return ctx.Err()
	}
}

// CloseConnections closes the open connections, with whatever requests wait on them. It does not wait,
// because closing a socket waits for a sendfile, and so for the disk.
func (s *Server) CloseConnections(reason string) {
	s.eachConn(func(c *Conn) { go c.close(hangup(reason)) })
}

// shutdownWriteTimeout keeps a client that does not read from using up the time for a controlled
// shutdown. A slow reader with large socket buffers may also be disconnected, and will retry.
const shutdownWriteTimeout = 3 * time.Second

// writing returns the connections with a write in progress, and the bytes written to each.
func (s *Server) writing() map[*Conn]int64 {
	writing := map[*Conn]int64{}
	s.eachConn(func(c *Conn) {
		c.queue.Lock()
		defer c.queue.Unlock()
		if c.queue.writing {
			writing[c] = c.stats.bytesOut.Load()
		}
	})
	return writing
}

func (s *Server) closeListeners() {
	for _, l := range s.listeners {
		for _, bound := range l.bound {
			bound.Close()
		}
	}
}

// eachConn calls f for every open connection. One accepted later checks draining itself.
func (s *Server) eachConn(f func(*Conn)) {
	s.open.Lock()
	conns := make([]*Conn, 0, len(s.open.conns))
	for c := range s.open.conns {
		conns = append(conns, c)
	}
	s.open.Unlock()
	for _, c := range conns {
		f(c)
	}
}

// Connections returns the number of open connections.
func (s *Server) Connections() int {
	s.open.Lock()
	defer s.open.Unlock()
	return len(s.open.conns)
}

type nopObserver struct{}

func (nopObserver) ConnectionOpened(string)       {}
func (nopObserver) ConnectionClosed(string)       {}
func (nopObserver) ConnectionRefused(string)      {}
func (nopObserver) RequestFinished(int16, Timing) {}
