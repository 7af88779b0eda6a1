package node

import (
	"cmp"
	"context"
	cryptorand "crypto/rand"
	"maps"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"sluice/broker/afterloss"
	"sluice/broker/api"
	"sluice/broker/api/autocreate"
	"sluice/broker/api/refusal"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/broker/metrics/telemetry"
	"sluice/broker/node/advertise"
	"sluice/broker/node/coordhost"
	"sluice/broker/node/feature"
	"sluice/broker/node/inspect"
	"sluice/broker/node/lifecycle"
	"sluice/broker/node/listener"
	"sluice/broker/peer/noderpc"
	"sluice/broker/peer/topiclog"
	"sluice/broker/share"
	"sluice/broker/share/heartbeat"
	"sluice/broker/share/persister"
	"sluice/broker/share/shareadmin"
	"sluice/broker/share/sweep"
	"sluice/broker/txnflow"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/internal/wake"
	"sluice/protocol/kafkaversion"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/fetcher"
	"sluice/replication/metadata"
	"sluice/replication/replica"
)

// role is the part of a node that serves clients and holds partitions.
type role struct {
	clients        listenerGroup
	gate           *listener.Gate // of the client listeners
	registration   *lifecycle.Broker
	replicas       *replica.Set
	fetchers       *fetcher.Set
	scrubber       *replica.Scrubber
	groups         *coordhost.Groups
	transactions   *coordhost.Transactions
	shareStates    *coordhost.ShareStates
	shares         *share.Leader
	sweeper        *sweep.Sweeper
	shareOffsets   *shareadmin.Offsets
	state          *topiclog.Table // of the services
	stateChanged   wake.Signal     // notified when this broker, as its leader, has updated state
	refusals       *refusal.Log
	inspected      *inspect.Node
	producerIDs    *txnflow.ProducerIDs
	deleted        autocreate.DeletedTopics
	waiting        *delayed.Purgatory
	producerChecks *afterloss.Transactions
	offsetChecks   *afterloss.Offsets
	lostEpochs     afterloss.LostEpochs
	// lostTransactions is set for good when the broker takes over a transaction log that may lack records.
	lostTransactions atomic.Bool
	telemetry        *telemetry.Service
	forwarder        *telemetry.Forwarder // nil without a collector
}

// openBroker registers the broker, opens its logs and serves clients. ctx bounds the start, and
// background the goroutines that it leaves running.
func (n *Node) openBroker(ctx, background context.Context, quorum inspect.Quorum) error {
	n.waiting = delayed.NewWithClock(n.clock)
	n.refusals = refusal.NewLog(n.log, n.clock)
	n.openPartitions()
	n.openState()
	n.openTelemetry()
	n.inspected = n.inspect(quorum)
	if err := n.openAddons(background); err != nil {
		return err
	}
	endpoints := advertise.BrokerEndpoints(n.static, n.advertised())
	if err := n.registration.Register(ctx, n.static, endpoints, n.clusterID, n.replicas.LastRun(), cryptorand.Reader); err != nil {
		return err
	}
	n.hasRegistered.Store(true)
	for _, a := range n.addons {
		if a.Registered != nil {
			a.Registered(ctx)
		}
	}
	if n.pulses != nil {
		n.pulses.Hurry() // until the voters have a pulse with the new epoch, only its session could fence the broker
	}
	n.authorizer.Load(n.currentACLs)
	// Open the logs only now that the metadata includes this broker's registration. With older
	// metadata, newer partitions on disk would be marked as strays.
	n.controller.Subscribe(n.apply)
	// Connections do not wait for a reload, so the first ones could miss a dynamic ssl.client.auth.
	n.tls.Refresh()
	if err := n.registration.Unfence(ctx); err != nil {
		return err
	}
	n.goRun(background, "broker heartbeats", n.registration.Run)
	n.goRun(background, "log maintenance", n.replicas.Run)
	upgrade := n.upgradeFeatures(ctx) // before the first client reads them
	if err := n.openEndpoints(); err != nil {
		return err
	}
	n.isOpen.Store(true)
	if err := n.serveClients(); err != nil {
		return err
	}
	n.startServices(n.brokerServices(upgrade))
	n.startAddonServices()
	// Unfencing has made the broker a leader, but the heartbeat's response does not wait for the replicas to
	// learn that. The wait comes last, because the controller fences a broker that refuses connections.
	if err := n.AwaitMetadata(ctx, n.controller.Image().Offset()); err != nil {
		return err
	}
	return n.options.Failure.Err()
}

// upgradeFeatures gives a dev broker the features of a new cluster. It returns nil unless some remain.
func (n *Node) upgradeFeatures(ctx context.Context) *lifecycle.FeatureUpgrade {
	upgrade := &lifecycle.FeatureUpgrade{Features: feature.Automatic(), Image: n.controller.Image, Controller: n.channel, Log: n.log}
	if !n.options.Dev || upgrade.Try(ctx) {
		return nil
	}
	return upgrade
}

