package testctl

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/assembly"
	"sluice/broker/assembly/host"
	"sluice/broker/node"
	"sluice/internal/clock"
	"sluice/replication/fetcher"
	"sluice/replication/transport"
)

// instruments connects the controls to each run of a node.
type instruments struct{ *Controls }

// Isolated implements host.Instruments.
func (c instruments) Isolated(id int32) bool { return c.links.Isolated(id) }

// Adapt implements host.Instruments.
func (c instruments) Adapt(s *host.Slot, o *assembly.Options) {
	o.Test = node.TestHooks{Faults: &c.faults, Trace: &c.trace, NextProducerID: &c.nextProducerID, Cleared: &c.cleared}
	if c.Enabled() != nil {
		return
	}
	o.HasSnapshots = c.hasSnapshots
	o.Test.Fetching = &c.fetching
	o.Test.ExpiryClock = c.clock.Load()
	o.Test.LogTime = agedLogTime{clock.OrSystem(o.Clock), c.Controls}
	o.Test.WrapFetcher = func(client fetcher.Client) fetcher.Client { return slowClient{client, c.delays[s]} }
	if len(c.slots) > 1 {
		c.routeThroughLinks(s.ID(), o)
	}
}

func (c instruments) routeThroughLinks(id int32, o *assembly.Options) {
	listen, dial := o.Listen, o.Dial
	if dial == nil {
		dial = new(net.Dialer).DialContext
	}
	o.Dial = c.links.Dialer(id, dial)
	o.Listen = func(address string) (net.Listener, error) {
		l, err := listen(address)
		if err == nil {
			c.links.Listening(id, l.Addr().String())
		}
		return l, err
	}
}

// followerDelay is a node's setting of SlowFollower.
type followerDelay struct {
	current atomic.Pointer[delaySetting] // nil without a delay
}

type delaySetting struct {
	delay    time.Duration
	replaced chan struct{} // closed by the next set, which releases the fetches that wait
}

func (d *followerDelay) set(delay time.Duration) {
	var next *delaySetting
	if delay > 0 {
		next = &delaySetting{delay, make(chan struct{})}
	}
	previous := d.current.Swap(next)
	if previous != nil {
		close(previous.replaced)
	}
}

// slowClient holds back the responses to a follower's fetches.
type slowClient struct {
	fetcher.Client
	delay *followerDelay
}

func (c slowClient) Request(ctx context.Context, to transport.Node, request kmsg.Request) (kmsg.Response, error) {
	response, err := c.Client.Request(ctx, to, request)
	if slow := c.delay.current.Load(); slow != nil {
		select {
		case <-time.After(slow.delay):
		case <-slow.replaced:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return response, err
}
