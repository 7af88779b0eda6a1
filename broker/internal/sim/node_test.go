package sim

import (
	"errors"
	"fmt"
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/controller"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
	"sluice/storage/logdir"
	"sluice/storage/vfs"
	"sluice/storage/vfs/errorfs"
)

// Timeouts are about a quarter of Kafka's defaults, so that a few seconds cover many of them.
const (
	electionTimeoutMs = 250
	fetchTimeoutMs    = 500
	requestTimeoutMs  = 500 // of requests between nodes
	sessionTimeoutMs  = 2000
	heartbeatMs       = 400
	failoverTimeoutMs = 500
	lagTimeMaxMs      = 800
	retryMs           = 50 // of requests to the active controller
)

const clusterID = "sim"

const (
	ruleStarts    = "a node starts"
	ruleOnlyDisks = "only a disk ends a node"
)

// node is one cluster node: its disk, which survives restarts, and its running state.
type node struct {
	*world
	id                 int
	disk               disk
	fs                 vfs.FS // the disk as the current incarnation sees it
	isBroker, controls bool
	steadyAheadMs      int64 // offset of its monotonic clock
	wallAheadMs        int64 // of its wall clock
	up, stopping       bool
	life               int // counts starts; events of an earlier incarnation are dropped
	slowMs             int64
	freeMs, frozenMs   int64 // when it can run its next event, and when its pause ends
	wakeMs             int64 // its next scheduled wake-up
	controller         *controller.Controller
	dirs               logdir.Dirs
	log                *zap.Logger
	broker             *broker // nil without that role
	pulses             *pulses // nil if the node takes no part in them
	plain              bool    // it sends and takes no pulses, like Kafka
	stalledMs          int64   // until then it waits for its disk, and only its pulses continue
	closings           int     // how often it has turned its clients away
	inFlight           []inFlight
	restores           map[int]int // from a backup, by partition
	wounded            bool        // it has lost unflushed data, and the cluster does not know yet

	skipped []skipped // only grows, also across restarts; noteGaps adds to it
}

func (n *node) steadyMs() int64 { return n.world.nowMs + n.steadyAheadMs }
func (n *node) wallMs() int64   { return n.world.nowMs + n.wallAheadMs }

// do schedules an event on the node, unless the node restarts first.
func (n *node) do(afterMs int64, what func()) {
	life := n.life
	n.after(afterMs, func() { n.turn(life, what) })
}

// turn runs an event as soon as the node is free. A slow or paused node runs its events later, in order.
func (n *node) turn(life int, what func()) {
	if !n.up || n.life != life {
		return
	}
	if wait := max(n.freeMs, n.frozenMs, n.stalledMs) - n.world.nowMs; wait > 0 {
		n.after(wait, func() { n.turn(life, what) })
		return
	}
	if n.slowMs > 0 {
		n.freeMs = n.world.nowMs + n.between(0, n.slowMs)
	}
	what()
	n.settle()
	n.crashHere()
}

// dead reports whether the node has crashed, possibly during the current event, whose remaining
// effects are then dropped.
func (n *node) dead() bool { return !n.up || n.disk.left != nil }

// crashHere ends an incarnation that crashed in mid-operation.
func (n *node) crashHere() {
	if left := n.disk.left; left != nil && n.up {
		n.note("node %d has crashed in the middle of that", n.id)
		n.end(left, n.disk.lossy)
		n.restart(n.between(0, 2500))
	}
}

// often repeats an event until the node stops. It calls intervalMs for each repeat.
func (n *node) often(firstMs int64, intervalMs func() int64, what func()) {
	n.do(firstMs, func() {
		what()
		n.often(max(1, intervalMs()), intervalMs, what)
	})
}

