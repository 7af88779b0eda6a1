package serve

import (
	"sluice/addon/all"
	"sluice/addon/bucket/buckettest"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = all.Addons()
	buckettest.SkipFlushes()
}
