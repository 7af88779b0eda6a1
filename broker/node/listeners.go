package node

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"sluice/broker/api"
	"sluice/broker/config"
	"sluice/broker/node/kraft"
	"sluice/broker/node/listener"
	"sluice/broker/server"
	"sluice/internal/memory"
	"sluice/storage/logdir"
)

// A listenerGroup is the server and handlers of either the client or the controller listeners.
type listenerGroup struct {
	server   *server.Server
	handlers *dispatcher
}

// bind binds the listeners before recovery, so that an address conflict fails fast. If the start
// may be slow it releases the client ports again: a refused client tries another node, whereas an
// accepted one would wait.
func (n *Node) bind() error {
	clients, controllers := listener.Configs(n.static, n.options.MemoryNetwork)
	n.tls.Secure(clients)
	n.tls.Secure(controllers)
	n.boundHosts = map[string][]string{}
	var err error
	if len(controllers) > 0 {
		n.peers, err = n.bindGroup(controllers, n.options.Listen, memory.ControllerRequests, nil)
		if err != nil {
			return err
		}
	}
	if n.static.IsBroker {
		gate := listener.NewGate(n.options.Listen)
		f, err := n.bindGroup(clients, gate.Listen, memory.Requests, n.quotas.ThrottleIP)
		if err != nil {
			return err
		}
		if !startsImmediately(n.static, n.dirs) {
			f.server.Release()
		}
		n.role = &role{clients: f, gate: gate}
	}
	return nil
}

func (n *Node) bindGroup(
	listeners []server.ListenerConfig, listen func(string) (net.Listener, error), share memory.Share, throttleIP func(string) time.Duration,
) (listenerGroup, error) {
	f := listenerGroup{handlers: &dispatcher{}}
	f.server = server.New(server.Options{
		Dispatcher: f.handlers, Listeners: listeners, Listen: listen,
		Limits:           listener.Limits(n.settings.Broker()),
		ConnectionMemory: n.memory.Pool(memory.Connections), RequestMemory: n.memory.Pool(share),
		Log: n.log, Observer: n.metrics, ThrottleIP: throttleIP,
	})
	if err := f.listen(); err != nil {
		return listenerGroup{}, err
	}
	n.closers = append(n.closers, f.closeConnections)
	for _, l := range listeners {
		for _, address := range f.server.Addrs(l.Name) {
			host, _, _ := net.SplitHostPort(address.String())
			n.boundHosts[l.Name] = append(n.boundHosts[l.Name], host)
		}
	}
	return f, nil
}

func (f listenerGroup) listen() error {
	err := f.server.Listen()
	if errors.As(err, new(*server.AddressInUse)) {
		return fmt.Errorf("%w: stop that program, or choose another address with --listen HOST:PORT or the listeners config", err)
	}
	return err
}

// closeConnections closes the remaining connections without draining them.
func (f listenerGroup) closeConnections() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := f.server.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// startsImmediately reports whether the start waits for neither other nodes nor log recovery. Early
// clients are then served sooner from the accept queue than after a reconnect.
func startsImmediately(c *config.Broker, dirs logdir.Dirs) bool {
	voters, _ := kraft.Members(c)
	return len(voters) == 1 && voters[0].ID == c.NodeID && !hasCrashed(dirs)
}

// hasCrashed reports whether the last run has left logs without a clean shutdown. A new directory has no
// marker of one either, but nothing to recover or to have lost.
func hasCrashed(dirs logdir.Dirs) bool {
	return slices.ContainsFunc(dirs, func(d *logdir.Dir) bool { return !d.CleanShutdown() && len(d.Partitions()) > 0 })
}

// dispatcher lets a server bind before its handlers exist. Handlers is set before Serve is called.
type dispatcher struct{ *api.Handlers }

var (
	_ server.Orderer          = dispatcher{}
	_ server.OversizeWatcher  = dispatcher{}
	_ server.RejectionWatcher = dispatcher{}
)

// Address returns the HOST:PORT of the first client listener, or "" on a controller-only node.
func (n *Node) Address() string { return n.address(false) }

// ControllerAddress returns the HOST:PORT of the first controller listener, or "" if there is none.
func (n *Node) ControllerAddress() string { return n.address(true) }

// BoundHosts returns the IP addresses of each listener, also while its ports are released. The result
// must not be modified.
func (n *Node) BoundHosts() map[string][]string { return n.boundHosts }

func (n *Node) address(controller bool) string {
	for _, l := range n.static.Listeners {
		if addrs := n.bound(l.Name); l.Controller == controller && len(addrs) > 0 {
			_, port, _ := net.SplitHostPort(addrs[0].String())
			host := l.Host
			if l.Wildcard() {
				host = "localhost"
			}
			return net.JoinHostPort(host, port)
		}
	}
	return ""
}

func (n *Node) listenerGroups() []listenerGroup {
	var listenerGroups []listenerGroup
	if n.peers.server != nil {
		listenerGroups = append(listenerGroups, n.peers)
	}
	if n.role != nil {
		listenerGroups = append(listenerGroups, n.clients)
	}
	return listenerGroups
}

// bound returns the bound addresses of a listener.
func (n *Node) bound(listener string) []net.Addr {
	for _, f := range n.listenerGroups() {
		if addrs := f.server.Addrs(listener); len(addrs) > 0 {
			return addrs
		}
	}
	return nil
}

// advertised returns the advertised listeners with their bound ports.
func (n *Node) advertised() []config.Listener {
	return n.withBoundPorts(n.static.AdvertisedListeners)
}

// withBoundPorts returns a copy of listeners in which port 0 is replaced by the bound port.
func (n *Node) withBoundPorts(listeners []config.Listener) []config.Listener {
	listeners = slices.Clone(listeners)
	for i, l := range listeners {
		if addrs := n.bound(l.Name); l.Port == 0 && len(addrs) > 0 {
			if _, port, err := net.SplitHostPort(addrs[0].String()); err == nil {
				listeners[i].Port, _ = strconv.Atoi(port)
			}
		}
	}
	return listeners
}

// liveAdvertised returns a getter for the advertised listeners that follows dynamic changes; see
// sluice.dynamic.advertised.listeners. The listeners must be bound.
func (n *Node) liveAdvertised() func() []config.Listener {
	settings, static, bound := n.settings, n.static.AdvertisedListeners, n.advertised()
	return func() []config.Listener {
		if current := settings.Broker().AdvertisedListeners; !slices.Equal(current, static) {
			return current
		}
		return bound
	}
}
