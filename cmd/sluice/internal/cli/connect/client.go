package connect

import (
	"context"
	"crypto/tls"
	"fmt"
	"maps"
	"net"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/internal/progress"
)

const (
	dialTimeout = 5 * time.Second // of one connection attempt
	hedgeDelay  = time.Second     // for which the first seed is tried alone

	// The timeout also limits the wait for one response, which ends a request that has no deadline.
	// The bounds are kgo's minimum and its default, after which it tries a new connection.
	minResponseTimeout = 100 * time.Millisecond
	maxResponseTimeout = 10 * time.Second
)

// Client is a connection to a cluster.
type Client struct {
	*kgo.Client
	Admin  *kadm.Client
	Target Target
	// Wording replaces the flags in advice, for a front end that has other ones. It may be nil.
	Wording *strings.Replacer

	timeout    time.Duration
	dialled    *dialer
	misrouting misrouting
	responded  bool               // a broker responded to Open
	abandon    context.CancelFunc // fails every request of the client, for good; set by Target.Client
}

// Open connects to the selected cluster. It returns once a broker responds, or with an explained
// error if none does within the timeout.
func (f *Flags) Open(ctx context.Context, options ...kgo.Opt) (*Client, error) {
	target, err := f.Target()
	if err != nil {
		return nil, err
	}
	return target.Open(ctx, f.Timeout, options...)
}

// Open is Flags.Open for a cluster that is selected already.
func (t Target) Open(ctx context.Context, timeout time.Duration, options ...kgo.Opt) (*Client, error) {
	if len(t.Seeds) > 1 {
		// kgo returns to each seed in turn, and fails some requests if that one is down. So the client
		// gets only a seed that responds, and learns the other brokers from it.
		seed, err := t.respondingSeed(ctx, timeout)
		if err != nil {
			return nil, err
		}
		options = append(slices.Clone(options), kgo.SeedBrokers(seed))
	}
	return t.open(ctx, timeout, options...)
}

// respondingSeed tries the seeds in turn. A frozen broker would use up the timeout, so after hedgeDelay
// it also tries the later ones at once. The error is that of the first attempt, which covers them all.
func (t Target) respondingSeed(ctx context.Context, timeout time.Duration) (string, error) {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	responded := make(chan string, len(t.Seeds))
	probe := func(seeds ...string) error {
		c, err := t.open(ctx, timeout, kgo.SeedBrokers(seeds...))
		if err == nil {
			c.Close()
			responded <- c.dialled.lastReached()
			cancel()
		}
		return err
	}
	for _, seed := range t.Seeds[1:] {
		attempts.Go(func() {
			select {
			case <-time.After(min(hedgeDelay, timeout/2)):
				_ = probe(seed)
			case <-ctx.Done():
			}
		})
	}
	err := probe(t.Seeds...)
	select {
	case seed := <-responded:
		return seed, nil
	default:
		return "", err
	}
}

// open tries the seeds one by one until a broker responds.
func (t Target) open(ctx context.Context, timeout time.Duration, options ...kgo.Opt) (*Client, error) {
	c, err := t.Client(timeout, options...)
	if err != nil {
		return nil, err
	}
	bounded, cancel := c.Bound(ctx)
	defer cancel()
	if err := c.Ping(bounded); err != nil {
		c.Close()
		return nil, c.Explain(err)
	}
	if err := c.CheckAdvertised(bounded); err != nil {
		c.Close()
		return nil, err
	}
	c.responded = true
	return c, nil
}

// ForCommand opens a client for a command whose requests share one timeout. The caller must call
// done unless there is an error.
func ForCommand(cmd *cobra.Command, f *Flags) (c *Client, ctx context.Context, done func(), err error) {
	c, err = f.Open(cmd.Context())
	if err != nil {
		return nil, nil, nil, err
	}
	ctx, cancel := c.Bound(cmd.Context())
	done = func() {
		cancel()
		c.Close()
	}
	return c, ctx, done, nil
}

