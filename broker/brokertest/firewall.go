package brokertest

import (
	"context"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"sluice/broker/security/ssl"
)

// A Rule reports whether the network drops the packets of a node's connections to an address.
type Rule func(from int32, address string) bool

// Link is the Rule of a broken link between two nodes.
func Link(a, b int32) Rule {
	to := func(id int32, address string) bool {
		return address == BrokerAddress(id) || address == ControllerAddress(id)
	}
	return func(from int32, address string) bool {
		return from == a && to(b, address) || from == b && to(a, address)
	}
}

// Port is the Rule of a firewall in front of one listener.
func Port(blocked string) Rule {
	return func(_ int32, address string) bool { return address == blocked }
}

// UseFirewall enables Drop for the nodes that start later. Their connections cost more then.
func (s *Separate) UseFirewall() { s.firewall = new(firewall) }

// Drop makes the network between the nodes drop what any of the rules match, and nothing else. Unlike
// SetIsolated, it closes no connection: they wait, and retransmit ever more rarely, as in TCP.
func (s *Separate) Drop(rules ...Rule) { s.firewall.rules.Store(&rules) }

type firewall struct{ rules atomic.Pointer[[]Rule] }

// Linux's first timeouts for a retransmission.
const (
	retransmitAfter = 200 * time.Millisecond
	reconnectAfter  = time.Second
)

// await returns once a packet has passed, or false if done is closed first.
func (f *firewall) await(from int32, address string, pause time.Duration, done <-chan struct{}) bool {
	for ; ; pause *= 2 {
		rules := f.rules.Load()
		if rules == nil || !slices.ContainsFunc(*rules, func(drops Rule) bool { return drops(from, address) }) {
			return true
		}
		select {
		case <-time.After(pause):
		case <-done:
			return false
		}
	}
}

func (f *firewall) dialer(from int32, dial ssl.Dialer) ssl.Dialer {
	return func(ctx context.Context, network, address string) (net.Conn, error) {
		if !f.await(from, address, reconnectAfter, ctx.Done()) {
			return nil, ctx.Err()
		}
		conn, err := dial(ctx, network, address)
		if err != nil {
			return nil, err
		}
		closed := make(chan struct{})
		return &filtered{
			Conn: conn, close: sync.OnceFunc(func() { close(closed) }),
			passes: func() bool { return f.await(from, address, retransmitAfter, closed) },
		}, nil
	}
}

// filtered is a connection behind a firewall.
type filtered struct {
	net.Conn
	passes func() bool
	close  func()

	mu   sync.Mutex
	last chan struct{} // closed when the last Write has arrived; nil before the first
}

func (c *filtered) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if !c.passes() {
		return 0, net.ErrClosed
	}
	return n, err
}

// Write returns at once, as with a socket's buffer.
func (c *filtered) Write(b []byte) (int, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, arrived, packet := c.last, make(chan struct{}), slices.Clone(b)
	c.last = arrived
	go func() {
		defer close(arrived)
		if before != nil {
			<-before
		}
		if c.passes() {
			_, _ = c.Conn.Write(packet) // the next Read fails too
		}
	}()
	return len(b), nil
}

func (c *filtered) Close() error {
	c.close()
	return c.Conn.Close()
}
