package brokertest

import (
	"context"

	"sluice/broker/assembly/broker"
)

// Controls are the test controls, with the waits that most tests need after a stop or a start. A test
// of those moments uses a node's own Controls instead.
type Controls struct {
	*broker.Controls
	cluster *Cluster
}

// StopNode stops a node, and keeps the standing clients away from it.
func (c Controls) StopNode(ctx context.Context, id int32) error {
	if err := c.Controls.StopNode(ctx, id); err != nil {
		return err
	}
	c.cluster.avoidStoppedNodes()
	return nil
}

// StartNode starts a node, and waits as Converge does.
func (c Controls) StartNode(ctx context.Context, id int32) error {
	if err := c.Controls.StartNode(ctx, id); err != nil {
		return err
	}
	return c.cluster.converge(ctx)
}
