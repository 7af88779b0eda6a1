package tests

import (
	"sluice/addon/bucket"
	"sluice/addon/bucket/buckettest"
	"sluice/addon/console"
	"sluice/addon/doctor"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/recovery/nodedisk"
	"sluice/addon/registry"
	"sluice/addon/setup/initial"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{
		console.Definition, bucket.Definition, mirroring.Definition, doctor.Definition, registry.Definition, initial.Definition, nodedisk.Definition,
	}
	buckettest.SkipFlushes()
}
