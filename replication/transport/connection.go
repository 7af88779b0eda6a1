package transport

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/internal/progress"
	"sluice/protocol/frame"
)

// A connection is a single-use connection to one node. A broken one is replaced, not reopened.
type connection struct {
	client   *Client
	node     Node
	ready    chan struct{} // closed once requests can be sent
	broken   chan struct{} // closed when the connection fails
	versions map[int16]versions
	writing  chan struct{}   // write lock; also orders inFlight
	last     int32           // last correlation id; guarded by writing
	inFlight chan *call      // calls awaiting a response, in send order
	reader   *bufio.Reader   // used only by run, or with CallerReads by the caller once ready is closed
	callers  atomic.Int32    // requests that are using this connection
	state    connectionState // guarded by itself
	done     func(error)     // from Options.Connecting; only report calls it
	reported sync.Once

	openedAt time.Time
	// waitingSince is the time of the last response, or of the first request after an idle period, after openedAt.
	waitingSince atomic.Int64
}

type connectionState struct {
	sync.Mutex
	net net.Conn // nil until dialed
	err error    // why it is broken
}

// versions is a node's supported range for one API, inclusive.
type versions struct{ min, max int16 }

// A call is a request awaiting its response.
type call struct {
	ctx           context.Context // learns of the response's progress
	key, version  int16
	correlationID int32
	response      kmsg.Response
	pooled        *[]byte       // backs response; nil if it is not from the pool
	done          chan struct{} // closed when response has been read
}

func newConnection(c *Client, to Node) *connection {
	return &connection{
		client: c, node: to, done: c.options.Connecting(to), openedAt: time.Now(),
		ready: make(chan struct{}), broken: make(chan struct{}),
		writing: make(chan struct{}, 1), inFlight: make(chan *call, maxInFlight),
	}
}

// join counts a caller.
func (c *connection) join() {
	if c.callers.Add(1) == 1 {
		c.waitingSince.Store(int64(time.Since(c.openedAt)))
	}
}

// run opens the connection and reads responses until it fails.
func (c *connection) run() {
	defer c.client.forget(c)
	err := c.connect()
	c.client.connected(c.node.ID, err)
	if err != nil {
		c.abandon(err)
		return
	}
	close(c.ready)
	if c.client.options.CallerReads {
		<-c.broken
		return
	}
	for err == nil {
		err = c.readResponse()
	}
	c.abandon(err)
}

// abandon closes the connection and keeps the first reason given.
func (c *connection) abandon(reason error) {
	// The end of an idle connection is no failure. Callers leave once broken is closed, so this comes first.
	needed := !c.isReady() || c.callers.Load() > 0
	c.state.Lock()
	first := c.state.err == nil
	if first {
		c.state.err = reason
		close(c.broken)
	}
	opened := c.state.net
	c.state.Unlock()
	if opened != nil {
		_ = opened.Close()
	}
	if !first || errors.Is(reason, ErrClosed) {
		return
	}
	c.client.options.Log.Debug("connection ended", zap.Stringer("peer", c.node), zap.Error(reason))
	if needed && !errors.Is(reason, context.Canceled) {
		c.report(reason)
	}
}

// report passes the connection's first outcome to Options.Connecting.
func (c *connection) report(err error) { c.reported.Do(func() { c.done(err) }) }

func (c *connection) isReady() bool {
	select {
	case <-c.ready:
		return true
	default:
		return false
	}
}

func (c *connection) isBroken() bool {
	select {
	case <-c.broken:
		return true
	default:
		return false
	}
}

// shouldReplace reports whether the connection is idle and its SASL session is about to expire.
func (c *connection) shouldReplace() bool {
	c.state.Lock()
	defer c.state.Unlock()
	session, ok := c.state.net.(interface{ ExpiresSoon() bool })
	return ok && c.callers.Load() == 0 && session.ExpiresSoon()
}

func (c *connection) unreachable() error {
	c.state.Lock()
	defer c.state.Unlock()
	return &Unreachable{c.node, c.state.err}
}

// connect dials the node and requests its API versions.
func (c *connection) connect() error {
	ctx, cancel := context.WithTimeout(c.client.ctx, c.client.connectTimeout(c.node.ID))
	defer cancel()
	go func() { // or each Disconnect during an outage would leave a socket until the timeout
		select {
		case <-c.broken:
			cancel()
		case <-ctx.Done():
		}
	}()
	opened, err := c.client.options.Dial(ctx, "tcp", c.node.Address())
	if err != nil {
		return err
	}
	resetOnClose(opened)
	if isSelfConnect(opened) {
		_ = opened.Close()
		return errSelfConnect
	}
	c.state.Lock()
	c.state.net = opened
	err = c.state.err
	c.state.Unlock()
	if err != nil { // abandoned in the meantime
		_ = opened.Close()
		return err
	}
	c.reader = bufio.NewReader(opened)
	stop := context.AfterFunc(ctx, func() { c.abandon(fmt.Errorf("connection setup timed out: %w", ctx.Err())) })
	defer stop()
	return c.learnVersions()
}

