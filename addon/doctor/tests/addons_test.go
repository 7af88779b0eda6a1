package tests

import (
	"sluice/addon/bucket"
	"sluice/addon/bucket/buckettest"
	"sluice/addon/doctor"
	"sluice/addon/registry"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{bucket.Definition, doctor.Definition, registry.Definition}
	buckettest.SkipFlushes()
}