// settle runs the node's due work and schedules its next wake-up.
func (n *node) settle() {
	if !n.up {
		return
	}
	nextMs, err := n.controller.Step()
	if n.dead() {
		return
	}
	if err != nil {
		n.die("the metadata log: %v", err)
		return
	}
	if n.broker != nil && n.up {
		nextMs = min(nextMs, n.broker.step())
	}
	if nextMs == math.MaxInt64 || !n.up {
		return
	}
	atMs := max(nextMs-n.steadyAheadMs, n.world.nowMs+1)
	if n.wakeMs > n.world.nowMs && n.wakeMs <= atMs {
		return
	}
	n.wakeMs = atMs
	n.do(atMs-n.world.nowMs, func() {})
}

func voterOf(id int) record.Voter {
	return record.Voter{ID: int32(id), DirectoryID: directoryOf(id), Endpoints: endpointsOf(id), MaxKRaftVersion: quorum.MaxKRaftVersion}
}

func directoryOf(id int) uuid.UUID { return uuid.UUID{0: 1, 15: byte(id)} }

const brokerListener, controllerListener = "PLAINTEXT", "CONTROLLER"

func endpointsOf(id int) []record.VoterEndpoint {
	return []record.VoterEndpoint{{Name: controllerListener, Host: "node", Port: uint16(id)}}
}

func (w *world) features() []metadata.Feature {
	elr := int16(0)
	if w.elr {
		elr = 1
	}
	return []metadata.Feature{
		{Name: metadata.FeatureMetadataVersion, Min: metadata.MinMetadataVersion, Max: metadata.LatestMetadataVersion, Bootstrap: metadata.LatestMetadataVersion},
		{Name: metadata.FeatureKRaftVersion, Max: 1},
		{Name: metadata.FeatureELR, Max: 1, Bootstrap: elr},
		{Name: "transaction.version", Max: 2, Bootstrap: 2},
	}
}

// paths are the node's log directories.
func (n *node) paths() []string {
	if !n.isBroker {
		return directoryPaths[:1]
	}
	return directoryPaths[:n.directories]
}

// format formats the node's log directories, once.
func (n *node) format() {
	n.disk.Mem = vfs.NewMem()
	n.disk.SetRules(n.system.rules)
	n.isBroker, n.controls, _ = n.roles(n.id)
	n.steadyAheadMs, n.wallAheadMs = n.between(-1_000_000, 1_000_000), n.between(-2000, 2000)
	o := controller.FormatOptions{
		FS: n.disk.Mem, Dirs: n.paths(), ClusterID: clusterID, NodeID: metadata.BrokerID(n.id), Features: n.features(), Controller: n.controls,
		Dynamic: n.dynamic, DirectoryID: directoryOf(n.id), Random: n.world, NowMs: n.wallMs(),
	}
	if _, _, votes := n.roles(n.id); votes && n.dynamic {
		for _, id := range n.voterIDs() {
			o.Voters = append(o.Voters, voterOf(id))
		}
	}
	if err := controller.Format(o); err != nil {
		n.fail("a node can be formatted", "node %d: %v", n.id, err)
	}
}

// start starts a new incarnation. If a disk fault prevents that, it retries later.
func (n *node) start() {
	n.up, n.stopping, n.life = true, false, n.life+1
	n.slowMs, n.freeMs, n.frozenMs, n.stalledMs, n.wakeMs = 0, 0, 0, 0, 0
	n.steadyAheadMs = n.between(-1_000_000, 1_000_000)
	n.disk.SetClock(n.wallMs)
	n.disk.ailed = n.disk.fault != [2]diskFault{}
	n.note("node %d starts", n.id)
	if err := n.open(); err != nil {
		if n.disk.left == nil && n.disk.fault == [2]diskFault{} {
			n.fail(ruleStarts, "node %d: %v", n.id, err)
		}
		n.die("cannot start: %v", err)
		return
	}
	if n.isBroker {
		n.broker = n.newBroker()
	}
	n.turn(n.life, func() {})
}

