// Package controller drives a node's quorum core (replication/quorum) and metadata state machine
// (replication/metadata) over the log __cluster_metadata-0. The active controller persists and
// commits operations. Every node publishes an image after each commit and bounds the log with
// snapshots.
//
// The active controller's machine runs ahead of the high watermark to pipeline operations.
// Uncommitted state is never published, and is rolled back if leadership is lost. Run's goroutine
// owns the core and the machine; other goroutines queue work for it and read immutable images.
//
// Kafka appends a NoOpRecord every 500 ms to expose a stalled leader. A single voter without
// observers skips these, so an idle node sleeps.
package controller

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
	"sluice/storage/partlog"
)

// ErrNotController means that this node is not the active controller. The outcome of an operation
// in flight is unknown.
var ErrNotController = errors.New("this node is not the active controller")

// A Fault is a failed write to the metadata log; the operation's outcome is unknown. The controller
// then rejects all operations, because the log's contents are uncertain until a restart.
type Fault struct{ Err error }

func (f *Fault) Error() string { return "the metadata log failed: " + f.Err.Error() }

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// Limits on work in flight and on a group of operations, which shares a batch and an fsync. A batch
// never exceeds the size that followers can fetch.
const (
	queueLength     = 1024
	maxGroupOps     = 512
	maxGroupBytes   = 1 << 20
	maxBatchBytes   = 8 << 20
	maxBatchRecords = 10_000
	maxUncommitted  = 64 // groups
	maxRequests     = 4096
	sessionCheckMs  = 500 // at most this often
)

// A Controller is a node's replica of the metadata quorum.
type Controller struct {
	options Options
	log     *zap.Logger
	refused *zap.Logger // logs peers' error responses, sampled to refusalsLogged

	// Owned by Open and then by Run.
	core       *quorum.Core
	machine    *metadata.Machine
	partition  *partlog.Log
	mark       committedMark
	dir        string // of the partition
	leading    quorum.Leadership
	active     *activity // nil while this node is not the active controller
	bootstrap  []logrecord.ClusterRecord
	snapshots  snapshots
	downtime   downtime
	requests   map[quorum.Token]func(quorum.Message) // callbacks for the core's replies
	lastToken  quorum.Token
	lastAppend int64 // time of this node's last append as leader, in ms
	// lostLeader has refused a connection as the quorum leader, and has not responded since.
	lostLeader *quorum.NodeID
	// watchedVoters are the voters that Options.Watcher was last given.
	watchedVoters []transport.Node

	deleted deletedTopics

	queue   chan *task
	calls   chan func() // network and snapshot callbacks for Run
	closing chan struct{}
	stopped chan struct{} // closed when task processing ends
	running atomic.Bool
	stop    func() // closes stopped, once
	close   func() error

	working sync.WaitGroup // background work
	network Network
	leader  atomic.Pointer[leaderView]
	kraft   atomic.Int32 // kraft.version
	// voters is the latest voter set, which is never modified. It is nil before the first step.
	voters  atomic.Pointer[quorum.VoterSet]
	image   atomic.Pointer[metadata.Image]
	failure atomic.Pointer[error] // why tasks are rejected

	subscribers subscribers
}

// A task is a pending operation. Its callback is called once.
type task struct {
	op       metadata.Op
	response kmsg.Response
	err      error
	respond  func(kmsg.Response, error)
}

func (t *task) finish() { t.respond(t.response, t.err) }

// leaderView is a snapshot of the leader for other goroutines.
type leaderView struct {
	node  transport.Node
	epoch record.LeaderEpoch
	known bool

	steppedDown atomic.Bool // set by StepDown
}

// Do runs op and returns its response once its records are committed and visible in Image. Except
// for requests from other nodes, it also waits for all subscribers. The error is a *metadata.Error
// if op rejected the request, ErrNotController, a *Fault, or ctx's error, after which op may still
// take effect.
func (c *Controller) Do(ctx context.Context, op metadata.Op) (kmsg.Response, error) {
	type outcome struct {
		response kmsg.Response
		err      error
	}
	done := make(chan outcome, 1)
	t := &task{op: op, respond: func(response kmsg.Response, err error) { done <- outcome{response, err} }}
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	select {
	case <-c.stopped:
		return nil, c.refusal()
	default:
	}
	select {
	case c.queue <- t:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.stopped:
		return nil, c.refusal()
	}
	var o outcome
	select {
	case o = <-done:
	case <-ctx.Done():
		return nil, ctx.Err()
	case <-c.stopped:
		select {
		case o = <-done: // it was finished just before
		default:
			return nil, c.refusal()
		}
	}
	if o.err != nil || forNode(o.response) {
		return o.response, o.err
	}
	if err := c.AwaitApplied(ctx, c.image.Load().Offset()); err != nil {
		return nil, err
	}
	return o.response, nil
}

func (c *Controller) refusal() error {
	if err := c.failure.Load(); err != nil {
		return *err
	}
	return ErrNotController
}

// Image is the newest published image. It holds committed records only.
func (c *Controller) Image() *metadata.Image { return c.image.Load() }

// Leader returns the active controller's last known address and its epoch. The address is empty if
// the leader has no controller listener.
func (c *Controller) Leader() (node transport.Node, epoch record.LeaderEpoch, known bool) {
	v := c.leader.Load()
	return v.node, v.epoch, v.known
}

// Active reports whether this node is the active controller.
func (c *Controller) Active() bool {
	v := c.leader.Load()
	return v.known && v.node.ID == int32(c.options.Machine.NodeID)
}

