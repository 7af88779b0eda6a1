package sim

import (
	"errors"
	"fmt"
	"slices"
	"syscall"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// links decides which messages arrive. Clients (node 0) suffer loss and delay, but no partitions.
type links struct {
	cut         map[link]bool
	loss, twice float64
	rejected    map[link]bool // a firewall refuses the connections
	blocked     map[port]bool // a firewall drops the connections
	punctual    bool          // no message is late
	latencyMs   int64         // added to every message
	// closed has the links on which a request has timed out. If it is nil, a request needs no connection.
	closed map[link]bool
	// observe is called for each response that a node sends. May be nil.
	observe func(by listenerKind, request kmsg.Request, responseBytes int)
}

// link is one direction between two nodes.
type link struct{ from, to int }

// port is one listener at the end of a link.
type port struct {
	link
	by listenerKind
}

// delay returns a message's latency. Some are late, and so arrive out of order.
func (w *world) delay() int64 {
	if !w.links.punctual && w.random.IntN(50) == 0 {
		return w.links.latencyMs + w.between(0, 300)
	}
	return w.links.latencyMs + w.between(0, 3)
}

// send sends a node's message, which is delayed or lost. A crashed node sends nothing.
func (w *world) send(l link, arrive func()) {
	if l.from == 0 || !w.nodes[l.from-1].dead() {
		w.carry(l, arrive)
	}
}

// carry delays or drops a message. A node's messages to itself arrive immediately.
func (w *world) carry(l link, arrive func()) {
	switch {
	case l.from == l.to:
		w.after(0, arrive)
	case w.links.cut[l] || w.chance(w.links.loss):
	default:
		w.after(w.delay(), func() {
			if !w.links.cut[l] {
				arrive()
			}
		})
	}
}

// Errors of requests.
var (
	errReset    = errors.New("connection reset")
	errTimedOut = errors.New("timed out")
	errRefused  = error(syscall.ECONNREFUSED)
)

// A listenerKind is the listener that receives a request.
type listenerKind int8

const (
	viaBroker     listenerKind = iota // the listener for clients and brokers
	viaController                     // the controller listener
)

// request sends an encoded request to a node and returns the encoded response. answered is called
// once, by the timeout at the latest. The network may duplicate a request, and then drops the
// duplicate's response.
func (w *world) request(from int, to *node, by listenerKind, request kmsg.Request, timeoutMs int64, answered func(kmsg.Response, error)) {
	done := false
	answer := func(response kmsg.Response, err error) {
		if !done {
			done = true
			answered(response, err)
		}
	}
	if request.GetVersion() == 0 { // the newest
		request.SetVersion(request.MaxVersion())
	}
	key, version, wire := request.Key(), request.GetVersion(), request.AppendTo(nil)
	there, back := link{from, to.id}, link{to.id, from}
	arrive := func(first bool) {
		if !to.up || w.links.rejected[there] || by == viaBroker && to.pulses != nil && to.pulses.shut {
			if first {
				w.carry(back, func() { answer(nil, errRefused) }) // by its operating system
			}
			return
		}
		if first {
			to.inFlight = append(slices.DeleteFunc(to.inFlight, func(r inFlight) bool { return *r.done }),
				inFlight{&done, by, func() { w.carry(back, func() { answer(nil, errReset) }) }})
		}
		to.turn(to.life, func() {
			arrived := kmsg.RequestForKey(key)
			arrived.SetVersion(version)
			if err := arrived.ReadFrom(slices.Clone(wire)); err != nil { // the receiver may modify it
				w.fail("messages can be read", "%T version %d: %v", arrived, version, err)
			}
			to.serve(by, arrived, func(body []byte, err error) {
				if !first {
					return
				}
				if w.links.observe != nil {
					w.links.observe(by, request, len(body))
				}
				w.send(back, func() {
					if err != nil {
						answer(nil, err)
						return
					}
					response := request.ResponseKind()
					response.SetVersion(version)
					if err := response.ReadFrom(body); err != nil {
						w.fail("messages can be read", "%T version %d: %v", response, version, err)
					}
					answer(response, nil)
				})
			})
		})
	}
	if w.links.connect(there, back) && !w.links.blocked[port{there, by}] {
		w.send(there, func() { arrive(true) })
		if from != to.id && w.chance(w.links.twice) {
			w.after(w.between(0, 600), func() { w.send(there, func() { arrive(false) }) })
		}
	}
	w.after(timeoutMs, func() {
		if !done && w.links.closed != nil {
			w.links.closed[there] = true
		}
		answer(nil, errTimedOut)
	})
}

// connect reports whether a request has a connection. A timeout closes it, and a new one needs both directions.
// Otherwise a node that hears nobody could deliver any number of heartbeats.
func (l *links) connect(there, back link) bool {
	if !l.cut[back] {
		delete(l.closed, there)
	}
	return !l.closed[there]
}

// inFlight is a request that has reached a node.
type inFlight struct {
	done  *bool
	by    listenerKind
	reset func()
}

// resetConnections fails a node's unanswered requests, as its host does when the process is killed.
func (w *world) resetConnections(n *node) {
	for _, r := range n.inFlight {
		r.reset()
	}
	n.inFlight = nil
}

// resetBrokerConnections fails the unanswered requests on a node's broker listener.
func (w *world) resetBrokerConnections(n *node) {
	for _, r := range n.inFlight {
		if r.by == viaBroker {
			r.reset()
		}
	}
}

func (w *world) node(id int32) (*node, error) {
	if id < 1 || int(id) > len(w.nodes) {
		return nil, fmt.Errorf("there is no node %d", id)
	}
	return w.nodes[id-1], nil
}
