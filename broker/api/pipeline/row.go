package pipeline

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/peer/noderpc"
)

// ListenerKind is a set of kinds of listeners.
type ListenerKind uint8

const (
	BrokerListener     ListenerKind = 1 << iota // for clients and other brokers
	ControllerListener                          // named in controller.listener.names
)

// Row is one API.
type Row struct {
	Key        int16
	Name       string
	Min, Max   int16               // versions served, inclusive
	Listeners  ListenerKind        // that serve it
	NewRequest func() kmsg.Request // allocates the handler's request type
	call       func(*Context, kmsg.Request) Reply
	response   responseRule
	// onBrokers and onControllers are the rights that the API requires. With an authorizer, it is refused
	// if they are missing.
	onBrokers, onControllers AccessRule

	// Forward makes a broker send the request to the active controller in an Envelope. The same row
	// handles it there.
	Forward bool
	// FromEnvelope allows the request inside an Envelope.
	FromEnvelope bool
	// overlaps lets the request start while earlier ones on its connection are pending.
	overlaps bool
	// failed builds the response for a request-level error.
	failed func(request kmsg.Request, code int16, message *string) kmsg.Response
}

// NewRow creates a row. The handler receives only its own request type, in versions min to max.
// Taking the type from the handler instead of kmsg.RequestForKey lets the linker drop unsupported
// APIs.
func NewRow[T any, Q interface {
	*T
	kmsg.Request
	Default()
}](key kmsg.Key, min, max int16, handler func(*Context, Q) Reply, response responseRule) Row {
	return Row{
		Key: int16(key), Name: key.Name(), Min: min, Max: max,
		Listeners: BrokerListener, response: response,
		NewRequest: func() kmsg.Request {
			request := Q(new(T))
			request.Default()
			return request
		},
		failed: Failed,
		call: func(c *Context, request kmsg.Request) Reply {
			return handler(c, request.(Q))
		},
	}
}

// On sets the listener kinds that serve the row.
func (r Row) On(listeners ListenerKind) Row {
	r.Listeners = listeners
	return r
}

// Requiring sets the rights that the API requires on each kind of listener.
func (r Row) Requiring(onBrokers, onControllers AccessRule) Row {
	r.onBrokers, r.onControllers = onBrokers, onControllers
	return r
}

// Named names a row whose key kmsg does not know.
func (r Row) Named(name string) Row {
	r.Name = name
	return r
}

// Enveloped allows the request inside an Envelope.
func (r Row) Enveloped() Row {
	r.FromEnvelope = true
	return r
}

// Pipelined exempts an API from waiting for the earlier requests of its connection. That suits
// requests whose throughput matters and whose response reports only their own outcome.
func (r Row) Pipelined() Row {
	r.overlaps = true
	return r
}

// Forwarded marks an API that only the active controller handles. failed builds error responses
// that need more than a top-level code.
func (r Row) Forwarded(failed func(request kmsg.Request, code int16, message *string) kmsg.Response) Row {
	r = r.On(BrokerListener | ControllerListener).Enveloped()
	r.Forward = true
	if failed != nil {
		r.failed = failed
	}
	return r
}

// index finds rows by API key. NodeCall's is at privateKeySlot.
type index []*Row

// indexRows builds the index for one listener kind.
func indexRows(rows []Row, kind ListenerKind) index {
	table := make(index, privateKeySlot+1)
	for i := range rows {
		if rows[i].Listeners&kind != 0 {
			table[min(rows[i].Key, privateKeySlot)] = &rows[i]
		}
	}
	return table
}

// find returns nil for a key that has no row, or is not Kafka's.
func (t index) find(key int16) *Row {
	if key < 0 || key > kmsg.MaxKey {
		return nil
	}
	return t[key]
}

// findOrPrivate is find, and also knows NodeCall.
func (t index) findOrPrivate(key int16) *Row {
	if key == noderpc.Key.Int16() {
		return t[privateKeySlot]
	}
	return t.find(key)
}

// Served returns Kafka's APIs of this listener, with the versions that it can serve now.
func (h *Pipeline) Served() (keys []kmsg.ApiVersionsResponseApiKey) {
	for _, r := range h.table[:privateKeySlot] {
		if r != nil && h.maxVersion(r) >= r.Min {
			keys = append(keys, kmsg.ApiVersionsResponseApiKey{ApiKey: r.Key, MinVersion: r.Min, MaxVersion: h.maxVersion(r)})
		}
	}
	return keys
}
