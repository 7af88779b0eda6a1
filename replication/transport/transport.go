// Package transport sends requests to other nodes of the cluster. It handles framing and version
// negotiation; callers interpret responses and decide on retries.
//
// A Client pipelines requests over one connection per node, each with one reader at a time.
// Responses arrive in request order, so requests that can wait long, such as Fetch, need their own
// Client.
package transport

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
)

// Node is where another node of the cluster listens.
type Node struct {
	ID   int32
	Host string
	Port int
}

// Address is the node's host and port as net.Dial takes them.
func (n Node) Address() string { return net.JoinHostPort(n.Host, strconv.Itoa(n.Port)) }

func (n Node) String() string { return fmt.Sprintf("node %d at %s", n.ID, n.Address()) }

// Options configures a Client. Only Log is required.
type Options struct {
	ClientID         string
	Dial             func(ctx context.Context, network, address string) (net.Conn, error) // a net.Dialer's
	MaxResponseBytes int                                                                  // a larger response closes the connection
	// ConnectTimeout covers dialing and the first exchange. It doubles after each failure to reach
	// a node, up to ConnectTimeoutMax.
	ConnectTimeout, ConnectTimeoutMax time.Duration
	Log                               *zap.Logger
	// ReuseResponses saves an allocation per response. The caller must send one request at a time,
	// and a response's byte slices are valid only until the next request.
	ReuseResponses bool
	// CallerReads saves a hand-over between goroutines per response. The caller must send one request
	// at a time. A cancellation then closes the connection, and only a request notices that the node
	// has closed it.
	CallerReads bool
	// Connecting, unless nil, is called for each new connection. done is called at most once: with nil
	// at the first response to a request, or with the reason why the connection has failed before that.
	// Neither function may block or use the Client.
	Connecting func(to Node) (done func(error))
}

// Defaults of Options, and the limit on in-flight requests per connection.
const (
	defaultMaxResponseBytes = 100 << 20
	defaultConnectTimeout   = 10 * time.Second // socket.connection.setup.timeout.ms
	maxInFlight             = 256
)

// ErrClosed is returned after Close.
var ErrClosed = errors.New("the client is closed")

// Unreachable reports a failed or broken connection. The node may still have processed the request.
type Unreachable struct {
	Node Node
	Err  error
}

func (u *Unreachable) Error() string { return fmt.Sprintf("%s: %v", u.Node, u.Err) }

// Unwrap returns the cause.
func (u *Unreachable) Unwrap() error { return u.Err }

// Refused reports whether the peer's host refused the connection.
func Refused(err error) bool {
	const wsaeConnRefused = syscall.Errno(10061) // Windows
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, wsaeConnRefused)
}

// Unsupported reports that the two sides share no version of a request. Nothing was sent.
type Unsupported struct {
	Node     Node
	Key      int16
	Min, Max int16 // the node's supported range; -1 for none
}

func (u *Unsupported) Error() string {
	return fmt.Sprintf("%s serves %s in versions %d to %d", u.Node, kmsg.NameForKey(u.Key), u.Min, u.Max)
}

// A Client sends requests. It is safe for concurrent use.
type Client struct {
	options Options
	ctx     context.Context // ends with Close
	cancel  context.CancelFunc
	running sync.WaitGroup
	lent    loan // with ReuseResponses

	open struct {
		sync.Mutex
		connections map[int32]*connection
		failures    map[int32]int // consecutive connection failures
		closed      bool
	}
}

// New returns a Client that has no connection yet.
func New(o Options) *Client {
	if o.Dial == nil {
		o.Dial = new(net.Dialer).DialContext
	}
	if o.Connecting == nil {
		o.Connecting = func(Node) func(error) { return func(error) {} }
	}
	o.MaxResponseBytes = cmp.Or(o.MaxResponseBytes, defaultMaxResponseBytes)
	o.ConnectTimeout = cmp.Or(o.ConnectTimeout, defaultConnectTimeout)
	c := &Client{options: o}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.open.connections, c.open.failures = map[int32]*connection{}, map[int32]int{}
	return c
}

// Request sends req in the highest version that both sides support and returns the response. A
// nonzero version in req is an upper limit. The caller must not use req until Request returns.
//
// The error is an *Unreachable, an *Unsupported or ctx's. If ctx's deadline passes after the
// request was sent, the connection is closed and its other in-flight requests fail too. The arrival of
// a large response renews a progress.WithTimeout.
func (c *Client) Request(ctx context.Context, to Node, req kmsg.Request) (kmsg.Response, error) {
	return c.RequestAtLeast(ctx, to, req, 0)
}

