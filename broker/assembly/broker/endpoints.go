package broker

import (
	"cmp"

	"sluice/broker/addon"
	"sluice/broker/config"
)

// An endpoint is an optional HTTP API, whose address is both a field of Config and a config.
type endpoint struct {
	key, flag string
	field     func(*Config) *string
}

var endpoints = []endpoint{
	{"sluice.sqs.address", "--sqs", func(c *Config) *string { return &c.SQS }},
	{"sluice.schema.registry.address", "--schema-registry", func(c *Config) *string { return &c.SchemaRegistry }},
}

// address returns the endpoint's address, whichever source sets it.
func (e endpoint) address(c Config) string {
	given := config.Sources{Overrides: c.Overrides, Env: config.FromEnv(c.Environment), File: c.Properties}
	return cmp.Or(*e.field(&c), setting(given, e.key))
}

// SQSAddress returns the HOST:PORT of the Amazon SQS endpoint, or "" if it is off.
func (b *Broker) SQSAddress() string { return b.slot.Node().EndpointAddress(addon.SQSEndpoint) }

// SchemaRegistryURL returns the URL of the schema registry, or "" if it is off. On a broker with TLS
// the same port also serves https.
func (b *Broker) SchemaRegistryURL() string {
	if address := b.slot.Node().EndpointAddress(addon.RegistryEndpoint); address != "" {
		return "http://" + address
	}
	return ""
}
