package tests

import (
	"sluice/addon/bucket"
	"sluice/addon/bucket/buckettest"
	"sluice/addon/fixture"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/registry"
	"sluice/addon/setup/initial"
	"sluice/addon/sqs"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{
		bucket.Definition, mirroring.Definition, sqs.Definition, registry.Definition, initial.Definition, fixture.Definition,
	}
	buckettest.SkipFlushes()
}
