// Package all has the only list of the product's add-ons. The package broker starts its nodes with it,
// and so does the command.
package all

import (
	"sluice/addon/balancer"
	"sluice/addon/bucket"
	"sluice/addon/console"
	"sluice/addon/doctor"
	"sluice/addon/fixture"
	"sluice/addon/mirror/mirroring"
	"sluice/addon/recovery/nodedisk"
	"sluice/addon/registry"
	"sluice/addon/setup/initial"
	"sluice/addon/sqs"
	"sluice/broker/addon"
)

// Addons returns the list, in the order in which a node visits them.
//
// Services stop in reverse order, so that the last batch of an SQS move can still read from the bucket.
// The set-up file applies to what a drill has restored. The fixture is last, so that it removes its key
// from a path before the console sees that.
func Addons() []addon.Definition {
	return []addon.Definition{
		console.Definition,
		bucket.Definition,
		balancer.Definition,
		mirroring.Definition,
		doctor.Definition,
		sqs.Definition,
		registry.Definition,
		initial.Definition,
		nodedisk.Definition,
		fixture.Definition,
	}
}
