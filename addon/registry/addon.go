package registry

import (
	"net"
	"net/http"

	"sluice/addon/registry/schema/format"
	"sluice/addon/registry/schemas"
	"sluice/addon/registry/store"
	"sluice/addon/registry/validate"
	"sluice/broker/addon"
	"sluice/broker/peer/topiclog"
	"sluice/broker/security/audit"
	"sluice/internal/memory"
	"sluice/protocol/ext/idepoch"
	"sluice/replication/metadata"
)

// Definition is the add-on for the schema registry, and for the validation of records.
var Definition = addon.Definition{Name: "registry", Parts: partsOf}

// Addon belongs to one run of a node, and is its offer.
type Addon struct {
	host addon.Host
	node addon.Node

	// The node's start sets these, and never replaces them. They stay zero on a node that is no broker.
	broker    *addon.Broker
	log       topiclog.Log
	validator validate.Validator
	server    *Server // also nil if the endpoint is off
}

// A Mirror is the offer of an add-on that copies schemas into the registry. It names the mirror that does so,
// or returns "".
type Mirror func(*metadata.Image) string

func (a *Addon) mirror() string {
	if name := addon.Find[Mirror](a.node); name != nil {
		return name(a.host.Image())
	}
	return ""
}

func partsOf(n addon.Node) addon.Parts {
	a := &Addon{node: n, host: n.Host()}
	return addon.Parts{
		Endpoint: &addon.Endpoint{
			Address: a.host.Environment().Static.SchemaRegistryAddress(), Open: a.openServer,
			Name: "schema registry", Flag: "--schema-registry", Config: "sluice.schema.registry.address", Key: addon.RegistryEndpoint,
		},
		Open:    a.open,
		Close:   a.close,
		Schemas: &a.validator,
		Offer:   a,
	}
}

// open creates the broker's access to the schemas. It reads nothing until the server or a topic's
// validation asks, so every broker can have it.
func (a *Addon) open(b *addon.Broker) error {
	env := a.host.Environment()
	a.broker = b
	a.log = store.Partition{Partition: b.Partition(store.Topic, "schema"), Config: a.host.Config}
	schemas := store.New(a.log, env.Memory.Pool(memory.Schemas), env.Clock.NowMs, env.Log)
	a.validator = validate.Validator{Store: schemas, Schemas: format.NewCache(env.Memory)}
	return nil
}

func (a *Addon) close() error {
	a.validator.Store.Close()
	return nil
}

func (a *Addon) openServer(listener net.Listener) (_ addon.Server, err error) {
	env, w := a.host.Environment(), a.broker.Web
	a.server, err = New(listener, Options{
		Store: a.validator.Store, Schemas: a.validator.Schemas, Config: a.host.Config,
		IDEpoch:       func() idepoch.Epoch { return idepoch.Of(a.host.Image().NextProducerID()) },
		Mirror:        a.mirror,
		Authenticator: w.Authenticator, Authorizer: w.Authorizer, Audit: w.Audit, Refusals: w.Refusals, TLS: w.TLS, MaxConnections: w.MaxConnections,
		Responded: func(status int) { a.broker.Monitor.Metrics.HTTPResponded(PortName, status) },
		Memory:    env.Memory, ClusterID: a.broker.ClusterID, Version: env.Version, Log: env.Log,
	})
	return a.server, err
}

// Log returns the log of _schemas, once the add-on is open.
func (a *Addon) Log() topiclog.Log { return a.log }

// Client returns a client within the process that acts as a user, or nil if the endpoint is off. The
// node must serve clients.
func (a *Addon) Client(user audit.Actor) (*schemas.Client, error) {
	if a.server == nil {
		return nil, nil
	}
	return schemas.New(schemas.Options{URL: "http://localhost", HTTP: &http.Client{Transport: a.server.Transport(user)}})
}
