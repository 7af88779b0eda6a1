package tests

import (
	"sluice/addon/balancer"
	"sluice/addon/bucket"
	"sluice/addon/bucket/buckettest"
	"sluice/addon/console"
	"sluice/addon/doctor"
	"sluice/addon/registry"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{
		console.Definition, bucket.Definition, balancer.Definition, doctor.Definition, registry.Definition,
	}
	buckettest.SkipFlushes()
}