func (n *node) open() error {
	n.log = zap.NewNop()
	if n.tracing {
		n.log = zap.New(tracer{n, zapcore.InfoLevel})
	}
	n.broker, n.controller, n.dirs, n.pulses = nil, nil, nil, nil
	n.fs = errorfs.Wrap(n.disk.Mem, n.inject)
	if n.harm.disk != nil {
		n.fs = n.harm.disk(n.fs)
	}
	var err error
	n.dirs, err = logdir.OpenAll(n.fs, n.paths(), logdir.Options{ClusterID: clusterID, NodeID: int32(n.id), Random: n.world, InOrder: true})
	if err != nil {
		return err
	}
	o := controller.Options{
		FS: n.fs, Dir: directoryPaths[0], DirectoryID: directoryOf(n.id), Controller: n.controls, Listener: controllerListener, AutoJoin: n.autoJoin,
		Timing: controller.Timing{
			ElectionTimeoutMs: electionTimeoutMs, FetchTimeoutMs: fetchTimeoutMs, BackoffMaxMs: electionTimeoutMs, RequestTimeoutMs: requestTimeoutMs,
			RetryBackoffMs: 20, MaxIdleIntervalMs: 150, FetchMaxBytes: 4000, FetchSnapshotMaxBytes: 1000,
		},
		Machine: metadata.Settings{
			ClusterID: clusterID, NodeID: metadata.BrokerID(n.id), DefaultReplicationFactor: int16(n.replicas), DefaultPartitions: 1,
			MinInSyncReplicas: int32(n.minInSync), SessionTimeoutMs: sessionTimeoutMs, Features: n.features(), Configs: noConfigs{},
		},
		ProbeAfterMs: heartbeatMs + heartbeatMs/8, SegmentBytes: 16 << 10,
		Snapshots: controller.SnapshotPolicy{MaxNewRecordBytes: 6000, RetentionBytes: 8000},
		Network:   quorumNetwork{n, n.life}, Background: func(work func()) { n.do(n.between(0, n.lazyMs), work) },
		Random: n.world, NowMs: n.wallMs, MonotonicMs: n.steadyMs, Log: n.log,
	}
	if n.measured {
		o.Timing.FetchMaxBytes, o.Timing.MaxIdleIntervalMs, o.SegmentBytes = 1<<20, heartbeatMs/4, 1<<30
		o.Snapshots = controller.SnapshotPolicy{MaxNewRecordBytes: 20 << 20, RetentionBytes: 100 << 20}
	}
	if n.system.pulses && !n.plain {
		n.pulses = n.newPulses()
		o.Watcher = n.pulses
	}
	if n.balance {
		o.Machine.LeaderBalanceIntervalMs = 700
	}
	if n.controls {
		o.Listeners = endpointsOf(n.id)
	}
	for id := 1; id <= n.nodeCount(); id++ {
		switch _, controls, votes := n.roles(id); {
		case n.dynamic && controls:
			o.BootstrapServers = append(o.BootstrapServers, fmt.Sprintf("node:%d", id))
		case !n.dynamic && votes:
			o.Voters = append(o.Voters, transport.Node{ID: int32(id), Host: "node", Port: id})
		}
	}
	n.controller, err = controller.Open(o)
	if err != nil {
		return err
	}
	if !n.measured {
		n.controller.Subscribe(func(d *metadata.Delta) { n.published(n, d.Next) })
	}
	return nil
}

// die stops the node after a fatal error, which only a disk fault should cause.
func (n *node) die(format string, args ...any) {
	n.note("node %d cannot go on: "+format, append([]any{n.id}, args...)...)
	if n.disk.fault == [2]diskFault{} {
		n.fail(ruleOnlyDisks, "node %d: "+format, append([]any{n.id}, args...)...)
	}
	n.crash(false)
	n.restart(n.between(200, 1500))
}

// restart starts the node after a delay, unless it is already running by then.
func (n *node) restart(ms int64) {
	life := n.life
	n.after(ms, func() {
		if !n.up && n.life == life {
			n.start()
		}
	})
}

// crash kills the node. If lossy, it loses some unflushed data.
func (n *node) crash(lossy bool) {
	n.note("node %d crashes, loses what is not flushed: %v", n.id, lossy)
	n.end(n.disk.crashed(n.world, lossy), lossy)
}

