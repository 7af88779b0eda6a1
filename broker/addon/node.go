package addon

import (
	"sluice/broker/backend"
	"sluice/broker/config"
	"sluice/broker/peer/localclient"
	"sluice/protocol/ext/report"
	"sluice/replication/metadata"
)

// A Node is one run of a node with its add-ons, as the admin port and the test controls see it too. The
// methods from ID on are documented on node.Node.
type Node interface {
	Host() Host
	Launch() Launch
	// Offers returns the Parts.Offer of each add-on.
	Offers() []any
	// HasSnapshots reports whether the test controls could restore an earlier state of the node's disks.
	HasSnapshots() bool
	// ToController reaches the active controller, from a node of any role.
	ToController() backend.Channel

	ID() int32
	IsBroker() bool
	Serving() error
	Image() *metadata.Image
	Settings() *config.Broker
	Reports() report.Table
	EndpointAddress(key string) string
	LocalClients() *localclient.Brokers
	SuperUser() (user localclient.User, almighty bool)
}

// Find returns the Parts.Offer of type T, or the zero value if no add-on of the node has one.
func Find[T any](n Node) (found T) {
	for _, offer := range n.Offers() {
		if match, ok := offer.(T); ok {
			return match
		}
	}
	return found
}

// A Slot follows one node through its restarts.
type Slot struct {
	// Own returns the node's latest run, which may be starting or stopped.
	Own func() Node
	// Freshest returns the serving node of this process that has the newest metadata.
	Freshest func() (Node, error)
	// All returns the latest run of each node of this process that has started.
	All func() []Node
}
