package tests

import (
	"sluice/addon/registry"
	"sluice/addon/setup/initial"
	"sluice/addon/sqs"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{sqs.Definition, registry.Definition, initial.Definition}
}