// ownEpoch returns the broker epoch, unless the controller of another history may have assigned it. With
// that epoch in its clean shutdown marker, the broker would count as crashed in its own history.
func (n *Node) ownEpoch() metadata.BrokerEpoch {
	if n.diverged.Load() && !n.hasStarted.Load() {
		return metadata.NoBrokerEpoch
	}
	return n.registration.Epoch()
}

// openPartitions creates the replica set, fetchers and coordinators. The first metadata delta opens
// the logs.
func (n *Node) openPartitions() {
	n.registration = lifecycle.NewBroker(n.static, n.channel, n.controller.Image, n.controller.AppliedOffset, func() []uuid.UUID { return n.replicas.CordonedDirectories() }, n.dirs, n.log)
	n.replicas = replica.NewSet(replica.Options{
		NodeID: n.nodeID(), FS: n.disk, Dirs: n.dirs, Log: n.log, NowMs: n.clock.NowMs,
		Clock: n.clock, MonotonicMs: monotonicMs(), Memory: n.memory,
		BrokerEpoch:       n.ownEpoch,
		Controller:        isrController{n.channel},
		AssignDirectories: isrController{n.channel}.assignDirectories,
		Broker:            n.settings.ReplicaBroker,
		Topic:             n.settings.ReplicaTopic,
		NeededFrom:        func(topic string, id topicpartition.Key) int64 { return n.shares.NeededFrom(topic, id) },
		Changed:           func(serial uint64) { n.waiting.Changed(delayed.Key(serial)) },
		ChangedTogether:   n.waiting.ChangedTogether,
		InMemory:          n.options.Ephemeral,
		Progress:          n.recoveryProgress(),
		Opened:            n.followOpened,
		Failed:            n.directoryFailed,
		Internal:          usesReserve,
		Producers:         n.producers,
		BeforeLoss:        n.beforeLoss(),
		AfterLoss:         n.afterLoss,
		DeletedTopics:     n.controller.TakeDeletedTopics,
	})
	n.closers = append(n.closers, n.replicas.Close)
	n.scrubber = n.newScrubber()
	n.fetchers = n.newFetchers()
	n.closers = append(n.closers, func() error {
		n.fetchers.Close()
		return nil
	})
	n.openCoordinators()
}

func (n *Node) newScrubber() *replica.Scrubber {
	return replica.AttachScrubber(n.replicas, replica.ScrubOptions{
		Request: n.newPeers("repair").Request,
		Config: func() replica.ScrubConfig {
			c := n.settings.Broker()
			return replica.ScrubConfig{IntervalMs: c.ScrubIntervalMs, BytesPerSecond: c.ScrubBytesPerSecond}
		},
		FS: n.fs, Dir: n.dirs[0].Path(), Log: n.log.Named("scrubber"),
	})
}

// openCoordinators creates the coordinators in dependency order: the marker writer needs the
// group coordinator, and the transaction coordinator needs the marker writer and producer IDs.
func (n *Node) openCoordinators() {
	node := coordhost.Node{Settings: n.settings, Replicas: n.replicas, Image: n.controller.Image, Clock: n.expiryClock(), Log: n.log, Memory: n.memory, Dev: n.options.Dev}
	forGroups := node
	forGroups.LostEpochEnd = n.lostEpochs.End
	forGroups.Peers = n.newPeers("idle-offsets")
	forGroups.Clock = sessionClock{n.clock, node.Clock}
	n.groups = coordhost.NewGroups(forGroups, n.rebalanced)
	n.producerIDs = &txnflow.ProducerIDs{NodeID: n.nodeID(), Image: node.Image, Channel: n.channel, Log: n.log, Unused: n.options.Test.NextProducerID}
	markers := &txnflow.MarkerWriter{
		NodeID: n.nodeID(), Peers: n.newPeers("transaction-markers"), Replicas: replicaTable{n.replicas},
		Groups: n.groups, Waiting: n.waiting, Image: node.Image, NowMs: n.clock.NowMs, Log: n.log,
	}
	n.openLossChecks(markers)
	n.transactions = coordhost.NewTransactions(node, txnflow.CheckedWriter{MarkerWriter: markers, Checks: n.producerChecks}, n.producerIDs, n.refusals)
	n.openShares(node)
	n.closers = append(n.closers, n.closeCoordinators)
}

func (n *Node) expiryClock() clock.Clock { return cmp.Or(n.options.Test.ExpiryClock, n.clock) }

// sessionClock is the group coordinator's clock. TestHooks.ExpiryClock moves only its wall-clock
// time, so offsets age while the members, whose heartbeats follow real time, keep their sessions.
type sessionClock struct {
	clock.Clock
	wall clock.Clock
}

func (c sessionClock) NowMs() int64 { return c.wall.NowMs() }

