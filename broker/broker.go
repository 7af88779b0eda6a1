// Package broker runs Sluice inside a Go program. Start runs one node and StartCluster runs
// several; `sluice serve` uses the same calls. The methods of Broker and Cluster are safe for
// concurrent use.
//
// The package is also the composition root. It opens storage, the metadata quorum, replicas,
// coordinators and listeners in that order, and closes them in reverse.
package broker

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/internal/activity"
	"sluice/broker/internal/autocreate"
	"sluice/broker/internal/node/coordhost"
	"sluice/broker/internal/node/datadir"
	"sluice/broker/internal/node/lifecycle"
	"sluice/broker/internal/node/listener"
	"sluice/broker/internal/node/liveconfig"
	"sluice/broker/internal/peer/localclient"
	"sluice/broker/internal/security/audit"
	"sluice/broker/internal/security/authn"
	"sluice/broker/internal/security/authz"
	"sluice/broker/internal/security/quota"
	"sluice/broker/internal/share"
	"sluice/broker/internal/share/shareadmin"
	"sluice/broker/internal/txnflow"
	"sluice/broker/metrics"
	"sluice/broker/server"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/replication/controller"
	"sluice/replication/fetcher"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/logdir"
)

// Broker is one running node: a broker, a controller, or both (process.roles).
type Broker struct {
	*slot

	config   Config
	static   *config.Broker
	settings *liveconfig.Settings
	log      *zap.Logger
	tls      listener.TLS
	sasl     *authn.Authenticator
	quotas   *quota.Enforcer
	clock    clock.Clock

	authorizer *authz.Authorizer // nil without authorizer.class.name
	audit      *audit.Log        // nil if disabled

	disk         *datadir.Disk // fs with the reserves of dirs
	dirs         logdir.Dirs
	clusterID    string
	controller   *controller.Controller // an observer on nodes without the controller role
	channel      *lifecycle.Channel
	metrics      *metrics.Broker
	activity     activity.Monitor // records only while a console shows its live view
	localClients *localclient.Brokers
	scrape       http.Handler  // of metrics; nil without an admin server
	peers        listenerGroup // controller listeners; server is nil if there are none
	*role                      // nil on a controller-only node

	ready          atomic.Bool
	hasStarted     atomic.Bool                     // stays set after Stop
	opening        atomic.Pointer[replica.Opening] // progress of log recovery
	cancel         context.CancelFunc              // stops background goroutines
	running        sync.WaitGroup
	closers        []func() error // run in reverse order
	stopped        sync.Once
	servingStopped sync.Once

	applied struct { // the last applied metadata
		sync.Mutex
		image *metadata.Image
	}
}

// role is the part of a node that serves clients and holds partitions.
type role struct {
	clients      listenerGroup
	registration *lifecycle.Broker
	replicas     *replica.Set
	fetchers     *fetcher.Set
	scrubber     *replica.Scrubber
	groups       *coordhost.Groups
	transactions *coordhost.Transactions
	shareStates  *coordhost.ShareStates
	shares       *share.Leader
	shareOffsets *shareadmin.Offsets
	producerIDs  *txnflow.ProducerIDs
	deleted      autocreate.DeletedTopics
	replication  autocreate.ReplicationCheck
	waiting      *delayed.Purgatory
}

// A listenerGroup is the server and handlers of either the client or the controller listeners.
type listenerGroup struct {
	server   *server.Server
	handlers *dispatcher
}

// Start runs a node. It returns when clients can produce or, on a controller-only node, when the
// node takes part in the quorum. ctx bounds only the start. Errors are written for the operator.
func Start(ctx context.Context, c Config) (*Broker, error) {
	if c.Log == nil {
		c.Log = zap.NewNop()
	}
	static, err := c.load()
	if err != nil {
		return nil, err
	}
	if err := c.recoverRestore(static); err != nil {
		return nil, err
	}
	s := newControls(c, 1).slots[0]
	b, err := s.start(ctx, c, static)
	if err != nil {
		return nil, errors.Join(err, s.retire())
	}
	return b, nil
}

