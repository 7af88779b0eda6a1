package broker

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"sluice/broker/api"
	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/broker/internal/backend"
	"sluice/broker/internal/node/advertise"
	"sluice/broker/internal/node/coordhost"
	"sluice/broker/internal/node/datadir"
	"sluice/broker/internal/node/feature"
	"sluice/broker/internal/node/inspect"
	"sluice/broker/internal/node/kraft"
	"sluice/broker/internal/node/lifecycle"
	"sluice/broker/internal/node/listener"
	"sluice/broker/internal/node/liveconfig"
	"sluice/broker/internal/txnflow"
	"sluice/broker/metrics"
	"sluice/broker/server"
	"sluice/protocol/uuid"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/replication/transport"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// openUnlessFailed is open, but gives up on a fatal error. The start would otherwise wait forever
// for a component that has stopped, such as the metadata log.
func (b *Broker) openUnlessFailed(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-b.Failed():
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := b.open(ctx); err != nil {
		return cmp.Or(b.Err(), err)
	}
	return nil
}

// open starts the components in dependency order: storage, sockets, the metadata quorum and, on a
// broker, registration, replicas and client listeners.
func (b *Broker) open(ctx context.Context) error {
	background, cancel := context.WithCancel(context.Background())
	b.cancel = cancel
	if b == b.handle {
		b.fs = cmp.Or(b.config.disk, vfs.OS())
		if b.config.Ephemeral {
			b.fs = datadir.NewEphemeralFS(b.static.EphemeralMaxBytes)
		}
	}
	b.disk = datadir.NewDisk(b.fs, backend.IsInternalTopic)
	dirs, metadataDir, err := datadir.Open(b.disk, b.static, datadir.Options{
		AutoFormat: b.config.Dev || b.config.AutoFormat || b.config.Ephemeral, Ephemeral: b.config.Ephemeral,
		ClusterID: b.config.ClusterID, Log: b.log,
	})
	if err != nil {
		return err
	}
	b.dirs, b.clusterID = dirs, dirs[0].ClusterID()
	b.closers = append(b.closers, dirs.Close) // skips directories that the replicas closed
	b.goRun(background, "the disk reserve", b.disk.Run)
	b.running.Go(func() { b.tls.Watch(background) })
	b.localClients = b.newLocalClients()
	b.closers = append(b.closers, b.localClients.Close, b.stopActivity)
	b.metrics = metrics.New(b.config.Version)
	b.metrics.SetQuotas(b.quotas.Metrics)
	if err := b.bind(); err != nil {
		return err
	}
	if err := b.openAdmin(); err != nil { // early, so that /ready reports recovery progress
		return err
	}
	if err := b.openQuorum(background, metadataDir); err != nil {
		return err
	}
	quorum := inspect.Quorum{Controller: b.controller, FS: b.fs, Dir: metadataDir}
	b.metrics.SetState(metrics.State{Ready: b.Ready, Quorum: quorum.Metrics})
	if b.role == nil {
		b.controller.Subscribe(b.apply)
		return nil
	}
	b.waiting = delayed.NewWithClock(b.clock)
	b.openPartitions()
	endpoints := advertise.BrokerEndpoints(b.static, b.advertised())
	if err := b.registration.Register(ctx, b.static, endpoints, b.clusterID, cryptorand.Reader); err != nil {
		return err
	}
	b.authorizer.Load(b.currentACLs)
	// Open the logs only now that the metadata includes this broker's registration. With older
	// metadata, newer partitions on disk would be marked as strays.
	b.controller.Subscribe(b.apply)
	if err := b.registration.Unfence(ctx); err != nil {
		return err
	}
	b.goRun(background, "broker heartbeats", b.registration.Run)
	b.goRun(background, "log maintenance", b.replicas.Run)
	b.goRun(background, "the scrubber", b.scrubber.Run)
	b.running.Go(func() { b.quotas.ResolveHosts(background, b.log) })
	if b.config.Dev {
		upgrade := &lifecycle.FeatureUpgrade{Features: feature.Automatic(), Image: b.controller.Image, Controller: b.channel, Log: b.log}
		if !upgrade.Try(ctx) { // before the first client reads the features
			b.goRun(background, "feature upgrade", upgrade.Run)
		}
	}
	return b.serveClients(quorum)
}

