package tier

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"sluice/internal/objstore"
	"sluice/internal/tier/catalog"
	"sluice/internal/tier/layout"
)

// CheckOwner returns nil if this cluster may write to the store, and a *layout.ForeignError if another
// owns it. It claims a store without an owner, unless the cluster's copies are somewhere else: an empty
// store is then a mistyped URL or an unmounted directory, and the error wraps objstore.ErrNotFound.
func (s *Service) CheckOwner(ctx context.Context) error {
	ctx, cancel := s.withTimeout(ctx)
	defer cancel()
	unowned := layout.CheckOwner(ctx, s.o.Store, s.o.ClusterID)
	if !errors.Is(unowned, objstore.ErrNotFound) {
		return unowned
	}
	if _, exists := s.o.Image().Topic(catalog.Topic); exists && !s.journal.complete() {
		return errors.Join(unowned, errNotLoaded)
	}
	// The store of a cluster that comes from Kafka has its copies, but no owner.
	for _, c := range slices.Backward(s.Segments()) {
		if c.State != catalog.Copied {
			continue
		}
		if err := layout.Probe(ctx, s.o.Store, c); err != nil {
			return fmt.Errorf("%w, and the store lacks this cluster's copies (%w): correct its URL or mount or, if they are gone for good, "+
				"write the cluster ID %s into that object", unowned, err, s.o.ClusterID)
		}
		break
	}
	return layout.Claim(ctx, s.o.Store, s.o.ClusterID)
}
