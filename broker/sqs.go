package broker

import (
	"cmp"

	"sluice/broker/config"
)

const sqsAddressKey = "sluice.sqs.address"

// sqsAddress returns the address of the SQS endpoint, whichever source sets it.
func (c Config) sqsAddress() string {
	given := config.Sources{Overrides: c.Overrides, Env: config.FromEnv(c.Environment), File: c.Properties}
	return cmp.Or(c.SQS, setting(given, sqsAddressKey))
}

// SQSAddress returns the HOST:PORT of the Amazon SQS endpoint, or "" if it is off.
func (b *Broker) SQSAddress() string { return b.slot.Node().SQSAddress() }