// Client creates a client without connecting.
func (t Target) Client(timeout time.Duration, options ...kgo.Opt) (*Client, error) {
	c := &Client{Target: t, timeout: timeout}
	own, err := c.options()
	if err != nil {
		return nil, err
	}
	lifetime, abandon := context.WithCancel(context.Background())
	c.abandon = abandon
	c.Client, err = kgo.NewClient(slices.Concat(own, []kgo.Opt{kgo.WithContext(lifetime)}, options)...)
	if err != nil {
		abandon()
		return nil, err
	}
	c.Admin = kadm.NewClient(c.Client)
	return c, nil
}

// Close leaves the client's group, if that is possible within the timeout, and disconnects.
func (c *Client) Close() {
	if c.abandon != nil {
		limit := time.AfterFunc(c.timeout, c.abandon)
		defer limit.Stop()
	}
	c.Client.Close()
}

// CloseAllowingRebalance is Close for a consumer that blocks rebalances while it polls.
func (c *Client) CloseAllowingRebalance() {
	c.AllowRebalance()
	c.Close()
}

// options returns the options common to all commands. Retries are few because use is interactive.
func (c *Client) options() ([]kgo.Opt, error) {
	config, err := c.Target.Security.TLSConfig()
	if err != nil {
		return nil, err
	}
	mechanism, err := c.Target.Security.mechanism()
	if err != nil {
		return nil, err
	}
	c.dialled = &dialer{config: config, failures: map[string]error{}}
	options := []kgo.Opt{
		kgo.SeedBrokers(c.Target.Seeds...),
		kgo.ClientID("sluice"),
		kgo.Dialer(c.dialled.dial),
		kgo.RetryTimeout(c.timeout),
		kgo.RequestTimeoutOverhead(min(max(c.timeout, minResponseTimeout), maxResponseTimeout)),
		kgo.RequestRetries(5),
		kgo.DisableClientMetrics(),
		kgo.MetadataMinAge(250 * time.Millisecond),
	}
	options = append(options, c.misrouting.options()...)
	if mechanism != nil {
		options = append(options, kgo.SASL(mechanism))
	}
	return options, nil
}

// Bound returns a context with the timeout for one request. progress.Made starts it again.
func (c *Client) Bound(ctx context.Context) (context.Context, context.CancelFunc) {
	return progress.WithTimeoutCause(ctx, c.timeout, errTimeout)
}

// Timeout returns the request timeout.
func (c *Client) Timeout() time.Duration { return c.timeout }

// DialPlaintext opens a connection without TLS. A test replaces it to run commands in virtual time.
var DialPlaintext = new(net.Dialer).DialContext

// dialer records the last dial error per address, because kgo reports only a timeout.
type dialer struct {
	config *tls.Config // nil for plaintext

	rejection atomic.Pointer[string] // see Client.Rejection
	transit   atomic.Int64           // see Client.TransitTime

	mu       sync.Mutex
	failures map[string]error // by HOST:PORT
	reached  string           // the address of the latest connection; empty before the first
}

func (d *dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var conn net.Conn
	var err error
	if d.config == nil {
		conn, err = DialPlaintext(ctx, network, address)
	} else {
		conn, err = (&tls.Dialer{Config: d.config}).DialContext(ctx, network, address)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if err != nil {
		err = &dialError{address: address, err: err}
		d.failures[address] = err
		return nil, err
	}
	delete(d.failures, address)
	d.reached = address
	return &produceTap{Conn: progress.Conn(&timedConn{Conn: conn, total: &d.transit}), rejected: func(reason string) { d.rejection.CompareAndSwap(nil, &reason) }}, nil
}

func (d *dialer) lastReached() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reached
}

// failure returns a current dial error, or nil if every dialled address was reachable.
func (d *dialer) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, address := range slices.Sorted(maps.Keys(d.failures)) {
		return d.failures[address]
	}
	return nil
}

// Unreachable describes a broker that is currently unreachable, or returns "". Commands that wait
// for records print it as a warning.
func (c *Client) Unreachable() string {
	if err := c.dialled.failure(); err != nil {
		return c.Explain(err).Error()
	}
	if err := c.explainMisrouted(context.DeadlineExceeded); err != nil {
		return err.Error()
	}
	return ""
}

// dialError is a failed connection attempt.
type dialError struct {
	address string
	err     error
}

func (e *dialError) Error() string { return fmt.Sprintf("cannot connect to %s: %v", e.address, e.err) }
func (e *dialError) Unwrap() error { return e.err }
