// Package node is the composition root of one running node: a broker, a controller, or both. It opens
// storage, the metadata quorum, replicas, coordinators and listeners in that order, and closes them
// in reverse. It knows add-ons only through package addon. A Node runs once; package host starts another
// to restart it.
//
// Start assigns the components on one goroutine and never replaces them. Other goroutines may use
// those that exist when Options.Bound is called, and the rest once Started is true.
package node

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/addon"
	"sluice/broker/api/autocreate"
	"sluice/broker/config"
	"sluice/broker/metrics"
	"sluice/broker/metrics/activity"
	"sluice/broker/node/datadir"
	"sluice/broker/node/lifecycle"
	"sluice/broker/node/listener"
	"sluice/broker/node/liveconfig"
	"sluice/broker/peer/localclient"
	"sluice/broker/peer/outage"
	"sluice/broker/security/audit"
	"sluice/broker/security/authn"
	"sluice/broker/security/authz"
	"sluice/broker/security/quota"
	"sluice/broker/service"
	"sluice/internal/clock"
	"sluice/internal/memory"
	"sluice/protocol/ext/report"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/replica"
	"sluice/storage/logdir"
	"sluice/storage/partlog"
	"sluice/storage/vfs"
)

// Node is one run of a node. Its methods are safe for concurrent use.
type Node struct {
	options   Options
	addons    []addon.Parts
	fs        vfs.FS
	static    *config.Broker
	settings  *liveconfig.Settings
	log       *zap.Logger
	tls       listener.TLS
	sasl      *authn.Authenticator
	quotas    *quota.Enforcer
	clock     clock.Clock
	memory    *memory.Accountant
	producers *partlog.ProducerBudget

	boundHosts map[string][]string // by listener; set by bind, and never changed

	authorizer *authz.Authorizer // nil without authorizer.class.name
	audit      *audit.Log        // nil if disabled

	timed        *vfs.Timed    // fs with the times of its directories
	disk         *datadir.Disk // timed with the reserves of dirs
	disks        *lifecycle.Disks
	pulses       *lifecycle.Pulses // nil if fast failover is off
	leaders      lifecycle.Leaders
	dirs         logdir.Dirs
	clusterID    string
	controller   *controller.Controller // an observer on nodes without the controller role
	channel      *lifecycle.Channel
	metrics      *metrics.Broker
	activity     activity.Monitor // records only while a console shows its live view
	localClients *localclient.Brokers
	peerClients  peerClients
	outages      *outage.Log
	creations    autocreate.Log // one for all creators, because its sampler takes 448 KiB
	endpoints    []*endpoint    // those of the add-ons that are on
	peers        listenerGroup  // controller listeners; server is nil if there are none
	*role                       // nil on a controller-only node

	ready         atomic.Bool                     // set once the node is open, before prepare; cleared by StopServing and by a fatal error
	hasStarted    atomic.Bool                     // set with ready, and never cleared
	hasRegistered atomic.Bool                     // the broker has its epoch
	diverged      atomic.Bool                     // the metadata log has stopped, because the leader has another history
	opening       atomic.Pointer[replica.Opening] // progress of log recovery; nil before it begins

	reports      report.Table
	isOpen       atomic.Bool // every component that a report reads exists; set before clients are served
	lastReport   recent[report.Node]
	lastBackup   recent[*report.Backup]
	lastSkipped  recent[*report.SkippedConfigs]
	lastContacts recent[[]report.Contact]
	lastHeap     recent[*report.Heap]
	lastStrays   recent[report.Strays]

	services       *service.Frame
	cancel         context.CancelFunc // stops the goroutines in running
	running        sync.WaitGroup
	stopWatch      func()         // ends disks.Run; nil before that begins
	closers        []func() error // appended to by Start, and run in reverse order
	servingStopped sync.Once
	closed         sync.Once

	acting struct {
		sync.Mutex
		standing standing
		ended    bool // set when the node begins to close
	}

	applied struct { // the last applied metadata
		sync.Mutex
		image    *metadata.Image
		replicas int64 // that image assigns to this broker
	}
	applyingSince atomic.Pointer[time.Time] // nil unless apply is running
}

// New returns a node that has not started, and holds no resource.
func New(o Options) *Node {
	n := &Node{options: o, fs: o.FS, static: o.Static, log: o.Log, clock: clock.OrSystem(o.Clock)}
	n.memory = memory.NewSoftAccountant(n.static.MemoryBytes(), memory.ItemsPerNode*n.static.MaxItemBytes())
	n.settings = liveconfig.New(n.static, o.Log)
	n.outages = outage.NewLog(o.Log)
	n.creations = autocreate.NewLog(o.Log)
	n.resizeShares()
	return n
}

// Start runs the node with add-ons, of which it needs none. It returns when clients can produce or, on a
// controller-only node, when the node takes part in the quorum. ctx bounds only the start. Errors are
// written for the operator.
func (n *Node) Start(ctx context.Context, addons ...addon.Parts) error {
	began := time.Now()
	n.addons = addons
	n.reports = n.reportTable()
	n.services = service.New(service.Options{Self: n.nodeID(), CatchUp: n.catchUp, Clock: n.clock, Log: n.log})
	n.warnAboutProfile()
	n.openAuthorizer()
	err := n.openCredentials(ctx)
	if err != nil {
		return err
	}
	n.quotas, err = quota.New(n.static.Quotas(), clock.System())
	if err != nil {
		return err
	}
	if err := n.openUnlessFailed(ctx); err != nil {
		return errors.Join(err, n.close())
	}
	n.hasStarted.Store(true)
	n.ready.Store(true) // the local clients of the next step reach only a broker that is serving
	if n.pulses != nil {
		n.pulses.Hurry() // they say that the broker listens
	}
	if err := n.prepare(ctx); err != nil {
		return errors.Join(err, n.StopServing(ctx, false), n.close())
	}
	for _, e := range n.endpoints {
		e.server.Serve()
	}
	n.announce(time.Since(began))
	return nil
}

// goRun runs a part of failure detection or replication until the node closes. An error from it fails
// the node. Other background work belongs in services.go.
func (n *Node) goRun(ctx context.Context, name string, run func(context.Context) error) {
	n.running.Go(func() {
		if err := run(ctx); err != nil && ctx.Err() == nil {
			n.fail(fmt.Errorf("%s: %w", name, err))
		}
	})
}

func (n *Node) fail(err error) {
	n.options.Failure.record(err, func() {
		n.log.Error("fatal broker error", zap.Error(err))
		n.ready.Store(false)
	})
}

func (n *Node) directoryFailed(dir string, err error, online int) {
	n.log.Error("log directory is offline", zap.String("dir", dir), zap.Error(err), zap.Int("online", online))
	n.registration.HeartbeatNow()
	datadir.ReleaseFailed(n.static, n.dirs, dir)
	if online == 0 {
		n.fail(fmt.Errorf("no log directory is left: %w", err))
	}
}