// monotonicMs returns a clock that starts at the current time and ignores later adjustments.
func monotonicMs() func() int64 {
	start := time.Now()
	return func() int64 { return start.UnixMilli() + time.Since(start).Milliseconds() }
}

func (b *Broker) nodeID() metadata.BrokerID { return metadata.BrokerID(b.static.NodeID) }

// bind binds the listeners before recovery, so that an address conflict fails fast. If the start
// may be slow it releases the client ports again: a refused client tries another node, whereas an
// accepted one would wait.
func (b *Broker) bind() error {
	clients, controllers := listener.Configs(b.static, b.config.Network != nil)
	b.tls.Secure(clients)
	b.tls.Secure(controllers)
	var err error
	if len(controllers) > 0 {
		if b.peers, err = b.bindGroup(controllers, nil); err != nil {
			return err
		}
	}
	if b.static.IsBroker {
		f, err := b.bindGroup(clients, b.quotas.ThrottleIP)
		if err != nil {
			return err
		}
		if !startsImmediately(b.static, b.dirs) {
			f.server.Release()
		}
		b.role = &role{clients: f}
	}
	return nil
}

func (b *Broker) bindGroup(listeners []server.ListenerConfig, throttleIP func(string) time.Duration) (listenerGroup, error) {
	f := listenerGroup{handlers: &dispatcher{}}
	f.server = server.New(server.Options{
		Dispatcher: f.handlers, Listeners: listeners, Listen: b.listen, Limits: listener.Limits(b.static),
		Log: b.log, Observer: b.metrics, ThrottleIP: throttleIP,
	})
	if err := f.listen(); err != nil {
		return listenerGroup{}, err
	}
	b.closers = append(b.closers, f.closeConnections)
	return f, nil
}

func (f listenerGroup) listen() error {
	err := f.server.Listen()
	if errors.As(err, new(*server.AddressInUse)) {
		return fmt.Errorf("%w: stop that program, or choose another address with --listen HOST:PORT or the listeners config", err)
	}
	return err
}

// closeConnections closes the remaining connections without draining them.
func (f listenerGroup) closeConnections() error {
	ctx, cancel := context.WithCancel(context.Background())
	cancel()
	if err := f.server.Shutdown(ctx); !errors.Is(err, context.Canceled) {
		return err
	}
	return nil
}

// openQuorum loads the metadata log. A controller also joins the quorum and starts serving.
func (b *Broker) openQuorum(background context.Context, metadataDir string) error {
	directory, err := datadir.MetadataID(b.fs, metadataDir)
	if err != nil {
		return err
	}
	endpoints := advertise.ControllerEndpoints(b.static, b.withBoundPorts(b.static.Listeners))
	o := kraft.Options(b.static, b.clusterID, endpoints)
	o.FS, o.Dir, o.DirectoryID = b.disk, metadataDir, directory
	o.Machine.InternalTopics = backend.InternalTopics()
	o.Machine.FoldsCase = slices.ContainsFunc(b.dirs, (*logdir.Dir).FoldsCase)
	o.Dial, o.Random, o.Log = b.dialer(o.Listener), cryptorand.Reader, b.log
	o.NowMs, o.MonotonicMs = b.clock.NowMs, monotonicMs()
	if !b.config.Ephemeral {
		reserved := vfs.WithReserve(b.disk, vfs.FilesOfMetadata())
		o.FS, b.closers = reserved, append(b.closers, reserved.Close)
	}
	b.controller, err = controller.Open(o)
	if err != nil {
		return err
	}
	b.closers = append(b.closers, b.controller.Close)
	remote := transport.New(b.transportOptions(b.peerClientID("controller-channel"), kraft.Listener(b.static)))
	b.closers = append(b.closers, remote.Close)
	b.channel = &lifecycle.Channel{
		NodeID: b.static.NodeID, Quorum: b.controller, Remote: remote,
		AttemptTimeout: time.Duration(b.static.ControllerSocketTimeoutMs) * time.Millisecond, Log: b.log,
	}
	var handlers *api.Handlers
	if b.static.IsController {
		deps := b.sharedDeps()
		deps.Kind, deps.Quorum = api.ControllerListener, clusterController{b.controller}
		handlers = api.New(deps)
		b.channel.Local = handlers.Call
	}
	b.goRun(background, "the metadata log", b.controller.Run)
	b.maintainCredentials(background)
	if b.peers.server != nil {
		b.peers.handlers.Handlers = handlers
		b.peers.server.Serve()
		r, err := lifecycle.NewController(b.nodeID(), endpoints, b.channel, b.log, cryptorand.Reader)
		if err != nil {
			return err
		}
		b.controller.Subscribe(r.Apply)
		b.loadACLsWhenCaughtUp(r)
		b.goRun(background, "controller registration", r.Run)
	}
	return nil
}