// openShares creates the share coordinator and the components that serve share groups.
func (n *Node) openShares(node coordhost.Node) {
	n.shareStates = coordhost.NewShareStates(node)
	state := &persister.Client{Image: node.Image, Brokers: n.newBrokers("share-state"), CreateTopic: n.topicCreator().CreateInternal, Clock: n.clock}
	n.shares = share.NewLeader(share.Options{
		NodeID: n.nodeID(), Config: n.settings.Broker, Image: node.Image, Retention: n.settings.Retention, Replicas: replicaTable{n.replicas},
		Waiting: n.waiting, State: state, Brokers: n.newBrokers(deadLetters), Controller: n.channel,
		Clock: node.Clock, LogTime: n.options.Test.LogTime, Cleared: n.options.Test.Cleared, Log: n.log,
	})
	n.shares.UseMemory(n.memory)
	queues := &shareadmin.Queues{Leader: n.shares, Groups: n.groups, Brokers: n.newBrokers("queues")}
	n.shareOffsets = &shareadmin.Offsets{Lifetime: n.shares.Lifetime(), Groups: n.groups, State: state, Queues: queues, Log: n.log}
}

func (r *role) closeCoordinators() error {
	r.shares.Close()
	r.shareStates.Close()
	r.transactions.Close()
	r.groups.Close()
	return nil
}

func (n *Node) inspect(quorum inspect.Quorum) *inspect.Node {
	return &inspect.Node{
		ID: n.nodeID(), Ready: n.Ready, Config: n.settings.Broker, Image: n.controller.Image,
		Replicas: n.replicas, Fetchers: n.fetchers, Scrubber: n.scrubber, Producers: n.producers,
		Quorum: quorum, Peers: n.newPeers("metrics"),
		Groups: n.groups.Runtime, Rebalances: n.groups.Rebalances, Transactions: n.transactions.Runtime,
		Cleared: n.options.Test.Cleared, Clock: n.clock, Log: n.log,
	}
}

// serveClients creates the client handlers and starts accepting connections.
func (n *Node) serveClients() error {
	node, deps := n.sharedDeps()
	node.Channel, node.ControllerVersion = n.channel, n.channel.MaxVersion
	deps.Telemetry = n.telemetry
	node.Faults = n.options.Test.Faults
	deps.Cleared = n.options.Test.Cleared
	node.Fetching = n.options.Test.Fetching
	deps.TopicPeers = n.newPeers("topic-propagation")
	deps.Peers = n.newPeers("transaction-partitions")
	deps.Replicas, deps.ProducerChecks, deps.OffsetChecks = replicaTable{n.replicas}, n.producerChecks, n.offsetChecks
	deps.Waiting = n.waiting
	if n.pulses != nil {
		deps.Pulse = n.pulses.ServeBroker
	}
	deps.Sessions = fetchsession.New(n.static.MaxIncrementalFetchSessionCacheSlots, rand.Int32)
	if !n.static.IsSet("max.incremental.fetch.session.cache.slots") {
		deps.Sessions.Grow()
	}
	deps.Sessions.UseMemory(n.memory.Pool(memory.FetchSessions))
	deps.Listeners = advertise.NewResolver(n.liveAdvertised(), n.options.PublishedPort, n.options.ForwardedPort)
	deps.Deleted = &n.deleted
	deps.Groups, deps.Transactions, deps.ProducerIDs = n.groups, n.transactions, n.producerIDs
	deps.Shares, deps.ShareStates, deps.ShareOffsets = n.shares, n.shareStates, n.shareOffsets
	started := n.clock.Elapsed()
	deps.Uptime = func() time.Duration { return n.clock.Elapsed() - started }
	empty := n.controller.Image().TopicCount() == 0
	deps.NewCluster = func() bool { return empty }
	node.Activity = &n.activity
	node.Kafka = kafkaversion.BrokerOf(n.static.KafkaVersion())
	deps.DisconnectGraceMs = n.static.GroupDisconnectGraceMs(n.options.Dev)
	node.Refusals = n.refusals
	node.SetupDone = n.options.Prepared
	deps.SchemaValidator = n.schemaValidator()
	deps.AppendedAt = n.appendedAt
	deps.Calls[noderpc.Unread] = n.inspected.UnreadHandler()
	deps.Calls[noderpc.Heartbeat] = heartbeat.Handler(n.groups)
	maps.Copy(deps.Calls, n.lossCalls())
	deps.CheckSSL = n.tls.Check
	n.clients.handlers.Handlers = api.New(node, deps)
	n.closers = append(n.closers, func() error {
		n.waiting.Close()
		return nil
	})
	state := n.inspected.Metrics()
	state.Share = n.shares.Metrics
	state.Services = n.serviceMetrics
	state.Disks = n.diskMetrics
	state.Certificates = n.tls.Metrics
	state.Refusals = n.refusals.Metrics
	for _, a := range n.addons {
		if a.Metrics != nil {
			a.Metrics(&state)
		}
	}
	n.metrics.SetState(state)
	if err := n.clients.listen(); err != nil {
		return err
	}
	n.clients.server.Serve()
	return nil
}
