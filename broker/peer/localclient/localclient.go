// Package localclient is the Kafka client of the services inside a node, such as the console. It
// acts as a user whom the service has authenticated, and reaches any broker.
//
// The client is franz-go's, on in-memory connections. Each request becomes a noderpc.AsUser call: a
// function call to a broker in this process, or a request on another broker's inter-broker listener.
// That broker runs it through its pipeline, under the user's ACLs and quotas. A service therefore
// needs no access rules of its own, and never dials its node's advertised address. Every API is
// available except those for logins and delegation tokens.
//
// Concurrency: Brokers is safe for concurrent use. Each open connection has one goroutine, which
// handles one request at a time.
package localclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"

	"github.com/twmb/franz-go/pkg/kgo"

	"sluice/broker/peer/noderpc"
	"sluice/internal/auth/acl"
	"sluice/internal/clock"
	"sluice/replication/transport"
)

// User is the identity under which requests run.
type User struct {
	Name               string
	TokenAuthenticated bool        // by a delegation token
	Groups             *acl.Groups // of an OAuth token
	Addr               netip.Addr  // for the hosts in ACLs; the zero value stands for 0.0.0.0
}

// Options says how a node reaches the brokers.
type Options struct {
	// InProcess returns the pipeline of a broker that runs in this process, or nil.
	InProcess func(broker int32) noderpc.Sender
	// Locate returns another broker's inter-broker listener, or why this node cannot use it.
	Locate func(broker int32) (transport.Node, error)
	// Prove returns this node's proof for a call to another broker.
	Prove func(broker int32) noderpc.Proof
	// Transport configures the connections to those listeners.
	Transport transport.Options
}

// Brokers is a node's way to all brokers. It holds connections only while it is in use.
type Brokers struct {
	options   Options
	pool      pool
	throttles throttles
}

// New returns Brokers that has no connection yet.
func New(o Options) *Brokers {
	if o.Transport.Dial == nil {
		o.Transport.Dial = new(net.Dialer).DialContext
	}
	return &Brokers{options: o, pool: pool{options: o.Transport}, throttles: throttles{clock: clock.System()}}
}

// NewClient returns a client that acts as user and first asks the seed broker. The caller must
// close it. Its connections end with ctx.
func (b *Brokers) NewClient(ctx context.Context, user User, seed int32, options ...kgo.Opt) (*kgo.Client, error) {
	if user.Name == "" {
		return nil, errors.New("a local client needs a user name")
	}
	dial := func(dialing context.Context, _, address string) (net.Conn, error) {
		broker, ok := noderpc.BrokerAt(address)
		if !ok {
			return nil, &net.OpError{Op: "dial", Err: fmt.Errorf("unknown broker address %s", address)}
		}
		// Fail here if the broker is down, so that the client tries another one.
		route := &route{brokers: b, broker: broker}
		if err := route.connect(dialing); err != nil {
			return nil, &net.OpError{Op: "dial", Err: err}
		}
		return openConn(ctx, route, user), nil
	}
	return kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(noderpc.Host(seed)), kgo.Dialer(dial), kgo.WithContext(ctx), kgo.DisableClientMetrics(),
	}, options...)...)
}

// Sender returns the means to call a broker as this node, over the same connections.
func (b *Brokers) Sender(broker int32) noderpc.Sender {
	return (&route{brokers: b, broker: broker}).send
}

// Close closes the idle connections, and each busy one when its request completes.
func (b *Brokers) Close() error {
	b.pool.close()
	return nil
}
