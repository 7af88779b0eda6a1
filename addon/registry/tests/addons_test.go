package tests

import (
	"sluice/addon/bucket"
	"sluice/addon/registry"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{bucket.Definition, registry.Definition} // the bucket skips the IDs of lost schemas
}