// start runs a new incarnation of the node.
func (s *slot) start(ctx context.Context, c Config, static *config.Broker) (_ *Broker, err error) {
	began := time.Now()
	b := &Broker{slot: s, config: c, log: c.Log, clock: clock.OrSystem(c.clock)}
	if s.handle == nil {
		s.handle = b
	}
	b.static = static.WithRuntime(config.Runtime{
		MemoryBytes: memory.Available() / int64(max(1, c.nodes)), InstanceID: b.instanceID, AdminAddress: b.AdminAddress,
	})
	b.settings = liveconfig.New(b.static, c.Log)
	b.warnAboutProfile()
	b.openAuthorizer()
	if b.tls, err = listener.OpenTLS(b.settings.Broker, c.Environment, clock.System().NowMs, b.log); err != nil {
		return nil, err
	}
	b.sasl, err = b.newAuthenticator(ctx)
	if err != nil {
		return nil, err
	}
	if b.quotas, err = quota.New(b.static.Quotas(), clock.System()); err != nil {
		return nil, err
	}
	if err := b.openUnlessFailed(ctx); err != nil {
		b.stopBackground()
		return nil, errors.Join(err, b.close())
	}
	b.hasStarted.Store(true)
	b.ready.Store(true)
	s.current.Store(b)
	b.announce(time.Since(began))
	return b, nil
}

// apply applies a metadata delta. Settings go first because the other components read them.
func (b *Broker) apply(d *metadata.Delta) {
	b.applied.Lock()
	defer b.applied.Unlock()
	b.applied.image = d.Next
	if d.SecurityChanged {
		b.quotas.Apply(d.Next.ClientQuotas())
	}
	brokerChanged := b.settings.Apply(d)
	if brokerChanged {
		for _, f := range b.listenerGroups() {
			f.server.SetLimits(listener.Limits(b.settings.Broker()))
		}
	}
	if b.role == nil {
		return
	}
	if brokerChanged {
		b.registration.HeartbeatNow() // cordoned.log.dirs may have changed
	}
	b.replicas.Apply(d)
	b.followReplicas(d)
	b.deleted.Add(d.TopicsDeleted)
	for _, t := range d.TopicsDeleted {
		b.metrics.ForgetTopic(t.Name)
	}
	b.waiting.Changed(delayed.Metadata)
	b.replication.Run(d.Next, b.log)
}

// followReplicas applies a delta to the components that need open replicas: fetchers and
// coordinators.
func (b *Broker) followReplicas(d *metadata.Delta) {
	b.fetchers.Apply(d)
	b.groups.Apply(d)
	b.transactions.Apply(d)
	b.shareStates.Apply(d)
	b.shares.Apply(d)
}

// followOpened calls followReplicas for replicas whose creation was delayed by a full disk.
func (b *Broker) followOpened(opened []metadata.TopicChange) {
	b.applied.Lock()
	defer b.applied.Unlock()
	d := &metadata.Delta{Prev: b.applied.image, Next: b.applied.image}
	for _, c := range opened {
		if t, ok := b.applied.image.TopicByID(c.Topic.ID); ok {
			d.TopicsChanged = append(d.TopicsChanged, metadata.TopicChange{Topic: t, Partitions: c.Partitions})
		}
	}
	b.followReplicas(d)
}

