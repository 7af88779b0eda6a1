package doctor

import (
	"sluice/addon/all"
	"sluice/addon/bucket/buckettest"
	"sluice/broker/brokertest"
)

func init() {
	brokertest.Addons = all.Addons()
	buckettest.SkipFlushes()
}
