package broker

import (
	"context"

	"go.uber.org/zap"

	"sluice/broker/internal/testctl/fault"
	"sluice/broker/internal/testctl/trace"
)

type (
	// Fault selects requests by API, Topic, Partition, Group, ClientID and Node, and gives them an
	// Error, DelayMs, ThrottleMs or Drop. Count, Probability and Seed limit the hits.
	Fault = fault.Fault
	// FaultStatus is a Fault with its ID and its number of Hits.
	FaultStatus = fault.Status
	// TraceFilter selects the requests that Trace reports.
	TraceFilter = trace.Filter
	// TraceEvent is one request and its response.
	TraceEvent = trace.Event
)

// The values of Fault.Drop.
const (
	DropBefore = fault.DropBefore // close the connection; the request has no effect
	DropAfter  = fault.DropAfter  // the request takes effect, but its response is lost
)

// AddFault injects a fault into the requests that arrive from now on.
func (c *Controls) AddFault(f Fault) (FaultStatus, error) {
	if err := c.checkNode(f.Node); err != nil {
		return FaultStatus{}, err
	}
	status, err := c.faults.Add(f)
	if err != nil {
		return status, invalidf("%w", err)
	}
	c.log.Info("fault added", zap.Any("fault", status.Fault))
	return status, nil
}

// Faults returns the faults, oldest first, including those that have reached their count.
func (c *Controls) Faults() []FaultStatus { return c.faults.List() }

// RemoveFault removes a fault and releases the requests that it is delaying.
func (c *Controls) RemoveFault(id int64) error {
	if !c.faults.Remove(id) {
		return notFoundf("no fault has the id %d", id)
	}
	return nil
}

// ClearFaults removes all faults.
func (c *Controls) ClearFaults() { c.faults.Clear() }

// Trace reports the requests that arrive from now on, as they complete. The channel is closed when
// ctx ends. A slow reader loses events instead of slowing the broker; see TraceEvent.Dropped.
func (c *Controls) Trace(ctx context.Context, f TraceFilter) (<-chan TraceEvent, error) {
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
	if err == nil && id != nil {
		_, err = c.slotOf(*id)
	}
	return err
}
