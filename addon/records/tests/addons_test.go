package tests

import (
	"sluice/addon/fixture"
	"sluice/addon/registry"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{registry.Definition, fixture.Definition}
}
