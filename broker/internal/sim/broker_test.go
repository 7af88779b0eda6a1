package sim

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"
	"strconv"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/tier"
	"sluice/broker/api"
	"sluice/broker/api/pipeline"
	"sluice/broker/backend"
	"sluice/broker/brokertest/apitest"
	"sluice/broker/config"
	"sluice/broker/delayed"
	"sluice/broker/fetchsession"
	"sluice/broker/node/diskwatch"
	"sluice/internal/rate"
	"sluice/protocol/uuid"
	"sluice/replication/fetcher"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/pull"
	"sluice/replication/replica"
	"sluice/replication/transport"
	"sluice/storage/partlog"
)

// broker is a node's broker role: replicas, fetchers and request handlers. Its registration and
// shutdown mirror broker/node/lifecycle without blocking.
type broker struct {
	*node
	set         *replica.Set
	fetchers    *fetcher.Set
	waiting     *delayed.Purgatory
	handlers    *api.Handlers // nil until the broker serves
	incarnation uuid.UUID
	epoch       int64                  // of the registration, -1 before it
	opened      bool                   // the logs are open
	applied     bool                   // the first metadata delta has been applied
	busy        map[*fetcher.Loop]bool // loops with a request in flight
	asking      bool                   // an AlterPartition request is in flight
	assigning   bool                   // an AssignReplicasToDirs request is in flight
	beating     bool                   // a heartbeat is in flight
	leaving     bool
	fenced      bool // as the last heartbeat's response has said
	yielding    replica.Yielding
	// waitingMs has, by leader, when the first fetch since its last response was sent.
	waitingMs map[metadata.BrokerID]int64
	deltas    []*metadata.Delta // not yet applied
	buffer    []byte            // of moves between directories
	tiered    *tier.Service     // nil unless harm.tiered is set
	tasks     map[*task]bool    // of tiered storage, started and not ended
	running   *task
}

// loadedConfig is the brokers' configuration. It is shared because loading it takes longer than
// some seeds.
var loadedConfig = sync.OnceValues(func() (*config.Broker, error) {
	loaded, _, err := config.Load(config.Sources{Overrides: map[string]string{
		"node.id": "1", "process.roles": "broker,controller", "log.dirs": directoryPaths[0], "controller.listener.names": controllerListener,
		"listeners": "PLAINTEXT://:9092,CONTROLLER://:9093", "controller.quorum.voters": "1@localhost:9093",
		"add.partitions.to.txn.retry.backoff.max.ms": "0", // the producer retries instead
	}})
	return loaded, err
})

