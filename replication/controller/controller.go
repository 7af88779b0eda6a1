// Package controller runs a node's part in the metadata quorum: the core of replication/quorum and the machine of replication/metadata over the
// log __cluster_metadata-0. On the active controller it makes operations durable and commits them; on every node it publishes an image of
// the cluster after each commit, and keeps the log short with snapshots.
//
// The active controller's machine runs ahead of what is committed, so that operations need not wait for each other; what others see of it
// is held back until the quorum has committed it, and is dropped when leadership is lost before.
//
// Kafka's controller appends a NoOpRecord every 500 ms so that others notice a stalled leader. A quorum of one that nobody observes writes
// nothing while nothing happens, and an idle node sleeps.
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

// ErrNotController means that this node is not, or no longer, the active controller. An operation that had been begun may or may not turn
// out to have happened.
var ErrNotController = errors.New("this node is not the active controller")

// A Fault is a failed write of the metadata log. The controller takes no operation after one: what the log holds is uncertain until it has
// been read again by a new start. An operation that fails with it may or may not turn out to have happened.
type Fault struct{ Err error }

func (f *Fault) Error() string { return "the metadata log failed: " + f.Err.Error() }

// Unwrap returns the cause.
func (f *Fault) Unwrap() error { return f.Err }

// Bounds of one group of operations, which shares a batch and an fsync, and of what may be under way. A batch is never larger than followers
// are able to fetch.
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

// A Controller is the node's part in the metadata quorum.
type Controller struct {
	options Options
	log     *zap.Logger
	refused *zap.Logger // what other nodes refuse; loses lines beyond refusalsLogged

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
	requests   map[quorum.Token]func(quorum.Message) // what is done with the core's replies
	lastToken  quorum.Token
	lastAppend int64 // ms: when this node appended last, as a leader

	queue   chan *task
	calls   chan func() // to be run by Run: what comes from the network and from snapshots
	closing chan struct{}
	stopped chan struct{} // closed when no task will be worked on any more
	running atomic.Bool
	stop    func() // closes stopped, once
	close   func() error

	working sync.WaitGroup // in the background
	network Network
	leader  atomic.Pointer[leaderView]
	kraft   atomic.Int32 // kraft.version
	image   atomic.Pointer[metadata.Image]
	failure atomic.Pointer[error] // why tasks are refused

	subscribers subscribers
}

// A task is one operation on its way. What becomes of it is told once.
type task struct {
	op       metadata.Op
	response kmsg.Response
	err      error
	tell     func(kmsg.Response, error)
}

func (t *task) finish() { t.tell(t.response, t.err) }

// leaderView is what other goroutines may know of the leader.
type leaderView struct {
	node  transport.Node
	epoch record.LeaderEpoch
	known bool
}