// end ends the incarnation and leaves the given disk state.
func (n *node) end(left *vfs.Mem, lossy bool) {
	n.up, n.disk.crashIn = false, 0
	n.close() // only to release the files; that disk is discarded
	n.left(left, lossy)
}

// left sets the disk state for the next incarnation.
func (n *node) left(left *vfs.Mem, lossy bool) {
	n.wounded = n.wounded || lossy && !n.flushed && n.isBroker
	n.disk.Mem, n.disk.left, n.disk.crashIn = left, nil, 0
}

// close stops all components. Its error matters only if the disk is kept.
func (n *node) close() error {
	var errs []error
	if n.broker != nil {
		errs = append(errs, n.broker.close())
	}
	if n.controller != nil {
		errs = append(errs, n.controller.Close())
	}
	return errors.Join(append(errs, n.dirs.Close())...)
}

// stop shuts the node down cleanly, after handing over its leaderships if possible.
func (n *node) stop(restartMs int64) {
	n.note("node %d is to stop", n.id)
	n.stopping = true
	finish := func() {
		n.note("node %d stops", n.id)
		n.up = false
		err := n.close()
		switch left := n.disk.left; {
		case left != nil:
			n.note("node %d crashes while it stops", n.id)
			n.left(left, n.disk.lossy)
		case err != nil && !n.disk.ailed:
			n.fail("a node stops in good order", "node %d: %v", n.id, err)
		}
		n.restart(restartMs)
	}
	resign := func() {
		untilMs := n.world.nowMs + fetchTimeoutMs/2
		var wait func()
		wait = func() {
			if n.controller.ResignationKnown() || n.world.nowMs >= untilMs {
				finish()
				return
			}
			n.do(5, wait)
		}
		if n.controller.Resign() {
			n.do(0, wait)
			return
		}
		finish()
	}
	if n.broker != nil {
		n.broker.leave(resign)
		return
	}
	resign()
}

// quorumNetwork carries a controller's requests to other nodes.
type quorumNetwork struct {
	*node
	life int
}

// Ask implements controller.Network. It finds nodes by address, because a bootstrap server has no id.
func (q quorumNetwork) Ask(to transport.Node, request kmsg.Request, _ int16, _ func(), answered func(kmsg.Response, error)) {
	back := func(response kmsg.Response, err error) {
		q.turn(q.life, func() { answered(response, err) })
	}
	n, err := q.world.node(int32(to.Port))
	if err != nil {
		q.after(0, func() { back(nil, err) })
		return
	}
	q.request(q.id, n, viaController, request, requestTimeoutMs, back)
}

// Probe implements controller.Network. A broker listens once it serves.
func (q quorumNetwork) Probe(broker metadata.SilentBroker, gone func()) {
	n, err := q.world.node(int32(broker.ID))
	if err != nil {
		return
	}
	q.send(link{q.id, n.id}, func() {
		if !n.listens() && !q.links.blocked[port{link{q.id, n.id}, viaBroker}] {
			q.carry(link{n.id, q.id}, func() { q.turn(q.life, gone) })
		}
	})
}

// Close implements controller.Network.
func (quorumNetwork) Close() {}

// serve handles an inbound request.
func (n *node) serve(by listenerKind, request kmsg.Request, answered func([]byte, error)) {
	if by == viaBroker {
		if !n.listens() {
			answered(nil, errRefused)
			return
		}
		n.broker.answer(request, answered)
		return
	}
	reply := func(r kmsg.Response) {
		r.SetVersion(request.GetVersion())
		answered(r.AppendTo(nil), nil)
	}
	if op := operationOf(request); op != nil {
		n.controller.Begin(op, func(r kmsg.Response, err error) {
			if err != nil {
				answered(nil, err)
				return
			}
			reply(r)
		})
		return
	}
	if _, ok := request.(*kmsg.ApiVersionsRequest); ok {
		r := kmsg.NewPtrApiVersionsResponse()
		r.SupportedFeatures = []kmsg.ApiVersionsResponseSupportedFeature{{Name: metadata.FeatureKRaftVersion, MaxVersion: 1}}
		reply(r)
		return
	}
	if err := n.controller.Answer(request, controllerListener, reply); err != nil {
		n.fail("controllers know their requests", "%v", err)
	}
}