func (n *node) newBroker() *broker {
	b := &broker{node: n, epoch: -1, busy: map[*fetcher.Loop]bool{}, waitingMs: map[metadata.BrokerID]int64{}}
	_, _ = n.world.Read(b.incarnation[:])
	life := n.life
	b.waiting = delayed.NewWithTimers(func(wait time.Duration, f func()) delayed.Timer {
		t := &timer{}
		n.do(wait.Milliseconds(), func() {
			if !t.stopped {
				t.stopped = true
				f()
			}
		})
		return t
	})
	topic := b.tieredConfigs(b.topicConfig())
	settings := &replica.BrokerConfig{
		RecoveryThreads: 1, ReplicaLagTimeMaxMs: lagTimeMaxMs, FlushSchedulerIntervalMs: 1000, FlushOffsetCheckpointIntervalMs: 700,
		FlushStartOffsetCheckpointIntervalMs: 900, RetentionCheckIntervalMs: 3000, FileDeleteDelayMs: 500, InitialTaskDelayMs: 100,
		HighWatermarkCheckpointIntervalMs: 500, ProducerIDExpirationMs: 1 << 40, ProducerIDExpirationCheckIntervalMs: 5000,
		LeaderThrottledRate: rate.Unlimited, FollowerThrottledRate: rate.Unlimited, MoveRate: rate.Unlimited, MoveBytes: 2000,
	}
	if n.harm.tiered {
		settings.RetentionCheckIntervalMs = 200
	}
	lagClock := n.wallMs
	if n.harm.compacted {
		settings.Cleaner = n.compaction.cleaner()
		lagClock = n.steadyMs
	}
	b.set = replica.NewSet(replica.Options{
		NodeID: metadata.BrokerID(n.id), FS: n.fs, Dirs: n.dirs, Log: n.log, NowMs: n.wallMs, MonotonicMs: lagClock,
		BrokerEpoch: func() metadata.BrokerEpoch { return metadata.BrokerEpoch(b.epoch) }, Controller: noController{}, AssignDirectories: noController{}.assign,
		Broker: func() *replica.BrokerConfig { return settings }, Topic: topic,
		Opened:  func(late []metadata.TopicChange) { b.fetchers.Apply(&metadata.Delta{TopicsChanged: late}) },
		Changed: func(serial uint64) { b.waiting.Changed(delayed.Key(serial)) }, Background: func(work func()) { work() }, InOrder: true,
		BuffersSmallLogs: true,
		Rounds:           func(round func()) { n.do(n.between(0, 5), round) }, // so that fetches and crashes come between an append and its sync
		Failed: func(dir string, err error, online int) {
			if !n.up || n.life != life {
				return
			}
			n.do(0, func() {
				if online == 0 {
					n.die("no log directory is left: %v", err)
					return
				}
				b.beat(false, nil)
			})
		},
	})
	b.fetchers = fetcher.New(fetcher.Options{
		NodeID: metadata.BrokerID(n.id), Replicas: followers{b}, NowMs: n.wallMs, Log: n.log,
		BrokerEpoch: func() partition.BrokerEpoch { return partition.BrokerEpoch(b.epoch) },
		Address:     func(id metadata.BrokerID) (transport.Node, bool) { return transport.Node{ID: int32(id)}, true },
		Settings: func() fetcher.Settings {
			return fetcher.Settings{Fetchers: 1, Limits: pull.Limits{MaxBytes: 4000, PartitionMaxBytes: 1000, MinBytes: 1, MaxWaitMs: 100, BackoffMs: 250}}
		},
		Throttle: &b.set.FollowerThrottle,
		SyncTime: func() time.Duration {
			if n.harm.slowSyncs {
				return time.Second
			}
			return 0
		},
	})
	if n.harm.tiered {
		b.tiered = b.newTiered(topic)
	}
	b.register()
	return b
}

func (b *broker) topicConfig() *replica.TopicConfig {
	c := &replica.TopicConfig{Log: *partlog.DefaultConfig(), MinInSyncReplicas: b.minInSync}
	c.Log.SegmentBytes, c.Log.IndexIntervalBytes = 1500, 200
	c.Unsynced = !b.flushed
	if b.harm.compacted {
		b.compaction.configure(c)
	}
	return c
}

// timer is a purgatory timer.
type timer struct{ stopped bool }

func (t *timer) Stop() bool {
	was := t.stopped
	t.stopped = true
	return !was
}

// noController is a placeholder for the replicas' controller. The simulation sends those requests itself.
type noController struct{}

var errNobody = errors.New("the simulation asks")

func (noController) AlterPartition(context.Context, *kmsg.AlterPartitionRequest) (*kmsg.AlterPartitionResponse, error) {
	return nil, errNobody
}

func (noController) assign(context.Context, *kmsg.AssignReplicasToDirsRequest) (*kmsg.AssignReplicasToDirsResponse, error) {
	return nil, errNobody
}

