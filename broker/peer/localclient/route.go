package localclient

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
	"sluice/replication/transport"
)

// A route sends calls to one broker. Each call borrows a connection for itself, because a slow
// response would delay the ones behind it. Only a route that is never pinned may be shared.
type route struct {
	brokers *Brokers
	broker  int32
	// pinned carries all calls from pin until close. It is nil at other times.
	pinned *transport.Client
}

// connect checks that the broker can be reached.
func (r *route) connect(ctx context.Context) error {
	if r.inProcess() != nil {
		return nil
	}
	return r.borrow(func(peer noderpc.Peer) error {
		if _, connected := peer.Client.MaxVersion(r.broker, kmsg.ApiVersions.Int16()); connected {
			return nil
		}
		_, err := peer.Request(ctx, &kmsg.ApiVersionsRequest{Version: 2}) // the last without mandatory fields
		return err
	})
}

// send is a noderpc.Sender.
func (r *route) send(ctx context.Context, request kmsg.Request) (response kmsg.Response, err error) {
	if send := r.inProcess(); send != nil {
		return send(ctx, request)
	}
	err = r.borrow(func(peer noderpc.Peer) error {
		response, err = peer.Request(ctx, request)
		return err
	})
	return response, err
}

func (r *route) inProcess() noderpc.Sender { return r.brokers.options.InProcess(r.broker) }

// borrow runs use with a connection that nothing else uses meanwhile.
func (r *route) borrow(use func(noderpc.Peer) error) error {
	node, err := r.brokers.options.Locate(r.broker)
	if err != nil {
		return err
	}
	peer := noderpc.Peer{Client: r.pinned, Node: node, Proof: r.brokers.options.Prove(r.broker)}
	if r.pinned != nil {
		return use(peer)
	}
	peer.Client = r.brokers.pool.take(r.broker)
	if err := use(peer); err != nil {
		_ = peer.Client.Close() // this ends a request that the broker still works on
		return err
	}
	r.brokers.pool.put(r.broker, peer.Client)
	return nil
}

// pin keeps one connection for the rest of the route's life.
func (r *route) pin() {
	if r.pinned == nil && r.inProcess() == nil {
		r.pinned = r.brokers.pool.take(r.broker)
	}
}

// close closes the pinned connection, so that the broker frees what belongs to it.
func (r *route) close() {
	if r.pinned != nil {
		_ = r.pinned.Close()
		r.pinned = nil
	}
}