// operationOf returns a request's controller operation, or nil for a quorum request.
func operationOf(request kmsg.Request) metadata.Op {
	switch r := request.(type) {
	case *kmsg.BrokerRegistrationRequest:
		return metadata.RegisterBroker(r)
	case *kmsg.BrokerHeartbeatRequest:
		return metadata.BrokerHeartbeat(r)
	case *kmsg.AlterPartitionRequest:
		return metadata.AlterPartition(r)
	case *kmsg.AssignReplicasToDirsRequest:
		return metadata.AssignReplicasToDirs(r)
	case *kmsg.CreateTopicsRequest:
		return metadata.CreateTopics(r)
	case *kmsg.DeleteTopicsRequest:
		return metadata.DeleteTopics(r)
	case *kmsg.AlterPartitionAssignmentsRequest:
		return metadata.AlterPartitionReassignments(r)
	case *kmsg.ElectLeadersRequest:
		return metadata.ElectLeaders(r)
	}
	return nil
}

// ask sends a request to the current active controller, retrying until a response or the timeout.
func (n *node) ask(request kmsg.Request, timeoutMs int64, answered func(kmsg.Response, error)) {
	deadlineMs := n.world.nowMs + timeoutMs
	var attempt func()
	again := func(err error) {
		if n.world.nowMs+retryMs >= deadlineMs {
			answered(nil, err)
			return
		}
		n.do(retryMs, attempt)
	}
	attempt = func() {
		leader, _, known := n.controller.Leader()
		if !known {
			again(errTimedOut)
			return
		}
		to, err := n.world.node(leader.ID)
		if err != nil {
			n.fail("the quorum's leader is a node", "%v", err)
		}
		life := n.life
		n.request(n.id, to, viaController, request, min(requestTimeoutMs, deadlineMs-n.world.nowMs), func(response kmsg.Response, err error) {
			n.turn(life, func() {
				if err != nil {
					again(err)
					return
				}
				answered(response, nil)
			})
		})
	}
	attempt()
}

// tracer collects the production code's log.
type tracer struct {
	n *node
	zapcore.LevelEnabler
}

func (t tracer) With([]zapcore.Field) zapcore.Core { return t }
func (t tracer) Check(e zapcore.Entry, ce *zapcore.CheckedEntry) *zapcore.CheckedEntry {
	if t.Enabled(e.Level) {
		return ce.AddCore(e, t)
	}
	return ce
}
func (t tracer) Write(e zapcore.Entry, fields []zapcore.Field) error {
	if t.n.dead() {
		return nil // the node is being torn down
	}
	text := ""
	for _, f := range fields {
		encoder := zapcore.NewMapObjectEncoder()
		f.AddTo(encoder)
		text += fmt.Sprintf(" %s=%v", f.Key, encoder.Fields[f.Key])
	}
	t.n.note("node %d: %s:%s", t.n.id, e.Message, text)
	return nil
}
func (t tracer) Sync() error { return nil }

// noConfigs accepts every config and knows none.
type noConfigs struct{}

func (noConfigs) ValidateTopicConfigs(map[string]string) error                 { return nil }
func (noConfigs) ValidateTopicChange(_, _ map[string]string) error             { return nil }
func (noConfigs) OfOtherRelease(_, _ string) bool                              { return false }
func (noConfigs) ValidateMirrors(map[string]string) error                      { return nil }
func (noConfigs) ValidateGroupConfigs(map[string]string) error                 { return nil }
func (noConfigs) ValidateClientMetricsConfigs(string, map[string]string) error { return nil }
func (noConfigs) ListConfig(metadata.ResourceType, string) (bool, string)      { return false, "" }
func (noConfigs) EffectiveTopicConfigs(_, _, _ map[string]string) []metadata.TopicConfig {
	return nil
}
