package lifecycle

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"sluice/broker/node/diskwatch"
	"sluice/replication/metadata"
	"sluice/storage/vfs"
)

// DiskOptions connect Disks to a node. No function but Probe may wait for a disk.
type DiskOptions struct {
	NodeID    metadata.BrokerID
	TimeoutMs int64
	FS        *vfs.Timed
	Dirs      []diskwatch.Dir // one for each of FS.Timers
	Offline   func(dir string) bool
	Probe     func(dir string) // syncs one block through FS
	Cluster   func() diskwatch.Cluster
	// Act carries out a decision. It is called after each tick, from one goroutine.
	Act   func(d diskwatch.Decision, troubled bool)
	NowMs func() int64 // monotonic
	Log   *zap.Logger
}

// Disks drives a diskwatch.Watch. It is safe for concurrent use.
type Disks struct {
	o       DiskOptions
	probing []atomic.Bool // by directory

	mu struct {
		sync.Mutex
		watch  *diskwatch.Watch
		stance diskwatch.Stance // of the last tick
		cause  string           // of that stance; set when it changes
	}
	warnedMs []int64 // by directory; 0 before the first warning. Only Run uses it.
}

// NewDisks returns a driver that does nothing before Run.
func NewDisks(o DiskOptions) *Disks {
	d := &Disks{o: o, probing: make([]atomic.Bool, len(o.Dirs)), warnedMs: make([]int64, len(o.Dirs))}
	d.mu.watch = diskwatch.New(o.NodeID, o.Dirs, o.TimeoutMs, o.NowMs())
	return d
}

// Run watches the disks until ctx ends. It has no timer while they are idle.
func (d *Disks) Run(ctx context.Context) {
	interval := time.Duration(d.mu.watch.IntervalMs()) * time.Millisecond
	timer := time.NewTimer(interval)
	defer timer.Stop()
	for {
		if d.tick().Idle {
			select {
			case <-ctx.Done():
				return
			case <-d.o.FS.Begun():
			}
		}
		timer.Reset(interval)
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
	}
}

func (d *Disks) tick() diskwatch.Decision {
	select {
	case <-d.o.FS.Begun(): // before the samples, which cover the operations that it stands for
	default:
	}
	timers := d.o.FS.Timers()
	samples := make([]diskwatch.Sample, len(timers))
	for i, t := range timers {
		p := t.Progress()
		samples[i] = diskwatch.Sample{
			Running: p.Running, OldestMs: p.Oldest.Milliseconds(), Synced: p.Synced, FastestMs: p.Fastest.Milliseconds(), Offline: d.o.Offline(t.Dir()),
		}
	}
	cluster := d.o.Cluster()

	d.mu.Lock()
	nowMs := d.o.NowMs()
	decision := d.mu.watch.Tick(samples, cluster, nowMs)
	troubled := d.mu.watch.Troubled()
	d.logLocked(decision.Stance, samples, nowMs)
	d.mu.Unlock()

	for _, i := range decision.Probe {
		if !d.probing[i].Swap(true) {
			go func() { // nothing waits for it, because it may never end
				defer d.probing[i].Store(false)
				d.o.Probe(timers[i].Dir())
			}()
		}
	}
	d.o.Act(decision, troubled)
	return decision
}

// warnIntervalMs is the least time between two warnings about one directory.
const warnIntervalMs = 60_000

// logLocked notes a change of the stance. Each line has its own goroutine, because the node's log may
// be a file on the stalled disk.
func (d *Disks) logLocked(stance diskwatch.Stance, samples []diskwatch.Sample, nowMs int64) {
	var cause string
	for i, t := range d.o.FS.Timers() {
		condition, _ := d.mu.watch.Condition(i)
		if condition >= diskwatch.Slow {
			cause = fmt.Sprintf("the disk of %s is %s", t.Dir(), condition)
		}
		if condition >= diskwatch.Troubled && (d.warnedMs[i] == 0 || nowMs-d.warnedMs[i] >= warnIntervalMs) {
			d.warnedMs[i] = nowMs
			go d.o.Log.Warn("the disk is slow to sync; writes are waiting for it", zap.String("dir", t.Dir()), zap.Int64("oldest_ms", samples[i].OldestMs))
		}
	}
	if stance == d.mu.stance {
		return
	}
	d.mu.stance = stance
	if cause != "" {
		d.mu.cause = cause
	}
	switch stance {
	case diskwatch.Serve:
		go d.o.Log.Info("the disks have recovered; taking part in all partitions again")
	case diskwatch.Yield:
		go d.o.Log.Warn("a disk does not keep up; leaving the partitions that have enough other replicas", zap.String("cause", d.mu.cause))
	case diskwatch.Leave:
		go d.o.Log.Error("a disk does not keep up; handing over all partitions and refusing clients until it recovers", zap.String("cause", d.mu.cause))
	}
}

// Stance returns the latest stance and, unless that is diskwatch.Serve, its cause.
func (d *Disks) Stance() (stance diskwatch.Stance, cause string) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.stance, d.mu.cause
}

// Condition returns that of a directory, and for how long it has had work without completing a sync.
func (d *Disks) Condition(dir int) (diskwatch.Condition, time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	condition, silentMs := d.mu.watch.Condition(dir)
	return condition, time.Duration(silentMs) * time.Millisecond
}

func (d *Disks) report() diskwatch.Report {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.watch.Report(d.o.NowMs())
}

func (d *Disks) reply(pulse diskwatch.Report) diskwatch.Report {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.mu.watch.Reply(pulse, d.o.NowMs())
}

func (d *Disks) hear(from metadata.BrokerID, r diskwatch.Report, age time.Duration) {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.mu.watch.Hear(from, r, d.o.NowMs()-age.Milliseconds()) {
		d.o.FS.Begun().Notify()
	}
}