// resetOnClose makes the kernel drop a connection's undelivered requests when it is closed, or when
// the process ends. The kernel would otherwise retransmit them for minutes, so a DeleteTopics could
// arrive long after its retry had succeeded, and delete a new topic of that name. A reset also
// avoids TIME_WAIT, in which a self-connection would hold the peer's port.
func resetOnClose(conn net.Conn) {
	switch c := conn.(type) {
	case *net.TCPConn:
		_ = c.SetLinger(0) // fails only if the connection has ended already
	case interface{ NetConn() net.Conn }: // a layer, such as TLS
		resetOnClose(c.NetConn())
	}
}

// errSelfConnect rejects a TCP self-connection.
var errSelfConnect = errors.New("connection refused (TCP self-connection)")

// isSelfConnect detects a TCP self-connection. When nothing listens on a local port, the kernel may
// pick that port as the source, which would keep the awaited node from binding it.
func isSelfConnect(conn net.Conn) bool {
	near, ok := conn.LocalAddr().(*net.TCPAddr)
	far, alsoTCP := conn.RemoteAddr().(*net.TCPAddr)
	return ok && alsoTCP && near.Port == far.Port && near.IP.Equal(far.IP)
}

// The ApiVersions request that opens a connection.
const (
	apiVersionsVersion = 3 // every KRaft node supports it
	setupCorrelationID = 0 // later requests count from 1
)

func (c *connection) learnVersions() error {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = "sluice", "1"
	req.SetVersion(apiVersionsVersion)
	pending := newCall(c.client.ctx, req, setupCorrelationID)
	bytes, err := c.encode(req, pending)
	if err != nil {
		return err
	}
	if err := c.writeAndRead(bytes, pending); err != nil {
		return err
	}
	resp := pending.response.(*kmsg.ApiVersionsResponse)
	if resp.ErrorCode != 0 {
		return fmt.Errorf("ApiVersions failed with error code %d", resp.ErrorCode)
	}
	c.versions = make(map[int16]versions, len(resp.ApiKeys))
	for _, k := range resp.ApiKeys {
		c.versions[k.ApiKey] = versions{k.MinVersion, k.MaxVersion}
	}
	return nil
}

func newCall(ctx context.Context, req kmsg.Request, correlationID int32) *call {
	resp := req.ResponseKind()
	resp.SetVersion(req.GetVersion())
	return &call{ctx: ctx, key: req.Key(), version: req.GetVersion(), correlationID: correlationID, response: resp, done: make(chan struct{})}
}

func (c *connection) encode(req kmsg.Request, pending *call) ([]byte, error) {
	clientID := c.client.options.ClientID
	b := make([]byte, frame.LengthBytes, 256)
	b = frame.AppendRequestHeader(b, frame.RequestHeader{Key: pending.key, Version: pending.version, CorrelationID: pending.correlationID, ClientID: &clientID})
	if b = req.AppendTo(b); b == nil {
		return nil, fmt.Errorf("cannot encode %s request: a string exceeds %d bytes", kmsg.NameForKey(pending.key), math.MaxInt16)
	}
	return frame.PutLength(b), nil
}

// supported returns the node's range for an API, or -1 to -1 if it lacks the API.
func (c *connection) supported(key int16) versions {
	if known, ok := c.versions[key]; ok {
		return known
	}
	return versions{-1, -1}
}

// negotiate sets the version of req.
func (c *connection) negotiate(req kmsg.Request, minVersion int16) error {
	known := c.supported(req.Key())
	newest := min(known.max, req.MaxVersion())
	if own := req.GetVersion(); own != 0 {
		newest = min(newest, own)
	}
	if newest < max(known.min, minVersion, 0) {
		return &Unsupported{Node: c.node, Key: req.Key(), Min: known.min, Max: known.max}
	}
	req.SetVersion(newest)
	return nil
}

func (c *connection) request(ctx context.Context, req kmsg.Request, minVersion int16) (kmsg.Response, error) {
	if c.isBroken() {
		return nil, c.unreachable()
	}
	if err := c.negotiate(req, minVersion); err != nil {
		return nil, err
	}
	if c.client.options.CallerReads {
		return c.exchange(ctx, req)
	}
	pending, err := c.write(ctx, req)
	if err != nil {
		return nil, err
	}
	select {
	case <-pending.done:
		c.client.lent.replace(pending.pooled)
		return pending.response, nil
	case <-c.broken:
	case <-ctx.Done():
		if errors.Is(ctx.Err(), context.DeadlineExceeded) {
			c.abandon(fmt.Errorf("%s request timed out", kmsg.NameForKey(pending.key)))
		}
		return nil, ctx.Err()
	}
	select {
	case <-pending.done: // the response arrived before the failure
		return pending.response, nil
	default:
		return nil, c.unreachable()
	}
}