// Do runs op and returns its response once its records are committed, Image shows them and, unless another node asks, all subscribers have been called.
// The error is a *metadata.Error when op rejected the request, ErrNotController, a *Fault, or ctx's; after ctx's the operation may still happen.
func (c *Controller) Do(ctx context.Context, op metadata.Op) (kmsg.Response, error) {
	type outcome struct {
		response kmsg.Response
		err      error
	}
	done := make(chan outcome, 1)
	t := &task{op: op, tell: func(response kmsg.Response, err error) { done <- outcome{response, err} }}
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
	if err := c.subscribers.await(ctx, c.stopped, c.image.Load().Offset()); err != nil {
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

// Leader is where the active controller listens, as far as this node knows, and the epoch that it leads. The address is empty on a leader
// that has no controller listener.
func (c *Controller) Leader() (node transport.Node, epoch record.LeaderEpoch, known bool) {
	v := c.leader.Load()
	return v.node, v.epoch, v.known
}

// Active reports whether this node is the active controller.
func (c *Controller) Active() bool {
	v := c.leader.Load()
	return v.known && v.node.ID == int32(c.options.Machine.NodeID)
}

// KRaftVersion is the finalized level of kraft.version: 1 when the voters of the quorum are in its log (KIP-853).
func (c *Controller) KRaftVersion() int16 { return int16(c.kraft.Load()) }

// Run takes part in the quorum until ctx ends, Close is called or the log fails. Without Run, Do waits.
func (c *Controller) Run(ctx context.Context) error {
	if !c.running.CompareAndSwap(false, true) {
		select {
		case <-c.closing:
			return nil // Close came first, and does what is left to do itself
		default:
			return errors.New("the controller runs already")
		}
	}
	defer c.subscribers.end()
	defer c.stop()
	timer := time.NewTimer(time.Hour)
	defer timer.Stop()
	for {
		select {
		case <-c.closing:
			return c.farewell(timer) // before anything else: Close waits
		default:
		}
		timer.Reset(c.untilTick())
		var err error
		select {
		case <-ctx.Done():
			return c.farewell(timer)
		case <-c.closing:
			return c.farewell(timer)
		case t := <-c.taken():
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

// taken is where tasks are taken from: nil, from which nothing comes, while the quorum does not keep up.
func (c *Controller) taken() <-chan *task {
	if c.active != nil && len(c.active.waiting) >= maxUncommitted {
		return nil
	}
	return c.queue
}

// receive takes what has come from outside.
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

// farewell makes a leader step down before its node stops, so that the others need not wait for a time-out.
func (c *Controller) farewell(timer *time.Timer) error {
	if !c.Resign() {
		return nil
	}
	until := c.options.MonotonicMs() + c.options.Timing.FetchTimeoutMs/2
	for {
		if err := c.advance(); err != nil {
			c.fail(err)
			return err
		}
		left := until - c.options.MonotonicMs()
		if c.core.ResignationKnown() || left <= 0 {
			return nil
		}
		// Only the core ticks here. Other work that is due would make this loop spin.
		timer.Reset(time.Duration(min(c.core.NextTickMs(), until)-c.options.MonotonicMs()) * time.Millisecond)
		select {
		case call := <-c.calls:
			call()
		case t := <-c.queue:
			refuse([]*task{t}, ErrNotController)
		case <-timer.C:
			c.core.Tick(c.options.MonotonicMs())
		}
	}
}

// untilTick is how long the loop may sleep when nobody asks for anything.
func (c *Controller) untilTick() time.Duration {
	nowMs := c.options.MonotonicMs()
	at := c.nextTickMs(nowMs)
	if at == math.MaxInt64 {
		return math.MaxInt64
	}
	return time.Duration(max(at-nowMs, 0)) * time.Millisecond
}

// nextTickMs is when tick has something to do, math.MaxInt64 for never.
func (c *Controller) nextTickMs(nowMs int64) int64 {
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
		if err := c.internally(metadata.Due()); err != nil {
			return fmt.Errorf("what is due by time: %w", err)
		}
	}
	if c.active != nil && c.nextProbeMs() <= nowMs {
		c.probe(nowMs)
	}
	if c.active != nil && c.nextNoOpMs() <= nowMs {
		if err := c.internally(noOp); err != nil {
			return err
		}
	}
	return c.snapshots.tick(c, nowMs)
}

// internally runs an operation of the controller's own. It need not be committed when internally returns. If the leadership ends meanwhile, nobody
// needs it any more.
func (c *Controller) internally(op metadata.Op) error {
	var err error
	if failed := c.commit([]*task{{op: op, tell: func(_ kmsg.Response, refused error) { err = refused }}}); failed != nil {
		return failed
	}
	if errors.Is(err, ErrNotController) {
		return nil
	}
	return err
}

// serve works on a task and those that wait behind it, as one group.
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

// fail makes Do refuse from here on.
func (c *Controller) fail(err error) {
	c.failure.CompareAndSwap(nil, &err)
	c.log.Error("the controller has failed; it serves no operation until the node is started again", zap.Error(err))
}

// Close stops the controller, gives leadership up and closes the log. Operations that have not been answered are refused. It waits for Run
// to return, but not for a Run that is begun later.
func (c *Controller) Close() error { return c.close() }

func (c *Controller) closeOnce() error {
	close(c.closing)
	if !c.running.CompareAndSwap(false, true) { // a Run that is begun later finds its place taken
		<-c.stopped
	}
	c.stop()
	c.subscribers.end()
	c.network.Close()
	c.working.Wait()
	if c.failure.Load() != nil {
		return c.closeLog() // what the log holds is uncertain: nothing more is written to it
	}
	c.core.Resign()
	return errors.Join(c.advance(), c.closeLog())
}

func (c *Controller) closeLog() error { return errors.Join(c.partition.Close(), c.mark.close()) }

var _ io.Closer = (*Controller)(nil)