// KRaftVersion is the finalized level of kraft.version: 1 when the voters of the quorum are in its
// log (KIP-853).
func (c *Controller) KRaftVersion() int16 { return int16(c.kraft.Load()) }

// Voters returns the voters as this node knows them, also without a leader. It is empty on a new
// node that has yet to read them. The caller must not modify it.
func (c *Controller) Voters() quorum.VoterSet {
	if voters := c.voters.Load(); voters != nil {
		return *voters
	}
	return nil
}

// Run takes part in the quorum until ctx ends, Close is called or the log fails. Without Run, Do waits.
func (c *Controller) Run(ctx context.Context) error {
	if !c.running.CompareAndSwap(false, true) {
		select {
		case <-c.closing:
			return nil // Close was called first and does the cleanup
		default:
			return errors.New("the controller is already running")
		}
	}
	defer c.subscribers.end()
	defer c.stop()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-c.closing:
			return c.resignAndWait(timer) // before anything else: Close waits
		default:
		}
		timer.Reset(c.untilTick())
		var err error
		select {
		case <-ctx.Done():
			return c.resignAndWait(timer)
		case <-c.closing:
			return c.resignAndWait(timer)
		case t := <-c.taskQueue():
			err = c.serve(t)
		case call := <-c.calls:
			err = c.receive(call)
		case <-timer.C:
			err = c.tick()
		}
		if err != nil {
			c.fail(err)
			return err
		}
	}
}

// taskQueue returns the task queue, or nil for backpressure while too many groups are uncommitted.
func (c *Controller) taskQueue() <-chan *task {
	if c.active != nil && len(c.active.waiting) >= maxUncommitted {
		return nil
	}
	return c.queue
}

// receive runs queued callbacks and advances the core.
func (c *Controller) receive(first func()) error {
	c.core.Tick(c.options.MonotonicMs())
	first()
	for range maxGroupOps {
		select {
		case call := <-c.calls:
			call()
			continue
		default:
		}
		break
	}
	return c.advance()
}

// untilTick returns how long an idle loop may sleep.
func (c *Controller) untilTick() time.Duration {
	nowMs := c.options.MonotonicMs()
	at := c.nextTickMs(nowMs)
	if at == math.MaxInt64 {
		return math.MaxInt64
	}
	return time.Duration(max(at-nowMs, 0)) * time.Millisecond
}

// nextTickMs returns when tick is next due, or math.MaxInt64.
func (c *Controller) nextTickMs(nowMs int64) int64 {
	if c.active != nil && c.active.exclusionsDue {
		return nowMs
	}
	at := c.core.NextTickMs()
	at = min(at, c.snapshots.nextMs)
	if c.active != nil {
		at = min(at, max(c.machine.NextDueMs(), nowMs+sessionCheckMs), c.nextProbeMs(), c.nextNoOpMs())
	}
	return at
}

func (c *Controller) tick() error {
	nowMs := c.options.MonotonicMs()
	c.core.Tick(nowMs)
	if err := c.advance(); err != nil {
		return err
	}
	for c.active != nil && c.machine.NextDueMs() <= nowMs {
		if err := c.runInternal(metadata.Due()); err != nil {
			return fmt.Errorf("run scheduled operations: %w", err)
		}
	}
	if c.active != nil && c.active.exclusionsDue {
		if err := c.fenceExcluded(); err != nil {
			return fmt.Errorf("fence excluded brokers: %w", err)
		}
	}
	if c.active != nil && c.nextProbeMs() <= nowMs {
		c.probe(nowMs)
	}
	if c.active != nil && c.nextNoOpMs() <= nowMs {
		if err := c.runInternal(noOp); err != nil {
			return err
		}
	}
	return c.snapshots.tick(c, nowMs)
}

// runInternal runs a controller-initiated operation without waiting for its commit. Losing
// leadership meanwhile is not an error.
func (c *Controller) runInternal(op metadata.Op) error {
	var err error
	if failed := c.commit([]*task{{op: op, respond: func(_ kmsg.Response, refused error) { err = refused }}}); failed != nil {
		return failed
	}
	if errors.Is(err, ErrNotController) {
		return nil
	}
	return err
}

// serve commits first and the queued tasks as one group.
func (c *Controller) serve(first *task) error {
	group := []*task{first}
	for len(group) < maxGroupOps {
		select {
		case t := <-c.queue:
			group = append(group, t)
			continue
		default:
		}
		break
	}
	return c.commit(group)
}

// fail makes Do reject all further operations.
func (c *Controller) fail(err error) {
	c.failure.CompareAndSwap(nil, &err)
	c.log.Error("controller failed; rejecting operations until the node restarts", zap.Error(err))
}

// Close stops the controller, resigns leadership and closes the log. Operations that are not
// committed shortly fail. It waits for Run if that has started.
func (c *Controller) Close() error { return c.close() }

func (c *Controller) closeOnce() error {
	close(c.closing)
	if !c.running.CompareAndSwap(false, true) { // also keeps a later Run from starting
		<-c.stopped
	}
	c.stop()
	c.subscribers.end()
	c.network.Close()
	c.working.Wait()
	c.snapshots.stopReceiving(c)
	if c.failure.Load() != nil {
		return c.closeLog() // the log's contents are uncertain, so write nothing
	}
	c.core.Resign()
	return errors.Join(c.advance(), c.closeLog())
}

func (c *Controller) closeLog() error { return errors.Join(c.partition.Close(), c.mark.close()) }

var _ io.Closer = (*Controller)(nil)
