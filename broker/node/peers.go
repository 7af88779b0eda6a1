package node

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/backend"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/noderpc"
	"sluice/replication/metadata"
	"sluice/replication/transport"
)

// peerClientID returns the client ID of this node's connections for one use. Other nodes recognize
// a node by this form, and reserve request memory for "pulses" and the uses that begin with "transaction-".
func (n *Node) peerClientID(use string) string {
	return fmt.Sprintf("broker-%d-%s", n.static.NodeID, use)
}

// peers sends this node's own requests to other brokers. Each component has its own connections,
// because a slow response delays all later ones on the same connection.
type peers struct {
	client  *transport.Client
	address func(metadata.BrokerID) (transport.Node, bool)
	prove   func(broker int32) noderpc.Proof
}

var _ backend.Peers = peers{}

// deadLetters is the one use whose requests append records.
const deadLetters = "dead-letters"

func (n *Node) newPeers(use string) peers {
	client := transport.New(n.transportOptions(n.peerClientID(use), n.static.InterBrokerListenerName))
	n.closers = append(n.closers, client.Close)
	n.peerClients.add(client, use != deadLetters)
	return peers{client: client, address: n.brokerAddress, prove: n.prove}
}

// prove returns this node's proof for a call to a broker.
func (n *Node) prove(broker int32) noderpc.Proof {
	return noderpc.Prove(n.controller.Image(), n.nodeID(), metadata.BrokerID(broker))
}

// Request implements backend.Peers.
func (p peers) Request(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	node, ok := p.address(to)
	if !ok {
		return nil, fmt.Errorf("broker %d has no registered inter-broker endpoint", to)
	}
	return noderpc.Peer{Client: p.client, Node: node, Proof: p.prove(node.ID)}.Request(ctx, request)
}

// anyBroker is a backend.Peers that also reaches this broker, without a connection. It must only be
// used once the broker serves clients, because the handlers exist only from then on.
type anyBroker struct {
	self   metadata.BrokerID
	local  *dispatcher
	remote backend.Peers
}

func (n *Node) newBrokers(use string) anyBroker {
	return anyBroker{self: n.nodeID(), local: n.clients.handlers, remote: n.newPeers(use)}
}

// Request implements backend.Peers.
func (a anyBroker) Request(ctx context.Context, to metadata.BrokerID, request kmsg.Request) (kmsg.Response, error) {
	if to == a.self {
		return a.local.send(ctx, request)
	}
	return a.remote.Request(ctx, to, request)
}

// send is the noderpc.Sender of a broker in this process.
func (d *dispatcher) send(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	var response kmsg.Response
	done := make(chan error, 1)
	d.Answer(ctx, request, func(body []byte, err error) {
		response = request.ResponseKind()
		if err == nil {
			err = response.ReadFrom(body)
		}
		done <- err
	})
	select {
	case err := <-done:
		return response, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// newLocalClients returns the way to the brokers for the services that act for a user.
func (n *Node) newLocalClients() *localclient.Brokers {
	return localclient.New(localclient.Options{
		InProcess: n.brokerInProcess, Locate: n.locateBroker, Prove: n.prove,
		Transport: n.transportOptions(n.peerClientID("local-client"), n.static.ConsoleListenerName()),
	})
}

func (n *Node) brokerInProcess(id int32) noderpc.Sender {
	for _, node := range append([]*Node{n}, n.options.Neighbours()...) { // n is no neighbour until it has started
		if node.ID() == id && node.Serving() == nil && node.role != nil {
			return node.clients.handlers.send
		}
	}
	return nil
}

// locateBroker is brokerAddress for any node: a controller has no inter-broker listener itself.
func (n *Node) locateBroker(id int32) (transport.Node, error) {
	registered, ok := n.controller.Image().Broker(metadata.BrokerID(id))
	if !ok {
		return transport.Node{}, fmt.Errorf("broker %d is not registered", id)
	}
	listener := n.static.ConsoleListenerName()
	at, ok := registered.Endpoints[listener]
	switch {
	case !ok:
		return transport.Node{}, fmt.Errorf("broker %d has no listener %s: check this node's inter.broker.listener.name", id, listener)
	case n.role == nil && at.SecurityProtocol != 0:
		return transport.Node{}, fmt.Errorf("a controller has no credentials for listener %s: open the console of a broker", listener)
	}
	return transport.Node{ID: id, Host: at.Host, Port: int(at.Port)}, nil
}
