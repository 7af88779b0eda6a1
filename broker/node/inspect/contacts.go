package inspect

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"sluice/broker/config"
	"sluice/broker/node/kraft"
	"sluice/broker/peer/noderpc"
	"sluice/internal/brief"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
)

const (
	// contactTimeout is well below the time for which doctor waits for a broker.
	contactTimeout = 2 * time.Second
	// maxPeerContacts is two, so that one broker's fault is not taken for the caller's.
	maxPeerContacts = 2
)

// Contacts opens new connections to other nodes, as the broker would after a restart.
type Contacts struct {
	Static    *config.Broker
	Image     *metadata.Image
	Voters    quorum.VoterSet
	Transport func(listener string) transport.Options
	Prove     func(broker int32) noderpc.Proof
	NowMs     func() int64
}

// Try makes all contacts at once.
func (c Contacts) Try(ctx context.Context) []report.Contact {
	ctx, cancel := context.WithTimeout(ctx, contactTimeout)
	defer cancel()
	all := slices.Concat(c.controllers(), c.peers())
	var trying sync.WaitGroup
	for i := range all {
		trying.Go(func() { c.try(ctx, &all[i]) })
	}
	trying.Wait()
	return all
}

// controllers lists every address under which this broker knows another controller.
func (c Contacts) controllers() (all []report.Contact) {
	listener := c.Static.ControllerListenerName()
	var own []string // a node never dials itself
	add := func(origin report.Origin, id int32, host string, port uint16) {
		address := net.JoinHostPort(host, strconv.Itoa(int(port)))
		switch {
		case id == c.Static.NodeID:
			own = append(own, address)
		case !slices.ContainsFunc(all, func(known report.Contact) bool { return known.ID == id && known.Address == address }):
			all = append(all, report.Contact{Origin: origin, ID: id, Address: address})
		}
	}
	for _, v := range c.Voters {
		if at, known := quorum.EndpointOf(v.Endpoints, listener); known {
			add(report.FromVoters, v.ID, at.Host, at.Port)
		}
	}
	// Nodes reach static voters at their configured addresses, whatever those advertise.
	if !kraft.Static(c.Static) {
		for registered := range c.Image.Controllers() {
			if at, known := registered.Endpoints[listener]; known {
				add(report.FromRegistration, int32(registered.ID), at.Host, at.Port)
			}
		}
	}
	for _, address := range c.Static.ControllerQuorumBootstrapServers {
		if at := slices.IndexFunc(all, func(known report.Contact) bool { return known.Address == address }); at >= 0 {
			all[at].Bootstrap = true
		} else if !slices.Contains(own, address) {
			all = append(all, report.Contact{Origin: report.FromBootstrap, ID: -1, Address: address, Bootstrap: true})
		}
	}
	return all
}

// peers lists the next brokers by ID, so that the contacts of a cluster do not grow with the square
// of its size.
func (c Contacts) peers() (all []report.Contact) {
	active := c.Image.ActiveBrokers()
	next, _ := slices.BinarySearch(active, metadata.BrokerID(c.Static.NodeID))
	for _, id := range slices.Concat(active[next:], active[:next]) {
		b, _ := c.Image.Broker(id)
		at, known := b.Endpoints[c.Static.InterBrokerListenerName]
		if known && int32(id) != c.Static.NodeID && len(all) < maxPeerContacts {
			all = append(all, report.Contact{Origin: report.FromBrokers, ID: int32(id), Address: net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))})
		}
	}
	return all
}

func (c Contacts) try(ctx context.Context, contact *report.Contact) {
	host, digits, _ := net.SplitHostPort(contact.Address) // the start has validated the bootstrap servers
	port, _ := strconv.Atoi(digits)
	listener, proof := c.Static.ControllerListenerName(), noderpc.Proof{}
	if contact.Origin == report.FromBrokers {
		listener, proof = c.Static.InterBrokerListenerName, c.Prove(contact.ID)
	}
	peer := noderpc.Peer{Client: transport.New(c.Transport(listener)), Node: transport.Node{ID: contact.ID, Host: host, Port: port}, Proof: proof}
	defer func() { _ = peer.Client.Close() }() // the result is known by then
	response, err := noderpc.Sender(peer.Request).Call(ctx, noderpc.Health, nil)
	unreachable, failed := errors.AsType[*transport.Unreachable](err)
	switch {
	case failed:
		contact.Error, contact.Rejected = Shorten(unreachable.Err.Error()), rejected(unreachable.Err)
	case errors.Is(err, context.DeadlineExceeded):
		contact.Error = "no response within " + contactTimeout.String()
	case err != nil: // Apache Kafka has responded
	case contact.Origin == report.FromBrokers: // each broker reports for itself
	case json.Unmarshal(response.Payload, &contact.Node) == nil && contact.Node != nil:
		contact.AheadMs = contact.Node.NowMs - c.NowMs()
	}
}

// rejected reports whether a connection has failed after the network had made it.
func rejected(err error) bool {
	operation, ofNetwork := errors.AsType[*net.OpError](err)
	if ofNetwork && (operation.Op == "dial" || operation.Timeout()) {
		return false
	}
	return !errors.Is(err, context.DeadlineExceeded)
}

// maxCauseBytes keeps the reports of several nodes within the limit of a config's value.
const maxCauseBytes = 400

// Shorten cuts a long error message.
func Shorten(cause string) string {
	return brief.Text(cause, maxCauseBytes)
}
