package testctl

import (
	"context"
	"errors"

	"sluice/internal/tier/catalog"
)

// A snapshot copies the disks but not the object store. While one exists, tiered storage therefore
// keeps the objects that it would delete: a restored state may refer to them.

// hasSnapshots is the TestHooks.KeepObjects of every node.
func (c *Controls) hasSnapshots() bool {
	saved, err := c.store().List()
	return err != nil || len(saved) > 0
}

// remoteSegments returns the remote segments that any node knows, running or stopped.
func (c *Controls) remoteSegments() (all []*catalog.Segment) {
	for _, n := range c.host.Nodes() {
		if t := n.Tiered(); t != nil {
			all = append(all, t.Segments()...)
		}
	}
	return all
}

// disown has the restored cluster delete the segments that were uploaded after its snapshot.
func (c *Controls) disown(ctx context.Context, segments []*catalog.Segment) error {
	for _, n := range c.reachable() {
		if t := n.Tiered(); t != nil && len(segments) > 0 {
			return pollUntil(ctx, func() error { return t.Disown(ctx, segments) })
		}
	}
	return nil
}

// settleTiered completes the uploads and the remote retention that are due. The second round lets
// followers learn of the uploads of the first.
func (c *Controls) settleTiered(ctx context.Context) (err error) {
	for range 2 {
		for _, n := range c.reachable() {
			if t := n.Tiered(); t != nil {
				err = errors.Join(err, pollUntil(ctx, func() error { return t.Settle(ctx) }))
			}
		}
	}
	return err
}