// exchange sends a request and reads its response on the caller's goroutine.
func (c *connection) exchange(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	stop := context.AfterFunc(ctx, func() {
		c.abandon(fmt.Errorf("%s request: %w", kmsg.NameForKey(req.Key()), ctx.Err()))
	})
	defer stop()
	c.last++
	pending := newCall(ctx, req, c.last)
	bytes, err := c.encode(req, pending)
	if err != nil {
		return nil, err
	}
	if err := c.writeAndRead(bytes, pending); err != nil {
		c.abandon(err)
		return nil, cmp.Or(ctx.Err(), c.unreachable())
	}
	c.client.lent.replace(pending.pooled)
	return pending.response, nil
}

// writeAndRead needs a connection that nothing else uses.
func (c *connection) writeAndRead(request []byte, pending *call) error {
	if _, err := c.state.net.Write(request); err != nil {
		return fmt.Errorf("write: %w", err)
	}
	c.inFlight <- pending
	return c.readResponse()
}

// longAgo is a past deadline, which interrupts a write.
var longAgo = time.Unix(1, 0)

// write sends a request. An interrupted write leaves half a frame behind and ends the connection.
func (c *connection) write(ctx context.Context, req kmsg.Request) (*call, error) {
	select {
	case c.writing <- struct{}{}:
		defer func() { <-c.writing }()
	case <-c.broken:
		return nil, c.unreachable()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	c.last++
	pending := newCall(ctx, req, c.last)
	bytes, err := c.encode(req, pending)
	if err != nil {
		return nil, err
	}
	select {
	case c.inFlight <- pending: // before the write, so that the reader finds it
	case <-c.broken:
		return nil, c.unreachable()
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	stop := context.AfterFunc(ctx, func() { _ = c.state.net.SetWriteDeadline(longAgo) })
	_, err = c.state.net.Write(bytes)
	interrupted := !stop()
	if err != nil || interrupted {
		c.abandon(fmt.Errorf("write: %w", errors.Join(err, ctx.Err())))
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		return nil, c.unreachable()
	}
	return pending, nil
}

// readResponse reads one response and completes the oldest call.
func (c *connection) readResponse() error {
	var length [frame.LengthBytes]byte
	if _, err := io.ReadFull(c.reader, length[:]); err != nil {
		return err
	}
	n, err := frame.Length(length[:], c.client.options.MaxResponseBytes)
	if err != nil {
		return err
	}
	var pending *call
	select {
	case pending = <-c.inFlight:
	default:
		return errors.New("unexpected response: no request in flight")
	}
	body, pooled, err := c.readBody(pending.ctx, n)
	if err != nil {
		return err
	}
	correlationID, body, err := frame.ParseResponseHeader(body, pending.key, pending.version)
	if err != nil {
		return err
	}
	if correlationID != pending.correlationID {
		return fmt.Errorf("response has correlation id %d, want %d", correlationID, pending.correlationID)
	}
	if err := pending.response.ReadFrom(body); err != nil {
		return fmt.Errorf("decode %s v%d response: %w", kmsg.NameForKey(pending.key), pending.version, err)
	}
	// The setup proves too little: a node that demands a login tells anyone its versions.
	if correlationID != setupCorrelationID {
		c.report(nil)
	}
	c.waitingSince.Store(int64(time.Since(c.openedAt)))
	pending.pooled = pooled
	close(pending.done)
	return nil
}

// readBody reads a response of n bytes. It also returns its buffer if that is from the pool.
func (c *connection) readBody(ctx context.Context, n int) (body []byte, pooled *[]byte, err error) {
	options := &c.client.options
	switch {
	case options.ReuseResponses && n >= minPooledBytes && n <= maxPooledBytes:
		pooled = newResponseBuffer(n)
		body = *pooled
	case options.ReuseResponses && options.CallerReads && n <= c.reader.Size():
		// Nothing reads before the next request, so the response can stay in the reader's buffer.
		body, err = c.reader.Peek(n)
		_, _ = c.reader.Discard(len(body)) // these bytes are buffered
		return body, nil, err
	default:
		body = make([]byte, n)
	}
	_, err = io.ReadFull(progress.Reader(ctx, c.reader), body)
	return body, pooled, err
}
