package bucket

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/restore"
	"sluice/addon/bucket/tier"
	"sluice/broker/service"
)

// The checks of the store at a broker's start.

const (
	// ownerTimeout limits how long a store that is down delays the start.
	ownerTimeout = 5 * time.Second
	probeTimeout = time.Minute
)

// checkStoreOwner claims an unused store for a new cluster. It needs the current metadata. A cluster whose
// store is another's starts too, because `sluice recover` needs its brokers, and writes nothing there.
func (a *Addon) checkStoreOwner(ctx context.Context) {
	// A cluster that has written to the store checks it before each write.
	if a.tiered.ReadOnly() || a.tiered.Claim().Number > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	err := a.tiered.CheckUnused(ctx)
	// Each run of an ephemeral node is a new cluster, which claims the store only with its first upload.
	if err == nil && !a.env.Ephemeral {
		err = a.tiered.ClaimPrefix(ctx)
		if tier.IsFenced(err) { // another new cluster was faster
			err = a.tiered.CheckUnused(ctx)
		}
	}
	switch {
	case tier.IsFenced(err):
		if err := restore.SkipIDsOfStore(ctx, a.broker.Channel.Request, a.tiered.Store()); err != nil {
			a.env.Log.Warn("cannot skip the IDs of the cluster that owns tiered storage; start no client before `sluice recover`", zap.Error(err))
		}
	case err != nil && !errors.Is(err, objstore.ErrNotFound):
		a.env.Log.Warn("cannot reach tiered storage; records stay on the local disks until it can be", zap.Error(err))
	}
}

// probeStore tells the operator at the start what a store lacks, instead of at the first upload.
func (a *Addon) probeStore(ctx context.Context) (service.Due, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if tier.IsFenced(a.tiered.Inspect(ctx)) { // the probe writes
		return service.Due{}, nil
	}
	store := a.tiered.Store()
	capabilities, err := objstore.Probe(ctx, store)
	log := a.env.Log.With(zap.String("store", store.URL("")))
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
	case err != nil:
		log.Warn("tiered storage has failed its check", zap.Error(err))
	case capabilities.ConditionalWrites != objstore.Honoured:
		log.Warn("tiered storage has no conditional writes; if two copies of this cluster start together, both may write until their next check")
	}
	if capabilities.Versioned {
		log.Info("the bucket keeps deleted objects as versions; a lifecycle rule must expire the noncurrent versions to free their space, " +
			"and set ExpiredObjectDeleteMarker to keep listings fast")
	}
	return service.Due{}, nil
}