// goRun runs a component in the background. An error from it fails the broker.
func (b *Broker) goRun(ctx context.Context, name string, run func(context.Context) error) {
	b.running.Go(func() {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			b.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
}

func (b *Broker) fail(err error) {
	b.failure.Do(func() {
		b.log.Error("fatal broker error", zap.Error(err))
		b.failure.err = err
		b.ready.Store(false)
		close(b.failure.happened)
	})
}

func (b *Broker) directoryFailed(dir string, err error, online int) {
	b.log.Error("log directory is offline", zap.String("dir", dir), zap.Error(err), zap.Int("online", online))
	b.registration.HeartbeatNow()
	datadir.ReleaseFailed(b.static, b.dirs, dir)
	if online == 0 {
		b.fail(fmt.Errorf("no log directory is left: %w", err))
	}
}

// Failed is closed on a fatal error, such as the loss of the metadata log or the last log
// directory.
func (b *Broker) Failed() <-chan struct{} { return b.failure.happened }

// Err returns the fatal error, or nil if there is none.
func (b *Broker) Err() error {
	select {
	case <-b.failure.happened:
		return b.failure.err
	default:
		return nil
	}
}

// Stop shuts the node down: it hands over leadership, completes in-flight requests, flushes and
// closes the logs, and marks the shutdown as clean. If ctx ends first, Stop aborts in-flight
// requests and still performs the other steps.
func (b *Broker) Stop(ctx context.Context) error { return b.controls.retire(ctx, b.slot) }

// finishStop is the part of Stop that follows stopServing, whose error it takes for the log.
func (b *Broker) finishStop(handover error) (err error) {
	b.stopped.Do(func() {
		b.stopBackground()
		err = b.close()
		b.log.Info("stopped", zap.Bool("cleanly", err == nil && handover == nil))
	})
	return err
}

// stopServing is the part of Stop that needs an active controller.
func (b *Broker) stopServing(ctx context.Context, hasQuorum bool) error {
	var err error
	b.servingStopped.Do(func() {
		b.ready.Store(false)
		if b.role != nil {
			err = b.role.stop(ctx, b.nodeID(), hasQuorum && b.Err() == nil, b.controller.Image())
		}
	})
	return err
}

func (b *Broker) stopBackground() {
	b.cancel()
	b.running.Wait()
}

// close closes the components in reverse order of opening.
func (b *Broker) close() error {
	var err error
	for i := len(b.closers) - 1; i >= 0; i-- {
		err = errors.Join(err, b.closers[i]())
	}
	b.closers = nil
	return err
}

// ClusterID is the cluster's id.
func (b *Broker) ClusterID() string { return b.clusterID }

// NodeID is this node's id in the cluster.
func (b *Broker) NodeID() int32 { return b.static.NodeID }

// Address returns the HOST:PORT of the first client listener, or "" on a controller-only node.
func (b *Broker) Address() string { return b.address(false) }

// ControllerAddress returns the HOST:PORT of the first controller listener, or "" if there is none.
func (b *Broker) ControllerAddress() string { return b.address(true) }

func (b *Broker) address(controller bool) string {
	for _, l := range b.static.Listeners {
		if addrs := b.bound(l.Name); l.Controller == controller && len(addrs) > 0 {
			_, port, _ := net.SplitHostPort(addrs[0].String())
			host := l.Host
			if l.Wildcard() {
				host = "localhost"
			}
			return net.JoinHostPort(host, port)
		}
	}
	return ""
}

// AdminAddress returns the HOST:PORT of the admin HTTP server, or "" if it is off.
func (b *Broker) AdminAddress() string {
	if b.admin == nil {
		return ""
	}
	address := b.admin.Addr().String()
	if host, port, err := net.SplitHostPort(address); err == nil && net.ParseIP(host).IsUnspecified() {
		return net.JoinHostPort("localhost", port)
	}
	return address
}

func (b *Broker) listenerGroups() []listenerGroup {
	var listenerGroups []listenerGroup
	if b.peers.server != nil {
		listenerGroups = append(listenerGroups, b.peers)
	}
	if b.role != nil {
		listenerGroups = append(listenerGroups, b.clients)
	}
	return listenerGroups
}

// bound returns the bound addresses of a listener.
func (b *Broker) bound(listener string) []net.Addr {
	for _, f := range b.listenerGroups() {
		if addrs := f.server.Addrs(listener); len(addrs) > 0 {
			return addrs
		}
	}
	return nil
}

// advertised returns the advertised listeners with their bound ports.
func (b *Broker) advertised() []config.Listener {
	return b.withBoundPorts(b.static.AdvertisedListeners)
}

// withBoundPorts returns a copy of listeners in which port 0 is replaced by the bound port.
func (b *Broker) withBoundPorts(listeners []config.Listener) []config.Listener {
	listeners = slices.Clone(listeners)
	for i, l := range listeners {
		if addrs := b.bound(l.Name); l.Port == 0 && len(addrs) > 0 {
			if _, port, err := net.SplitHostPort(addrs[0].String()); err == nil {
				listeners[i].Port, _ = strconv.Atoi(port)
			}
		}
	}
	return listeners
}

// recoveryProgress returns a callback that records progress for Ready and logs it at most once a
// second.
func (b *Broker) recoveryProgress() func(replica.Opening) {
	var mu sync.Mutex
	last := time.Now()
	return func(o replica.Opening) {
		mu.Lock()
		defer mu.Unlock()
		b.opening.Store(&o)
		if now := time.Now(); now.Sub(last) >= time.Second {
			last = now
			b.log.Info("opening logs", zap.Int("opened", o.Opened), zap.Int("total", o.Logs), zap.Int("unflushed_segments_scanned", o.SegmentsScanned))
		}
	}
}
