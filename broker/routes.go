package broker

import (
	"slices"

	"sluice/broker/internal/web/route"
)

// apiDialect is the form of the admin port's JSON API.
var apiDialect = route.Dialect{Title: "Sluice admin API", Prefix: "/api/v1", ContentType: "application/json", ErrorBody: route.NewProblem}

// apiRoutes is the table of routes under /api/v1. The admin server outlives a node that the test
// controls stop or restart, so a handler must call servingNode on each request and keep none of
// the node's components.
func (b *Broker) apiRoutes() []route.Route {
	return slices.Concat(b.controlRoutes(), b.consoleRoutes())
}

// servingNode returns this node if it is serving, or else another one in this process that is.
func (b *Broker) servingNode() (*Broker, error) {
	b = b.live()
	err := b.serving()
	if err == nil {
		return b, nil
	}
	for _, node := range b.localNodes() {
		if node.serving() == nil {
			return node, nil
		}
	}
	return nil, err
}

// localNodes returns the cluster's nodes in this process, stopped ones included.
func (b *Broker) localNodes() (nodes []*Broker) {
	for _, s := range b.controls.slots {
		if node := s.current.Load(); node != nil {
			nodes = append(nodes, node)
		}
	}
	return nodes
}
