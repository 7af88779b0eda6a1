package bucket

import (
	"context"
	"errors"

	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/term"
	"sluice/addon/bucket/tier"
	"sluice/addon/bucket/tier/ownership"
	"sluice/broker/addon"
)

// A snapshot copies the disks but not the object store. While one exists, tiered storage therefore
// keeps the objects that it would delete: a restored state may refer to them.

// rewind is addon.Controls.Rewind.
func rewind(stopped []addon.Node) func(context.Context, []addon.Node) error {
	uploaded, claim := remoteSegments(stopped), remoteClaim(stopped)
	return func(ctx context.Context, reachable []addon.Node) error {
		return reclaim(ctx, reachable, claim, uploaded)
	}
}

// remoteSegments returns the remote segments that any node knows, running or stopped.
func remoteSegments(nodes []addon.Node) (all []*catalog.Segment) {
	for _, n := range nodes {
		if t := Tiered(n); t != nil {
			all = append(all, t.Segments()...)
		}
	}
	return all
}

// remoteClaim returns the newest claim to tiered storage that any node knows, running or stopped.
func remoteClaim(nodes []addon.Node) (newest term.Claim) {
	for _, n := range nodes {
		if t := Tiered(n); t != nil && t.Claim().Number > newest.Number {
			newest = t.Claim()
		}
	}
	return newest
}

// reclaim lets a cluster that is back at a snapshot continue after its own later claim, and delete the
// segments that it had uploaded since. A cluster that was fenced stays so.
func reclaim(ctx context.Context, reachable []addon.Node, later term.Claim, segments []*catalog.Segment) error {
	own := func(newest term.Term) bool { return later.Current(newest) || later.Pending(newest) }
	for _, n := range reachable {
		t := Tiered(n)
		if t == nil || t.ReadOnly() || later.Number == 0 && len(segments) == 0 {
			continue
		}
		return addon.PollUntil(ctx, func() error {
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

// settle completes the uploads, the offloads and the remote retention that are due. The second round lets
// followers learn of the uploads of the first.
func settle(ctx context.Context, reachable []addon.Node) (err error) {
	for range 2 {
		for _, n := range reachable {
			if t := Tiered(n); t != nil {
				err = errors.Join(err, addon.PollUntil(ctx, func() error { return t.Settle(ctx) }))
			}
		}
	}
	return err
}