// register registers this incarnation with the controller.
func (b *broker) register() {
	q := kmsg.NewPtrBrokerRegistrationRequest()
	q.BrokerID, q.ClusterID, q.IncarnationID = int32(b.id), clusterID, b.incarnation
	for _, d := range b.dirs.Live() {
		q.LogDirs = append(q.LogDirs, d.ID())
	}
	b.set.LastRun().Declare(q)
	l := kmsg.NewBrokerRegistrationRequestListener()
	l.Name, l.Host, l.Port = brokerListener, "node", uint16(b.id)
	q.Listeners = append(q.Listeners, l)
	for _, served := range b.features() {
		f := kmsg.NewBrokerRegistrationRequestFeature()
		f.Name, f.MinSupportedVersion, f.MaxSupportedVersion = served.Name, served.Min, served.Max
		q.Features = append(q.Features, f)
	}
	b.ask(q, 3*sessionTimeoutMs, func(response kmsg.Response, err error) {
		if err != nil {
			b.do(retryMs, b.register)
			return
		}
		r := response.(*kmsg.BrokerRegistrationResponse)
		switch r.ErrorCode {
		case 0:
			b.epoch = r.BrokerEpoch
			b.pulses.hurry()
			b.note("node %d is registered in epoch %d, the one before was %d", b.id, b.epoch, q.PreviousBrokerEpoch)
		case kerr.DuplicateBrokerRegistration.Code: // until the previous incarnation's session expires
			b.do(heartbeatMs/2, b.register)
		default:
			b.fail("a broker can register", "node %d: %v", b.id, kerr.ErrorForCode(r.ErrorCode))
		}
	})
}

// step does the work that is due, and returns the next deadline on the monotonic clock.
func (b *broker) step() (nextMs int64) {
	switch {
	case !b.opened && b.registered():
		b.open()
	case !b.opened:
		return math.MaxInt64
	}
	nextMs = math.MaxInt64
	for _, l := range b.fetchers.Loops() {
		if b.busy[l] {
			continue
		}
		if waitMs := b.round(l); waitMs > 0 {
			nextMs = min(nextMs, b.steadyMs()+waitMs)
		}
	}
	if !b.asking {
		b.changeISRs()
	}
	if !b.assigning && !b.measured { // polling scans every partition, and one directory needs no assignment
		b.assignDirectories()
	}
	return nextMs
}

// registered reports whether the local metadata has this incarnation's registration.
func (b *broker) registered() bool {
	known, found := b.controller.Image().Broker(metadata.BrokerID(b.id))
	return b.epoch >= 0 && found && int64(known.Epoch) >= b.epoch
}

// open opens the logs once the metadata has caught up to this broker's registration.
func (b *broker) open() {
	b.opened = true
	b.controller.Subscribe(b.follow)
	for _, job := range b.set.Jobs() {
		b.often(job.FirstMs(), job.IntervalMs, job.Do)
	}
	if b.harm.compacted {
		b.often(0, func() int64 { return b.between(20, 400) }, b.compact)
	}
	if b.directories > 1 {
		b.often(5, func() int64 { return 5 }, func() { b.set.WorkOnMoves(&b.buffer) })
	}
	var unfence func()
	unfence = func() {
		b.beat(false, func(r *kmsg.BrokerHeartbeatResponse, err error) {
			if err != nil || r.IsFenced {
				b.do(10, unfence)
				return
			}
			b.serveClients()
			b.pulses.hurry()
			b.often(heartbeatMs, b.heartbeatIntervalMs, func() { b.beat(false, nil) })
		})
	}
	b.do(0, unfence)
}

// follow applies a metadata delta. On a slow node the fetchers get it later than the replicas, with
// other events in between.
func (b *broker) follow(d *metadata.Delta) {
	if b.lazyMs == 0 || !b.applied {
		b.applied = true
		b.set.Apply(d)
		b.afterReplicas(d)
		return
	}
	b.deltas = append(b.deltas, d)
	if len(b.deltas) == 1 {
		b.applyNext()
	}
}

func (b *broker) afterReplicas(d *metadata.Delta) {
	b.fetchers.Apply(d)
	if len(d.BrokersChanged) > 0 {
		b.pulses.hurry()
	}
	if b.tiered != nil {
		b.tiered.Apply(d)
	}
}

