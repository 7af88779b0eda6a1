package nodedisk

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/peer/noderpc"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
	"sluice/storage/vfs"
)

const (
	connectTimeout = 5 * time.Second
	// answerTimeout allows for reading the end of every log from a cold disk.
	answerTimeout = 2 * time.Minute
)

// An address is a listener on which a node may serve calls.
type address struct {
	listener string
	host     string
	port     int
}

func (a address) String() string { return net.JoinHostPort(a.host, strconv.Itoa(a.port)) }

// members are the addresses of the nodes, by id. metadata.NoBroker has those whose node is
// unknown.
type members map[metadata.BrokerID][]address

// members lists the voters and the registered nodes. A controller listener comes first, because it is
// also served while the node waits for a quorum.
func (n Node) members(image *metadata.Image, voters quorum.VoterSet) members {
	all, controllers := members{}, n.Config.ControllerListenerName()
	add := func(id metadata.BrokerID, a address) {
		if !slices.Contains(all[id], a) {
			all[id] = append(all[id], a)
		}
	}
	for _, v := range voters {
		all[metadata.BrokerID(v.ID)] = nil
		if at, known := quorum.EndpointOf(v.Endpoints, controllers); known {
			add(metadata.BrokerID(v.ID), address{controllers, at.Host, int(at.Port)})
		}
	}
	for c := range image.Controllers() {
		if at, known := c.Endpoints[controllers]; known {
			add(c.ID, address{controllers, at.Host, int(at.Port)})
		}
	}
	for b := range image.Brokers() {
		// A node without the broker role need not know which listener the brokers use among themselves.
		listeners := slices.Sorted(maps.Keys(b.Endpoints))
		if n.Config.IsBroker && slices.Contains(listeners, n.Config.InterBrokerListenerName) {
			listeners = []string{n.Config.InterBrokerListenerName}
		}
		for _, name := range listeners {
			add(b.ID, address{name, b.Endpoints[name].Host, int(b.Endpoints[name].Port)})
		}
	}
	return all
}

// knownMembers lists the nodes that the own metadata or the configuration names.
func (n Node) knownMembers() (members, error) {
	all, _, err := n.readMembers(nil)
	return all, err
}

// readMembers is knownMembers for the given metadata log, or for this node's if that is nil. It also returns the
// voters.
func (n Node) readMembers(log controller.LogFiles) (members, quorum.VoterSet, error) {
	o, err := n.optionsWith(log)
	if err != nil {
		return nil, nil, err
	}
	image, voters := controller.ReadMembers(o)
	all := n.members(image, voters)
	for _, server := range o.BootstrapServers {
		if a, valid := n.parseAddress(server); valid { // the start reports an invalid one
			all[metadata.NoBroker] = append(all[metadata.NoBroker], a)
		}
	}
	return all, voters, nil
}

// optionsWith returns the controller options for a metadata log in memory, or for this node's if log is nil.
func (n Node) optionsWith(log controller.LogFiles) (controller.Options, error) {
	o, err := n.controllerOptions()
	if err != nil || log == nil {
		return o, err
	}
	o.FS = vfs.NewMem()
	_, err = log.Install(o.FS, o.Dir)
	return o, err
}

// parseAddress reads the HOST:PORT of a controller listener.
func (n Node) parseAddress(text string) (a address, valid bool) {
	host, digits, err := net.SplitHostPort(text)
	port, portErr := strconv.Atoi(digits)
	return address{n.Config.ControllerListenerName(), host, port}, err == nil && portErr == nil
}

// askAll asks all other members at once. It returns the reports, and why each other member has sent none.
func (n Node) askAll(ctx context.Context, all members, q query) (reports map[metadata.BrokerID]*Report, silent map[metadata.BrokerID]error) {
	reports, silent = map[metadata.BrokerID]*Report{}, map[metadata.BrokerID]error{}
	var mu sync.Mutex // guards both
	var asking sync.WaitGroup
	ask := func(id metadata.BrokerID, addresses []address) {
		r, err := n.askFirst(ctx, id, addresses, q)
		mu.Lock()
		defer mu.Unlock()
		switch {
		case err != nil && id != metadata.NoBroker:
			silent[id] = err
		case err == nil && r.Node != n.id():
			reports[r.Node] = r
		}
	}
	for id, addresses := range all {
		if id == n.id() {
			continue
		}
		if id != metadata.NoBroker {
			asking.Go(func() { ask(id, addresses) })
			continue
		}
		for _, a := range addresses {
			asking.Go(func() { ask(id, []address{a}) })
		}
	}
	asking.Wait()
	maps.DeleteFunc(silent, func(id metadata.BrokerID, _ error) bool { return reports[id] != nil })
	return reports, silent
}

// askFirst returns the first report that one of a node's addresses gives, or else the last error.
func (n Node) askFirst(ctx context.Context, id metadata.BrokerID, addresses []address, q query) (r *Report, err error) {
	err = errors.New("it has no known address")
	for _, a := range addresses {
		r, err = n.ask(ctx, id, a, q)
		// A later address would only hide that answer.
		if err == nil || errors.Is(err, kerr.InconsistentClusterID) {
			break
		}
	}
	return r, err
}

// call connects to a node for the time of one exchange.
func (n Node) call(ctx context.Context, id metadata.BrokerID, a address, exchange func(context.Context, noderpc.Sender) error) error {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()
	client := transport.New(transport.Options{
		ClientID: fmt.Sprintf("broker-%d-survey", n.id()), Dial: n.Dialer(a.listener), ConnectTimeout: connectTimeout, Log: n.Log,
	})
	defer func() { _ = client.Close() }() // nothing is in flight
	return exchange(ctx, noderpc.Peer{Client: client, Node: a.node(id)}.Request)
}

func (a address) node(id metadata.BrokerID) transport.Node {
	return transport.Node{ID: int32(id), Host: a.host, Port: a.port}
}

func (n Node) ask(ctx context.Context, id metadata.BrokerID, a address, q query) (*Report, error) {
	var r Report
	err := n.call(ctx, id, a, func(ctx context.Context, to noderpc.Sender) error { return to.CallJSON(ctx, noderpc.Survey, q, &r) })
	switch {
	case errors.Is(err, kerr.UnsupportedVersion):
		return nil, fmt.Errorf("%s is Kafka or a listener for clients", a.node(id))
	case err != nil:
		return nil, err
	case id != metadata.NoBroker && r.Node != id:
		return nil, fmt.Errorf("node %d listens at %s", r.Node, a)
	}
	r.answeredAt = a
	return &r, nil
}