// sharedDeps returns the dependencies common to broker and controller handlers.
func (b *Broker) sharedDeps() api.Deps {
	return api.Deps{
		NodeID: b.nodeID(), Log: b.log, NowMs: b.clock.NowMs, Clock: b.clock,
		Config:      b.settings.Broker,
		TopicConfig: b.settings.Topic,
		SASL:        b.sasl,
		Quotas:      b.quotas,
		Authorizer:  b.authorizer,
		Audit:       b.audit,
		Metrics:     b.metrics,
		Controller:  clusterController{b.controller}, KRaftVersion: b.controller.KRaftVersion,
		Features:  feature.Served(),
		Trace:     &b.controls.trace,
		LogLevels: liveconfig.NewLogLevels(b.config.LogLevel),
	}
}

// openPartitions creates the replica set, fetchers and coordinators. The first metadata delta opens
// the logs.
func (b *Broker) openPartitions() {
	b.registration = lifecycle.NewBroker(b.static, b.channel, b.controller.Image, b.controller.AppliedOffset, func() []uuid.UUID { return b.replicas.CordonedDirectories() }, b.dirs, b.log)
	b.replicas = replica.NewSet(replica.Options{
		NodeID: b.nodeID(), FS: b.disk, Dirs: b.dirs, Log: b.log, NowMs: b.clock.NowMs,
		Clock: b.clock, MonotonicMs: monotonicMs(),
		BrokerEpoch:       b.registration.Epoch,
		Controller:        isrController{b.channel},
		AssignDirectories: isrController{b.channel}.assignDirectories,
		Broker:            b.settings.ReplicaBroker,
		Topic:             b.settings.ReplicaTopic,
		Changed:           func(serial uint64) { b.waiting.Changed(delayed.Key(serial)) },
		Progress:          b.recoveryProgress(),
		Opened:            b.followOpened,
		Failed:            b.directoryFailed,
		Internal:          backend.IsInternalTopic,
	})
	b.closers = append(b.closers, b.replicas.Close)
	b.scrubber = b.newScrubber()
	b.fetchers = b.newFetchers()
	b.closers = append(b.closers, func() error {
		b.fetchers.Close()
		return nil
	})
	b.openCoordinators()
}

// openCoordinators creates the coordinators in dependency order: the marker writer needs the
// group coordinator, and the transaction coordinator needs the marker writer and producer IDs.
func (b *Broker) openCoordinators() {
	node := coordhost.Node{Settings: b.settings, Replicas: b.replicas, Image: b.controller.Image, Clock: b.expiryClock(), Log: b.log}
	forGroups := node
	forGroups.Clock = sessionClock{b.clock, node.Clock}
	b.groups = coordhost.NewGroups(forGroups)
	b.producerIDs = &txnflow.ProducerIDs{NodeID: b.nodeID(), Image: node.Image, Channel: b.channel, Log: b.log, Unused: &b.controls.nextProducerID}
	markers := &txnflow.MarkerWriter{
		NodeID: b.nodeID(), Peers: b.newPeers("transaction-markers"), Replicas: replicaTable{b.replicas},
		Groups: b.groups, Waiting: b.waiting, Image: node.Image, NowMs: b.clock.NowMs, Log: b.log,
	}
	b.transactions = coordhost.NewTransactions(node, markers, b.producerIDs)
	b.openShares(node)
	b.closers = append(b.closers, b.closeCoordinators)
}