func (b *broker) applyNext() {
	d := b.deltas[0]
	b.set.Apply(d)
	b.do(b.between(0, b.lazyMs), func() {
		b.afterReplicas(d)
		b.deltas = b.deltas[1:]
		if len(b.deltas) > 0 {
			b.applyNext()
		}
	})
}

func (b *broker) serveClients() {
	loaded, err := loadedConfig()
	if err != nil {
		b.fail("the configuration can be loaded", "%v", err)
	}
	topic := loaded.Topic(map[string]string{
		"min.insync.replicas": strconv.Itoa(b.minInSync), "message.timestamp.after.max.ms": strconv.Itoa(math.MaxInt64), // clocks jump
	})
	session := int32(0)
	b.handlers = api.New(pipeline.Node{
		NodeID: metadata.BrokerID(b.id), Log: b.log, NowMs: b.wallMs, Config: func() *config.Broker { return loaded }, Controller: metadataView{b.node},
	}, api.Deps{
		ProducerChecks: apitest.NoLoss{}, OffsetChecks: apitest.NoLoss{}, TopicConfig: func(string) *config.Topic { return topic }, Features: b.features(),
		Replicas: replicas{b.set, b.harm.replica}, Waiting: b.waiting, Sessions: fetchsession.New(100, func() int32 { session++; return session }),
		Transactions: b.coordinator,
	})
	if b.tiered != nil {
		b.often(0, func() int64 { return 50 }, func() { b.tiered.Tick() })
	}
	b.note("node %d serves", b.id)
}

// metadataView is the cluster's metadata as the handlers see it.
type metadataView struct{ *node }

func (v metadataView) Image() *metadata.Image { return v.controller.Image() }
func (v metadataView) Do(context.Context, metadata.Op) (kmsg.Response, error) {
	return nil, errNobody
}

// replicas adapts the broker's replicas for the handlers.
type replicas struct {
	*replica.Set
	harm func(backend.Replica) backend.Replica
}

func (r replicas) Get(topic string, index int32) (backend.Replica, error) {
	found, err := r.Set.Get(topic, index)
	if err != nil {
		return nil, err
	}
	if r.harm != nil {
		return r.harm(found), nil
	}
	return found, nil
}

func (b *broker) answer(request kmsg.Request, answered func([]byte, error)) {
	life := b.life
	b.handlers.Answer(context.Background(), request, func(body []byte, err error) {
		if b.up && b.life == life {
			answered(body, err)
		}
	})
}

func (b *broker) heartbeatIntervalMs() int64 {
	if b.fenced {
		return heartbeatMs / 4
	}
	return heartbeatMs
}

func (b *broker) heartbeat(wantShutdown bool) *kmsg.BrokerHeartbeatRequest {
	q := kmsg.NewPtrBrokerHeartbeatRequest()
	q.BrokerID, q.BrokerEpoch, q.CurrentMetadataOffset, q.WantShutdown = int32(b.id), b.epoch, b.controller.AppliedOffset(), wantShutdown
	for _, d := range b.dirs {
		if d.Failure() != nil {
			q.OfflineLogDirs = append(q.OfflineLogDirs, d.ID())
		}
	}
	q.WantFence = b.pulses != nil && b.pulses.disks.stance() == diskwatch.Leave
	return q
}

// beat sends a heartbeat, unless one is in flight.
func (b *broker) beat(wantShutdown bool, answered func(*kmsg.BrokerHeartbeatResponse, error)) {
	if answered == nil {
		answered = func(*kmsg.BrokerHeartbeatResponse, error) {}
	}
	if b.epoch < 0 || b.beating || b.leaving && !wantShutdown {
		return
	}
	b.beating = true
	b.ask(b.heartbeat(wantShutdown), sessionTimeoutMs/3, func(response kmsg.Response, err error) {
		b.beating = false
		if err != nil {
			answered(nil, err)
			return
		}
		r := response.(*kmsg.BrokerHeartbeatResponse)
		b.fenced = r.IsFenced
		answered(r, kerr.ErrorForCode(r.ErrorCode))
	})
}

