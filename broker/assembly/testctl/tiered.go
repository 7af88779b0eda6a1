package testctl

import (
	"context"
	"errors"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier"
	"sluice/addon/bucket/tier/ownership"
)

// A snapshot copies the disks but not the object store. While one exists, tiered storage therefore
// keeps the objects that it would delete: a restored state may refer to them.

// hasSnapshots is the assembly.Options.KeepObjects of every node.
func (c *Controls) hasSnapshots() bool {
	saved, err := c.store().List()
	return err != nil || len(saved) > 0
}

// remoteSegments returns the remote segments that any node knows, running or stopped.
func (c *Controls) remoteSegments() (all []*catalog.Segment) {
	for _, n := range c.host.Nodes() {
		if t := n.Bucket.Tiered(); t != nil {
			all = append(all, t.Segments()...)
		}
	}
	return all
}

// remoteClaim returns the newest claim to tiered storage that any node knows, running or stopped.
func (c *Controls) remoteClaim() (newest term.Claim) {
	for _, n := range c.host.Nodes() {
		if t := n.Bucket.Tiered(); t != nil && t.Claim().Number > newest.Number {
			newest = t.Claim()
		}
	}
	return newest
}

// reclaim lets a cluster that is back at a snapshot continue after its own later claim, and delete the
// segments that it had uploaded since. A cluster that was fenced stays so.
func (c *Controls) reclaim(ctx context.Context, later term.Claim, segments []*catalog.Segment) error {
	own := func(newest term.Term) bool { return later.Current(newest) || later.Pending(newest) }
	for _, n := range c.reachable() {
		t := n.Bucket.Tiered()
		if t == nil || t.ReadOnly() || later.Number == 0 && len(segments) == 0 {
			continue
		}
		return pollUntil(ctx, func() error {
			err := t.Disown(ctx, segments) // first, because it creates the topic that holds the claim
			if err == nil {
				err = t.Amend(ctx, ownership.Request{Renew: true, Succeeds: own})
			}
			if tier.IsFenced(err) {
				return nil
			}
			return err
		})
	}
	return nil
}

// settleTiered completes the uploads, the offloads and the remote retention that are due. The second round lets
// followers learn of the uploads of the first.
func (c *Controls) settleTiered(ctx context.Context) (err error) {
	for range 2 {
		for _, n := range c.reachable() {
			if t := n.Bucket.Tiered(); t != nil {
				err = errors.Join(err, pollUntil(ctx, func() error { return t.Settle(ctx) }))
			}
		}
	}
	return err
}
