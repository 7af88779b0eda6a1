package tests

import (
	"sluice/addon/bucket"
	"sluice/addon/bucket/buckettest"
	"sluice/addon/registry"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{bucket.Definition, registry.Definition}
	buckettest.SkipFlushes()
}