// leave runs a controlled shutdown, if there is an active controller.
func (b *broker) leave(left func()) {
	b.leaving = true
	untilMs := b.world.nowMs + sessionTimeoutMs
	var again func()
	again = func() {
		switch {
		case b.world.nowMs >= untilMs || b.epoch < 0:
			left()
		case b.beating:
			b.do(5, again)
		default:
			b.beat(true, func(r *kmsg.BrokerHeartbeatResponse, err error) {
				if err != nil || r.ShouldShutdown {
					left()
					return
				}
				b.do(10, again)
			})
		}
	}
	again()
}

func (b *broker) close() error {
	if b.tiered != nil {
		b.tiered.Close()
		b.killTasks()
	}
	b.fetchers.Close()
	return b.set.Close()
}

// changeISRs sends the local leaders' ISR proposals.
func (b *broker) changeISRs() {
	r := b.set.NextISRRequest()
	if r == nil {
		return
	}
	b.asking = true
	b.ask(r.Request, requestTimeoutMs, func(response kmsg.Response, err error) {
		answer, _ := response.(*kmsg.AlterPartitionResponse)
		if b.set.ISRAnswered(r, answer, err) {
			b.do(50, func() { b.asking = false })
			return
		}
		b.asking = false
	})
}

// assignDirectories sends the pending directory assignments.
func (b *broker) assignDirectories() {
	r := b.set.NextAssignment()
	if r == nil {
		return
	}
	b.assigning = true
	b.ask(r, requestTimeoutMs, func(response kmsg.Response, err error) {
		answer, _ := response.(*kmsg.AssignReplicasToDirsResponse)
		b.set.Assigned(answer, err)
		b.do(20, func() { b.assigning = false })
	})
}

// round sends a fetch loop's next request to its leader. If there is none, it returns the time to wait.
func (b *broker) round(l *fetcher.Loop) (waitMs int64) {
	request, waitMs := l.Next()
	if request == nil {
		return waitMs
	}
	leader, err := b.world.node(int32(l.Leader()))
	if err != nil {
		b.fail("leaders are nodes", "%v", err)
	}
	b.busy[l] = true
	if _, waits := b.waitingMs[l.Leader()]; !waits {
		b.waitingMs[l.Leader()] = b.world.nowMs
	}
	life := b.life
	b.request(b.id, leader, viaBroker, request, requestTimeoutMs, func(response kmsg.Response, err error) {
		b.turn(life, func() {
			delete(b.busy, l)
			if err == nil {
				delete(b.waitingMs, l.Leader())
			}
			l.Answered(request, response, err)
		})
	})
	return 0
}

// overdue returns the leaders for which a fetch has waited for half the failover timeout.
func (b *broker) overdue() []metadata.BrokerID {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.waitingMs)), func(id metadata.BrokerID) bool {
		return b.world.nowMs-b.waitingMs[id] < failoverTimeoutMs/2
	})
}

// followers adapts the broker's replicas for its fetchers.
type followers struct{ *broker }

func (f followers) Log(topic uuid.UUID, index int32) pull.Log {
	r, err := f.set.GetByID(topic, index)
	if err != nil {
		return nil
	}
	var log pull.Log = r
	if f.harm.compacted {
		log = notingGaps{r, f.node}
	}
	if f.harm.copy != nil {
		log = f.harm.copy(log)
	}
	return log
}

func (f followers) InSync(topic uuid.UUID, index int32) bool {
	t, ok := f.controller.Image().TopicByID(topic)
	if !ok || int(index) >= len(t.Partitions) {
		return false
	}
	return slices.Contains(t.Partitions[index].ISR, metadata.BrokerID(f.id))
}
func (followers) Throttled(string, int32) bool { return false }

// local returns the broker's replica of a partition of the test topic, or nil.
func (b *broker) local(index int) *replica.Replica {
	if b == nil || !b.opened {
		return nil
	}
	r, err := b.set.Get(topicName, int32(index))
	if err != nil {
		return nil
	}
	return r
}
