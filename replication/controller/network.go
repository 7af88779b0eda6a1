package controller

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/internal/progress"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// A Network sends a controller's requests asynchronously and reports results through callbacks.
type Network interface {
	// Ask sends a quorum request at minVersion or later. answered is called once, never inline.
	// Before that, arriving may be called while a large response is on its way.
	Ask(to transport.Node, request kmsg.Request, minVersion int16, arriving func(), answered func(kmsg.Response, error))
	// Probe calls gone if every listener of a broker refuses connections. It does not take longer
	// than probeIntervalMs.
	Probe(broker metadata.SilentBroker, gone func())
	// Close aborts requests in flight. No callback runs after it returns.
	Close()
}

// tcpNetwork is the production Network. Fetches use separate connections, so that long polls block no
// other request.
type tcpNetwork struct {
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
	dial     func(ctx context.Context, network, address string) (net.Conn, error) // for probes
	fetching *transport.Client
	asking   *transport.Client
	timeout  time.Duration
	running  sync.WaitGroup
}

// maxResponseBytes bounds Fetch and FetchSnapshot responses, which may exceed
// controller.quorum.fetch.max.bytes to carry a whole batch.
const maxResponseBytes = maxBatchBytes + 64<<20

func newTCPNetwork(o Options) *tcpNetwork {
	n := &tcpNetwork{dial: o.DialProbe, timeout: time.Duration(o.Timing.RequestTimeoutMs) * time.Millisecond}
	if n.dial == nil {
		n.dial = o.Dial
	}
	if n.dial == nil {
		n.dial = new(net.Dialer).DialContext
	}
	n.ctx, n.cancel = context.WithCancel(context.Background())
	to := transport.Options{
		ClientID: fmt.Sprintf("raft-client-%d", o.Machine.NodeID), Dial: o.Dial, MaxResponseBytes: maxResponseBytes, ConnectTimeout: n.timeout, Log: o.Log,
		Connecting: o.Connecting,
	}
	n.fetching, n.asking = transport.New(to), transport.New(to)
	return n
}

func (n *tcpNetwork) Close() {
	n.cancel()
	_ = n.fetching.Close() // cannot fail
	_ = n.asking.Close()
	n.running.Wait()
}

// errNoAddress fails a request to a voter with no known address.
var errNoAddress = errors.New("the voter's address is unknown")

func (n *tcpNetwork) Ask(to transport.Node, request kmsg.Request, minVersion int16, arriving func(), answered func(kmsg.Response, error)) {
	n.running.Go(func() {
		if to.Host == "" {
			answered(nil, errNoAddress)
			return
		}
		client := n.asking
		if request.Key() == int16(kmsg.Fetch) || request.Key() == int16(kmsg.FetchSnapshot) {
			client = n.fetching
		}
		ctx, cancel := progress.WithTimeout(progress.Notify(n.ctx, arriving), n.timeout)
		defer cancel()
		answered(client.RequestAtLeast(ctx, to, request, minVersion))
	})
}

func (n *tcpNetwork) Probe(broker metadata.SilentBroker, gone func()) {
	n.running.Go(func() {
		ctx, cancel := context.WithTimeout(n.ctx, probeIntervalMs*time.Millisecond)
		defer cancel()
		for _, e := range broker.Endpoints {
			conn, err := n.dial(ctx, "tcp", net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
			if err == nil {
				_ = conn.Close() // nothing was sent
				return
			}
			if !transport.Refused(err) {
				return
			}
		}
		if len(broker.Endpoints) > 0 {
			gone()
		}
	})
}
