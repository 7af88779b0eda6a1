package node

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"errors"
	"slices"
	"time"

	"sluice/broker/api"
	"sluice/broker/api/pipeline"
	"sluice/broker/metrics"
	"sluice/broker/node/advertise"
	"sluice/broker/node/datadir"
	"sluice/broker/node/feature"
	"sluice/broker/node/inspect"
	"sluice/broker/node/kraft"
	"sluice/broker/node/lifecycle"
	"sluice/broker/node/liveconfig"
	"sluice/internal/memory"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/controller"
	"sluice/replication/transport"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
)

// openUnlessFailed is open, but gives up on a fatal error. The start would otherwise wait forever
// for a component that has stopped, such as the metadata log.
func (n *Node) openUnlessFailed(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		select {
		case <-n.options.Failure.Happened():
			cancel()
		case <-ctx.Done():
		}
	}()
	if err := n.open(ctx); err != nil {
		return cmp.Or(n.options.Failure.Err(), err)
	}
	return nil
}

// open starts the components in dependency order: storage, sockets, the metadata quorum and, on a
// broker, registration, replicas and client listeners.
func (n *Node) open(ctx context.Context) error {
	background, cancel := context.WithCancel(context.Background())
	n.cancel = cancel
	n.metrics = metrics.New(n.options.Version)
	n.disk = datadir.NewDisk(n.timeDisks(), usesReserve)
	dirs, metadataDir, err := datadir.Open(n.disk, n.static, datadir.Options{
		AutoFormat: n.options.Dev || n.options.AutoFormat || n.options.Ephemeral, Ephemeral: n.options.Ephemeral, Dev: n.options.Dev,
		ClusterID: n.options.ClusterID, Log: n.log,
	})
	if err != nil {
		return err
	}
	n.dirs, n.clusterID = dirs, dirs[0].ClusterID()
	n.closers = append(n.closers, dirs.Close) // skips directories that the replicas closed
	n.disks = n.newDisks(metadataDir)
	n.localClients = n.newLocalClients()
	n.closers = append(n.closers, n.localClients.Close, func() error {
		n.activity.Stop()
		return nil
	})
	n.metrics.SetQuotas(n.quotas.Metrics)
	n.metrics.SetMemory(n.memory)
	n.producers = n.newProducerBudget()
	n.metrics.SetMaxSeries(func() int { return n.settings.Broker().MetricsMaxSeries() })
	if err := n.bind(); err != nil {
		return err
	}
	if err := n.bindEndpoints(); err != nil {
		return err
	}
	if err := n.options.Bound(); err != nil {
		return err
	}
	if err := n.openQuorum(ctx, background, metadataDir); err != nil {
		return err
	}
	quorum := inspect.Quorum{Controller: n.controller, FS: n.fs, Dir: metadataDir}
	n.metrics.SetState(metrics.State{Ready: n.Ready, Quorum: quorum.Metrics, Disks: n.diskMetrics, Services: n.serviceMetrics, Certificates: n.tls.Metrics})
	if n.role == nil {
		n.controller.Subscribe(n.apply)
		n.isOpen.Store(true)
		return nil
	}
	return n.openBroker(ctx, background, quorum)
}

// monotonicMs returns a clock that starts at the current time and ignores later adjustments.
func monotonicMs() func() int64 {
	start := time.Now()
	return func() int64 { return start.UnixMilli() + time.Since(start).Milliseconds() }
}

// openQuorum loads the metadata log. A controller also joins the quorum and starts serving.
func (n *Node) openQuorum(ctx, background context.Context, metadataDir string) error {
	directory, err := datadir.MetadataID(n.fs, metadataDir)
	if err != nil {
		return err
	}
	endpoints := advertise.ControllerEndpoints(n.static, n.withBoundPorts(n.static.Listeners))
	o := kraft.Options(n.static, n.clusterID, endpoints)
	o.FS, o.Dir, o.DirectoryID = n.disk, metadataDir, directory
	o.Machine.InternalTopics = owntopic.Names()
	o.Machine.FoldsCase = slices.ContainsFunc(n.dirs, (*logdir.Dir).FoldsCase)
	o.Dial, o.Random, o.Log = n.dialer(o.Listener), cryptorand.Reader, n.log
	o.DialProbe = n.dialPlain
	o.Connecting = n.outages.Connecting
	o.NowMs, o.MonotonicMs = n.clock.NowMs, monotonicMs()
	if !n.options.Ephemeral {
		reserved := vfs.WithReserve(n.disk, vfs.FilesOfMetadata())
		o.FS = reserved
		n.closers = append(n.closers, reserved.Close)
	}
	if err := n.prepareDiscard(ctx, o); err != nil {
		return err
	}
	pulses := n.newPulses()
	n.pulses = pulses
	if pulses != nil {
		o.Watcher = pulses
	}
	n.controller, err = controller.Open(o)
	if err != nil {
		return err
	}
	n.closers = append(n.closers, n.controller.Close)
	n.leaders.Quorum = n.controller
	n.watchDisks()
	remote := transport.New(n.transportOptions(n.peerClientID("controller-channel"), n.static.ControllerListenerName()))
	n.closers = append(n.closers, remote.Close)
	n.channel = &lifecycle.Channel{
		NodeID: n.static.NodeID, Quorum: &n.leaders, Remote: remote,
		AttemptTimeout: time.Duration(n.static.ControllerSocketTimeoutMs) * time.Millisecond, Log: n.log,
	}
	var handlers *api.Handlers
	if n.static.IsController {
		node, deps := n.sharedDeps()
		node.Kind, deps.Quorum = pipeline.ControllerListener, clusterController{n.controller}
		if pulses != nil {
			deps.Pulse = pulses.ServeController
		}
		handlers = api.New(node, deps)
		n.channel.Local = handlers.Call
	}
	n.goRun(background, "the metadata log", func(ctx context.Context) error {
		err := n.controller.Run(ctx)
		n.diverged.Store(errors.Is(err, controller.ErrDiverged))
		return err
	})
	n.startServices(n.nodeServices(datadir.Presence{FS: n.fs, Dirs: n.dirs, MetadataDir: metadataDir, MetadataID: directory}))
	if pulses != nil {
		n.running.Go(func() { pulses.Run(background) })
	}
	if n.peers.server != nil {
		n.peers.handlers.Handlers = handlers
		n.peers.server.Serve()
		r, err := lifecycle.NewController(n.static, endpoints, n.channel, n.log, cryptorand.Reader)
		if err != nil {
			return err
		}
		n.controller.Subscribe(r.Apply)
		n.loadACLsWhenCaughtUp(r)
		n.goRun(background, "controller registration", r.Run)
	}
	return nil
}

// sharedDeps returns the dependencies common to broker and controller handlers.
func (n *Node) sharedDeps() (pipeline.Node, api.Deps) {
	node := pipeline.Node{
		NodeID: n.nodeID(), Log: n.log, NowMs: n.clock.NowMs, Clock: n.clock, Config: n.settings.Broker, Metrics: n.metrics,
		Controller: clusterController{n.controller}, Responses: n.memory.Pool(memory.Responses), Memory: n.memory,
		SASL: n.sasl, Quotas: n.quotas, Authorizer: n.authorizer, Audit: n.audit, Trace: n.options.Test.Trace,
	}
	return node, api.Deps{
		TopicConfig: n.settings.Topic, KRaftVersion: n.controller.KRaftVersion, Features: feature.Served(),
		Reports: n.reports, Calls: n.callTable(), LogLevels: liveconfig.NewLogLevels(n.options.LogLevel),
	}
}
