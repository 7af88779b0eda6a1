package node

import (
	"context"
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"
)

// A node stops in two steps, so that the nodes of one process can all hand over their partitions
// while their quorum still runs.

// StopServing hands over leadership if the node has a quorum, and completes in-flight requests. If
// ctx ends first it aborts them. Later calls do nothing.
func (n *Node) StopServing(ctx context.Context, hasQuorum bool) (err error) {
	n.servingStopped.Do(func() {
		err = n.unlessStalled("completing the requests", func() error { return n.stopServing(ctx, hasQuorum) })
	})
	return err
}

func (n *Node) stopServing(ctx context.Context, hasQuorum bool) (err error) {
	for _, e := range n.endpoints { // first, because their requests need the broker
		err = errors.Join(err, e.server.Shutdown(ctx))
	}
	n.stopServices(ctx) // likewise; only a step that outlasts serviceGrace overlaps with its successor
	n.ready.Store(false)
	if n.role != nil {
		err = errors.Join(err, n.stopBroker(ctx, hasQuorum && n.options.Failure.Err() == nil))
	}
	return err
}

// serviceGrace is how long a step, as on a stalled disk, can delay the hand-over of the partitions.
const serviceGrace = 3 * time.Second

func (n *Node) stopServices(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, serviceGrace)
	defer cancel()
	n.services.Stop(ctx)
}

// Close follows StopServing, whose error it takes for the log. It flushes and closes the logs and
// marks the shutdown as clean. Later calls do nothing.
func (n *Node) Close(handover error) (err error) {
	n.closed.Do(func() {
		err = n.unlessStalled("closing the logs, which the next start recovers", n.close)
		n.log.Info("stopped", zap.Bool("cleanly", err == nil && handover == nil))
	})
	return err
}

// close ends the background goroutines, which use the components, and then closes those in reverse
// order of opening.
func (n *Node) close() (err error) {
	n.stopActing()
	if n.stopWatch != nil {
		defer n.stopWatch()
	}
	n.services.Stop(context.Background())
	n.cancel()
	n.running.Wait()
	for _, closer := range slices.Backward(n.closers) {
		err = errors.Join(err, closer())
	}
	n.closers = nil
	return err
}

// stopBroker stops serving clients. If other brokers are live it hands over leadership first, so that
// producers continue there. Otherwise it completes in-flight requests first.
func (n *Node) stopBroker(ctx context.Context, healthy bool) error {
	var err error
	leave := func() {
		if healthy {
			err = errors.Join(err, n.registration.Leave(ctx))
		}
	}
	others := false
	for broker := range n.controller.Image().Brokers() {
		others = others || broker.ID != n.nodeID() && !broker.Fenced
	}
	if others {
		leave()
	}
	n.clients.server.Drain()
	for _, a := range slices.Backward(n.addons) { // before the share partitions, which may wait for tiered storage
		if a.Stop != nil {
			a.Stop()
		}
	}
	if n.clients.handlers.Handlers != nil {
		n.clients.handlers.Stop()
	}
	// Closing the coordinators sends NOT_COORDINATOR to members waiting in a rebalance.
	err = errors.Join(err, n.closeCoordinators(), n.clients.server.Shutdown(ctx))
	if !others {
		leave()
	}
	return err
}
