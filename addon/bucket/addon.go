// Package bucket is the add-on for an object store: tiered storage (package tier), and backups and
// restores (package restore).
package bucket

import (
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"io"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/catalog"
	"sluice/addon/bucket/objstore"
	"sluice/addon/bucket/restore"
	"sluice/addon/bucket/tier"
	"sluice/addon/registry"
	"sluice/broker/addon"
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/broker/service"
	"sluice/internal/memory"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/ext/report"
	"sluice/protocol/topicpartition"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// ClientID is that of the client with which backups and restores read and change the cluster.
const ClientID = "sluice-backup"

// OpenStore opens a broker's store. Only tests change it.
var OpenStore = objstore.Open

// Definition is the add-on for an object store.
var Definition = addon.Definition{
	Name: "bucket", Needs: []string{"registry"}, Parts: partsOf, Admin: admin,
	Controls: addon.Controls{Settle: settle, Rewind: rewind},
}

// Addon belongs to one run of a node, and is its offer.
type Addon struct {
	node addon.Node
	host addon.Host
	env  addon.Environment

	// The node's start sets these, and never replaces them. They stay nil on a node that is no broker.
	broker *addon.Broker
	idSkip *restore.IDSkip
	// These also stay nil without a store.
	store   objstore.Store
	tiered  *tier.Service
	backups *restore.Service

	truncations restore.Truncations
}

func partsOf(n addon.Node) addon.Parts {
	a := &Addon{node: n, host: n.Host(), env: n.Host().Environment()}
	parts := addon.Parts{
		Reports: report.Table{report.OfTiering.From(a.tiering)},
		// A controller takes part in a restore without a store of its own.
		Calls: restore.Calls(a.host),
		Open:  a.open,
		Close: a.close,
		Offer: a,
		// Any broker can lose schemas, and every cluster must then skip their IDs.
		BeforeLoss: map[string]func() bool{owntopic.Schemas: func() bool { return a.idSkip.Done() }},
	}
	if n.Launch().Drill {
		parts.Prepare = a.runDrill
	}
	if a.env.Static.Remote().Store == nil {
		parts.Apply = a.reportTieredTopics
		return parts
	}
	parts.Services = a.services
	parts.Metrics = func(s *metrics.State) { s.Tiered = a.metrics }
	parts.Registered = a.registered
	parts.Apply = func(d *metadata.Delta) {
		a.truncations.Apply(d)
		a.tiered.Apply(d)
	}
	parts.Stop = func() { a.tiered.Close() }
	parts.Backup = a.backup
	return parts
}

func (a *Addon) open(b *addon.Broker) error {
	a.broker = b
	a.idSkip = restore.NewIDSkip(b.Channel.Request, a.host.Image, a.env.Log)
	b.Go(a.idSkip.Run)
	return a.openTiered()
}

func (a *Addon) openTiered() error {
	remote, b := a.env.Static.Remote(), a.broker
	if remote.Store == nil {
		return nil
	}
	store, err := OpenStore(*remote.Store, vfs.OS(), a.env.Getenv) // also for an ephemeral node
	if err != nil {
		return fmt.Errorf("tiered storage: %w", err)
	}
	a.store = store
	brokers := b.Connect("tiered-storage")
	a.tiered = tier.New(tier.Options{
		NodeID: a.env.ID, ClusterID: b.ClusterID, Crashed: b.Crashed, Store: store, Replicas: b.Replicas, Image: a.host.Image,
		Config: func() tier.Config { return tierConfig(a.host.Config()) }, Topic: b.ReplicaTopic,
		Request: brokers.Request, PeerTimeMs: restore.PeerTime(brokers), SwapClaim: restore.ClaimSwapper(b.Channel, a.host.Image),
		ReadOnly: remote.ReadOnly, PreviousOwner: a.env.Static.TieredPreviousOwner(), CacheMemory: a.env.Memory.Pool(memory.TieredCache),
		CreateTopic: a.createCatalog, KeepObjects: a.node.HasSnapshots, Clock: a.env.Clock, Random: cryptorand.Reader, Log: a.env.Log.Named("tiered"),
	})
	return nil
}

func (a *Addon) createCatalog(ctx context.Context) error {
	return a.broker.EnsureTopic(ctx, catalog.Topic)
}

func (a *Addon) registered(ctx context.Context) {
	a.checkStoreOwner(ctx)
	a.backups = restore.New(restore.Options{
		Tiered: a.tiered, Config: a.host.Config, Image: a.host.Image, Controller: a.broker.Channel, Brokers: a.broker.Connect("restore"),
		Schemas: addon.Find[*registry.Addon](a.node).Log(), Client: a.client, CreateCatalog: a.createCatalog, Truncations: &a.truncations,
		Clock: a.env.Clock, Log: a.env.Log.Named("tiered"),
	})
}

func (a *Addon) services() []service.Service {
	all := []service.Service{{Name: report.TieringService, Step: a.tiered.Step, Failures: a.tiered.Failures}}
	if a.tiered.ReadOnly() {
		return all
	}
	all = append(all, service.Service{Name: "bucket-heartbeat", Step: a.tiered.Heartbeat})
	if a.env.Static.Remote().Store.Bucket != "" { // a probe would create a directory that is not mounted
		all = append(all, service.Service{Name: "bucket-probe", Step: a.probeStore})
	}
	return append(all, service.Service{
		Name: report.BackupService, Where: service.OneBrokerThat(tier.MayWrite),
		Delay: restore.StepInterval(a.host.Config()), Step: a.backups.Step, End: a.backups.EndTurn,
	})
}

// reportTieredTopics logs the topics that need the store that this broker lacks.
func (a *Addon) reportTieredTopics(d *metadata.Delta) {
	for _, r := range d.ConfigsChanged {
		if r.Type == metadata.TopicResource && a.broker.Topic(r.Name).Remote.Enable {
			a.env.Log.Error("topic is tiered, but this broker has no tiered storage; it keeps all local records and cannot read remote ones",
				zap.String("topic", r.Name), zap.String("fix", "set "+config.TieredStorageKey))
		}
	}
}

func (a *Addon) close() error {
	if a.tiered != nil {
		a.tiered.Close()
	}
	if store, ok := a.store.(io.Closer); ok {
		return store.Close()
	}
	return nil
}

func (a *Addon) client(ctx context.Context) (*kgo.Client, error) {
	kafka, _, err := registry.ServiceClients(ctx, a.node, ClientID)
	return kafka, err
}

// Tiered returns the tiered storage of a node that has started, or nil if it has none.
func Tiered(n addon.Node) *tier.Service { return addon.Find[*Addon](n).tiered }

// Retire deletes the remote segments of the offsets that a partition has discarded on purpose before
// its leader epoch in t. The end is exclusive.
func (a *Addon) Retire(ctx context.Context, t *metadata.Topic, index int32, from, to int64) error {
	if a.tiered == nil || !a.broker.Topic(t.Name).Remote.Enable || tier.Generation(a.host.Image()).IsZero() {
		return nil // without segments, the caller must not wait for the catalog
	}
	return a.tiered.Retire(ctx, topicpartition.Key{TopicID: t.ID, Index: index}, from, to, t.Partitions[index].LeaderEpoch)
}

// Restore rebuilds topics, or the whole cluster, from tiered storage.
func Restore(ctx context.Context, n addon.Node, request backup.Request, progress func(string)) (*backup.Report, error) {
	if err := n.Serving(); err != nil {
		return nil, err
	}
	a := addon.Find[*Addon](n)
	if a.backups == nil {
		return nil, errors.New("this node has no tiered storage: ask a broker that was started with --tiered-storage")
	}
	return a.backups.Restore(ctx, request, progress)
}
