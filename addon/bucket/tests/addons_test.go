package tests

import (
	"sluice/addon/balancer"
	"sluice/addon/bucket"
	"sluice/addon/bucket/buckettest"
	"sluice/addon/console"
	"sluice/addon/doctor"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/recovery/nodedisk"
	"sluice/addon/registry"
	"sluice/addon/sqs"
	"sluice/broker/addon"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = []addon.Definition{
		console.Definition, bucket.Definition, balancer.Definition, mirroring.Definition, doctor.Definition, sqs.Definition, registry.Definition, nodedisk.Definition,
	}
	buckettest.SkipFlushes()
}