func (r *role) closeCoordinators() error {
	r.shares.Close()
	r.shareStates.Close()
	r.transactions.Close()
	r.groups.Close()
	return nil
}

// serveClients creates the client handlers and starts accepting connections.
func (b *Broker) serveClients(quorum inspect.Quorum) error {
	deps := b.sharedDeps()
	deps.Channel = b.channel
	deps.Faults = &b.controls.faults
	deps.TopicPeers = b.newPeers("topic-propagation")
	deps.Peers = b.newPeers("transaction-partitions")
	deps.Replicas = replicaTable{b.replicas}
	deps.Waiting = b.waiting
	deps.Sessions = fetchsession.New(b.static.MaxIncrementalFetchSessionCacheSlots, rand.Int32)
	deps.Listeners = advertise.NewResolver(b.liveAdvertised(), b.config.PublishedPort, int(b.config.ForwardedPort))
	deps.Deleted = &b.deleted
	deps.Groups, deps.Transactions, deps.ProducerIDs = b.groups, b.transactions, b.producerIDs
	deps.Shares, deps.ShareStates, deps.ShareOffsets = b.shares, b.shareStates, b.shareOffsets
	started := b.clock.Elapsed()
	deps.Uptime = func() time.Duration { return b.clock.Elapsed() - started }
	deps.Activity, deps.ConsoleReport = &b.activity, b.consoleReport()
	deps.CheckSSL = b.tls.Check
	b.clients.handlers.Handlers = api.New(deps)
	b.closers = append(b.closers, func() error {
		b.waiting.Close()
		return nil
	})
	node := &inspect.Node{
		ID: b.nodeID(), Ready: b.Ready, Config: b.settings.Broker, Image: b.controller.Image,
		Replicas: b.replicas, Fetchers: b.fetchers, Scrubber: b.scrubber,
		Quorum: quorum, Peers: b.newPeers("metrics"),
		Groups: b.groups.Runtime, Rebalances: b.groups.Rebalances, Transactions: b.transactions.Runtime,
		Clock: b.clock, Log: b.log,
	}
	state := node.Metrics()
	state.Share = b.shares.Metrics
	b.metrics.SetState(state)
	if err := b.clients.listen(); err != nil {
		return err
	}
	b.clients.server.Serve()
	b.shares.Go(b.shareOffsets.Queues.Sweep)
	return nil
}

// stop stops serving clients. If other brokers are live it hands over leadership first, so that
// producers continue there. Otherwise it completes in-flight requests first.
func (r *role) stop(ctx context.Context, self metadata.BrokerID, healthy bool, image *metadata.Image) error {
	var err error
	leave := func() {
		if healthy {
			err = errors.Join(err, r.registration.Leave(ctx))
		}
	}
	others := false
	for b := range image.Brokers() {
		others = others || b.ID != self && !b.Fenced
	}
	if others {
		leave()
	}
	r.clients.server.Drain()
	if r.clients.handlers.Handlers != nil {
		r.clients.handlers.Stop()
	}
	// Closing the coordinators sends NOT_COORDINATOR to members waiting in a rebalance.
	err = errors.Join(err, r.closeCoordinators(), r.clients.server.Shutdown(ctx))
	if !others {
		leave()
	}
	return err
}

// startsImmediately reports whether the start waits for neither other nodes nor log recovery. Early
// clients are then served sooner from the accept queue than after a reconnect.
func startsImmediately(c *config.Broker, dirs logdir.Dirs) bool {
	voters, _ := kraft.Members(c)
	return len(voters) == 1 && voters[0].ID == c.NodeID &&
		!slices.ContainsFunc(dirs, func(d *logdir.Dir) bool { return !d.CleanShutdown() && len(d.Partitions()) > 0 })
}

// dispatcher lets a server bind before its handlers exist. Handlers is set before Serve is called.
type dispatcher struct{ *api.Handlers }

var _ server.Orderer = dispatcher{}
