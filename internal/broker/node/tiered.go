package node

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/internal/addon/bucket/catalog"
	"sluice/internal/addon/bucket/objstore"
	"sluice/internal/addon/bucket/restore"
	"sluice/internal/addon/bucket/tier"
	"sluice/internal/broker/service"
	"sluice/internal/contract/owntopic"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

const (
	// ownerTimeout limits how long a store that is down delays the start.
	ownerTimeout = 5 * time.Second
	probeTimeout = time.Minute
)

// openTiered creates the tiered storage service, if a store is configured. It precedes the first
// metadata delta.
func (n *Node) openTiered() error {
	location := n.static.Remote().Store
	if location == nil {
		return nil
	}
	store, err := objstore.Open(*location, vfs.OS(), n.getenv) // also for an Ephemeral node
	if err != nil {
		return fmt.Errorf("tiered storage: %w", err)
	}
	if closer, ok := store.(io.Closer); ok {
		n.closers = append(n.closers, closer.Close)
	}
	brokers := n.newBrokers("tiered-storage")
	n.tiered = tier.New(tier.Options{
		NodeID: n.nodeID(), ClusterID: n.clusterID, Store: store, Replicas: n.replicas, Image: n.controller.Image,
		Config: n.settings.Tiered, Topic: n.settings.ReplicaTopic, Request: brokers.Request, PeerTimeMs: restore.PeerTime(brokers),
		ReadOnly: n.static.Remote().ReadOnly, PreviousOwner: n.static.TieredPreviousOwner(), SwapClaim: restore.ClaimSwapper(n.channel, n.controller.Image),
		CreateTopic: n.createRemoteLogMetadata, KeepObjects: n.options.Test.KeepObjects, Clock: n.clock, Random: cryptorand.Reader, Log: n.log.Named("tiered"),
	})
	n.closers = append(n.closers, n.closeTiered)
	return nil
}

func (n *Node) createRemoteLogMetadata(ctx context.Context) error {
	return n.topicCreator().Ensure(ctx, catalog.Topic)
}

// checkStoreOwner claims an unused store for a new cluster. It needs the current metadata. A cluster whose
// store is another's starts too, because `sluice recover` needs its brokers, and writes nothing there.
func (n *Node) checkStoreOwner(ctx context.Context) {
	// A cluster that has written to the store checks it before each write.
	if n.tiered == nil || n.tiered.ReadOnly() || n.tiered.Claim().Number > 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, ownerTimeout)
	defer cancel()
	n.takeOverStore(ctx)
	err := n.tiered.CheckUnused(ctx)
	// Each run of an ephemeral node is a new cluster, which claims the store only with its first upload.
	if err == nil && !n.options.Ephemeral {
		err = n.tiered.ClaimPrefix(ctx)
		if tier.IsFenced(err) { // another new cluster was faster
			err = n.tiered.CheckUnused(ctx)
		}
	}
	switch {
	case tier.IsFenced(err):
		if err := restore.SkipIDsOfStore(ctx, n.channel.Request, n.tiered.Store()); err != nil {
			n.log.Warn("cannot skip the IDs of the cluster that owns tiered storage; start no client before `sluice recover`", zap.Error(err))
		}
	case err != nil && !errors.Is(err, objstore.ErrNotFound):
		n.log.Warn("cannot reach tiered storage; records stay on the local disks until it can be", zap.Error(err))
	}
}

// probeStore tells the operator at the start what a store lacks, instead of at the first upload.
func (n *Node) probeStore(ctx context.Context) (service.Due, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	if tier.IsFenced(n.tiered.Inspect(ctx)) { // the probe writes
		return service.Due{}, nil
	}
	store := n.tiered.Store()
	capabilities, err := objstore.Probe(ctx, store)
	log := n.log.With(zap.String("store", store.URL("")))
	switch {
	case errors.Is(ctx.Err(), context.Canceled):
	case err != nil:
		log.Warn("tiered storage has failed its check", zap.Error(err))
	case capabilities.ConditionalWrites != objstore.Honoured:
		log.Warn("tiered storage has no conditional writes; if two copies of this cluster start together, both may write until their next check")
	}
	if capabilities.Versioned {
		log.Info("the bucket keeps deleted objects as versions; a lifecycle rule for noncurrent versions frees their space")
	}
	return service.Due{}, nil
}

func (r *role) closeTiered() error {
	if r.tiered != nil {
		r.tiered.Close()
	}
	return nil
}

// applyTiered passes a delta to tiered storage. Without a store, it reports the topics that need one.
func (n *Node) applyTiered(d *metadata.Delta) {
	if n.tiered != nil {
		n.tiered.Apply(d)
		return
	}
	for _, r := range d.ConfigsChanged {
		if r.Type == metadata.TopicResource && n.settings.Topic(r.Name).Remote.Enable {
			n.log.Error("topic is tiered, but this broker has no tiered storage; it keeps all local records and cannot read remote ones",
				zap.String("topic", r.Name), zap.String("fix", "set "+config.TieredStorageKey))
		}
	}
}

// Tiered returns the broker's tiered storage, or nil if it has none.
func (n *Node) Tiered() *tier.Service {
	if n.role == nil {
		return nil
	}
	return n.tiered
}

// getenv reads Options.Environ, and the process's environment for what that lacks.
func (n *Node) getenv(name string) string {
	for _, entry := range slices.Backward(n.options.Environ) {
		if value, found := strings.CutPrefix(entry, name+"="); found {
			return value
		}
	}
	return os.Getenv(name)
}

// usesReserve reports whether a topic may write to the space that is held back for a full disk.
func usesReserve(topic string) bool { return owntopic.Find(topic).UsesReserve }
