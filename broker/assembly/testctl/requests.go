package testctl

import (
	"context"

	"go.uber.org/zap"

	"sluice/broker/testhook/fault"
	"sluice/broker/testhook/trace"
)

// AddFault implements broker.Controls.
func (c *Controls) AddFault(f fault.Fault) (fault.Status, error) {
	if err := c.checkNode(f.Node); err != nil {
		return fault.Status{}, err
	}
	status, err := c.faults.Add(f)
	if err != nil {
		return status, invalidf("%w", err)
	}
	c.log.Info("fault added", zap.Any("fault", status.Fault))
	return status, nil
}

// Faults implements broker.Controls.
func (c *Controls) Faults() []fault.Status { return c.faults.List() }

// RemoveFault implements broker.Controls.
func (c *Controls) RemoveFault(id int64) error {
	if !c.faults.Remove(id) {
		return notFoundf("no fault has the id %d", id)
	}
	return nil
}

// ClearFaults implements broker.Controls.
func (c *Controls) ClearFaults() { c.faults.Clear() }

// Trace implements broker.Controls.
func (c *Controls) Trace(ctx context.Context, f trace.Filter) (<-chan trace.Event, error) {
	if err := c.checkNode(f.Node); err != nil {
		return nil, err
	}
	events, err := c.trace.Subscribe(ctx, f)
	if err != nil {
		return nil, invalidf("%w", err)
	}
	return events, nil
}

// checkNode is usable, and also checks an optional node condition.
func (c *Controls) checkNode(id *int32) error {
	err := c.usable()
	if err == nil && id != nil && c.slotOf(*id) == nil {
		return notHere(*id)
	}
	return err
}