// RequestAtLeast is like Request, but fails with *Unsupported if the node lacks minVersion.
func (c *Client) RequestAtLeast(ctx context.Context, to Node, req kmsg.Request, minVersion int16) (kmsg.Response, error) {
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	c.lent.replace(nil) // a request that waits holds no buffer
	connection, err := c.connection(to)
	if err != nil {
		return nil, &Unreachable{to, err}
	}
	defer connection.callers.Add(-1)
	select {
	case <-connection.ready:
	case <-connection.broken:
		return nil, connection.unreachable()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	return connection.request(ctx, req, minVersion)
}

// MaxVersion returns the newest version of an API that a node supports, or -1 if it lacks the API.
// known is false unless a connection to the node is established.
func (c *Client) MaxVersion(node int32, key int16) (version int16, known bool) {
	c.open.Lock()
	existing := c.open.connections[node]
	c.open.Unlock()
	if existing == nil || !existing.isReady() {
		return 0, false
	}
	return existing.supported(key).max, true
}

// Disconnect closes the connection to a node, if there is one. Its in-flight requests fail with an
// *Unreachable that wraps reason, and the next request opens a new connection.
func (c *Client) Disconnect(node int32, reason error) {
	c.open.Lock()
	existing := c.open.connections[node]
	c.open.Unlock()
	if existing != nil {
		existing.abandon(reason)
	}
}

// Overdue returns the nodes for which a request has waited that long without any response, or to which the last
// attempt to connect has failed.
func (c *Client) Overdue(d time.Duration) (nodes []int32) {
	c.open.Lock()
	defer c.open.Unlock()
	for node, existing := range c.open.connections {
		if existing.callers.Load() > 0 && time.Since(existing.openedAt)-time.Duration(existing.waitingSince.Load()) >= d {
			nodes = append(nodes, node)
		}
	}
	return slices.AppendSeq(nodes, maps.Keys(c.open.failures))
}

// connection returns the connection to a node and counts the caller. It replaces a connection that
// is broken, is about to expire or has an outdated address.
func (c *Client) connection(to Node) (*connection, error) {
	c.open.Lock()
	defer c.open.Unlock()
	if c.open.closed {
		return nil, ErrClosed
	}
	if existing := c.open.connections[to.ID]; existing != nil && !existing.isBroken() {
		switch {
		case existing.node != to:
			existing.abandon(fmt.Errorf("the node has moved to %s", to.Address()))
		case existing.shouldReplace():
			existing.abandon(errors.New("the session is about to expire"))
		default:
			existing.join()
			return existing, nil
		}
	}
	fresh := newConnection(c, to)
	fresh.join()
	c.open.connections[to.ID] = fresh
	c.running.Go(fresh.run)
	return fresh, nil
}

// connectTimeout returns the timeout of the next connection attempt to a node.
func (c *Client) connectTimeout(node int32) time.Duration {
	c.open.Lock()
	defer c.open.Unlock()
	timeout := c.options.ConnectTimeout
	for range c.open.failures[node] {
		if timeout >= c.options.ConnectTimeoutMax {
			break
		}
		timeout = min(2*timeout, c.options.ConnectTimeoutMax)
	}
	return timeout
}

// connected records the result of a connection attempt.
func (c *Client) connected(node int32, err error) {
	c.open.Lock()
	defer c.open.Unlock()
	if err != nil {
		c.open.failures[node]++
	} else {
		delete(c.open.failures, node)
	}
}

// forget makes the next request to that node open a new connection.
func (c *Client) forget(gone *connection) {
	c.open.Lock()
	defer c.open.Unlock()
	if c.open.connections[gone.node.ID] == gone {
		delete(c.open.connections, gone.node.ID)
	}
}

// Close closes all connections and waits for their goroutines. In-flight requests fail with an
// *Unreachable that wraps ErrClosed.
func (c *Client) Close() error {
	c.open.Lock()
	c.open.closed = true
	for _, open := range c.open.connections {
		open.abandon(ErrClosed)
	}
	c.open.Unlock()
	c.cancel()
	c.running.Wait()
	return nil
}
