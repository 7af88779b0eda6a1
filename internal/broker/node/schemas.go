package node

import (
	"crypto/tls"

	"sluice/internal/addon/mirror/mirroring"
	"sluice/internal/addon/registry"
	"sluice/internal/addon/registry/schema/format"
	"sluice/internal/addon/registry/store"
	"sluice/internal/addon/registry/validate"
	"sluice/internal/contract/idepoch"
)

// openSchemas creates the broker's access to the schemas. It reads nothing until the registry or a
// topic's validation asks, so every broker can have it.
func (n *Node) openSchemas() {
	n.schemaLog = store.Partition{Partition: n.newPartition(store.Topic, "schema"), Config: n.settings.Broker}
	n.schemas = &validate.Validator{Store: store.New(n.schemaLog, n.clock.NowMs, n.log), Schemas: format.NewCache(n.memory)}
	n.closers = append(n.closers, func() error {
		n.schemas.Store.Close()
		return nil
	})
}

var registryEndpoint = endpoint{name: "schema registry", flag: "--schema-registry", config: "sluice.schema.registry.address"}

// openRegistry creates the schema registry on the listener that bindEndpoints has bound, if any.
func (n *Node) openRegistry() (err error) {
	if n.registryListener == nil {
		return nil
	}
	n.registry, err = registry.New(n.registryListener, registry.Options{
		Store: n.schemas.Store, Schemas: n.schemas.Schemas, Config: n.settings.Broker,
		IDEpoch:       func() idepoch.Epoch { return idepoch.Of(n.controller.Image().NextProducerID()) },
		Mirror:        func() string { return mirroring.RegistryMirror(n.controller.Image()) },
		Authenticator: n.sasl, Authorizer: n.authorizer, Audit: n.audit,
		TLS:            func(name string) *tls.Config { return n.tls.Admin(n.static, name) },
		MaxConnections: maxEndpointConnections(),
		Memory:         n.memory,
		Responded:      func(status int) { n.metrics.HTTPResponded(registry.PortName, status) },
		ClusterID:      n.clusterID, Version: n.options.Version, Log: n.log,
	})
	if err != nil {
		return err
	}
	n.closeEndpoint(n.registry)
	return nil
}

// SchemaRegistry returns the node's schema registry, or nil if it is off or the node has not started.
func (n *Node) SchemaRegistry() *registry.Server {
	if !n.Started() {
		return nil
	}
	return n.registry
}

// SchemaRegistryAddress returns the HOST:PORT of the schema registry, or "" if it is off.
func (n *Node) SchemaRegistryAddress() string {
	if n.registryListener == nil {
		return ""
	}
	return dialable(n.registryListener.Addr())
}
