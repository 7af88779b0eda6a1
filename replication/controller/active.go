package controller

import (
	"errors"

	"go.uber.org/zap"

	"sluice/protocol/logrecord"
	"sluice/replication/metadata"
)

// activity is the active controller's state: uncommitted steps and the tasks waiting for them.
type activity struct {
	steps    []step
	waiting  []waitingGroup
	sinceMs  int64 // time of the activation
	probedMs int64 // time of the last probe of silent brokers
	// exclusionsDue makes the next tick ask the watcher. The activation and FenceExcluded set it.
	exclusionsDue bool
	// timestampMs is that of the batch that was appended last.
	timestampMs int64
}

// A step is published once the high watermark reaches end.
type step struct {
	end         int64
	timestampMs int64 // of its last record
	delta       *metadata.Delta
	savepoint   *metadata.Savepoint
}

// A waitingGroup completes once the high watermark reaches end.
type waitingGroup struct {
	end   int64
	tasks []*task
}

// await completes tasks once all records that they wrote or read are committed.
func (a *activity) await(c *Controller, tasks []*task) {
	a.recordStep(c)
	a.waiting = append(a.waiting, waitingGroup{c.machine.NextOffset(), tasks})
	a.committed(c) // read-only tasks may complete immediately
}

// recordStep adds the machine's state as a step if it has changed.
func (a *activity) recordStep(c *Controller) {
	end := c.machine.NextOffset()
	if len(a.steps) > 0 && a.steps[len(a.steps)-1].end == end || len(a.steps) == 0 && c.snapshots.committed.Offset() == end-1 {
		return
	}
	d := c.machine.Publish(metadata.BrokerID(c.core.LeaderID()))
	a.steps = append(a.steps, step{end, a.timestampMs, d, c.machine.Save()})
}

// committed publishes the steps up to the high watermark and completes their tasks.
func (a *activity) committed(c *Controller) {
	hw := c.core.HighWatermark()
	for len(a.steps) > 0 && a.steps[0].end <= hw {
		s := a.steps[0]
		a.steps = a.steps[1:]
		c.snapshots.lastTimestampMs = max(c.snapshots.lastTimestampMs, s.timestampMs)
		c.downtime.noteChange(s.timestampMs)
		c.published(s.delta, s.savepoint)
	}
	for len(a.waiting) > 0 && a.waiting[0].end <= hw {
		for _, t := range a.waiting[0].tasks {
			t.finish()
		}
		a.waiting = a.waiting[1:]
	}
}

// published makes a committed step available to readers and snapshots.
func (c *Controller) published(d *metadata.Delta, at *metadata.Savepoint) {
	c.snapshots.committed = at
	c.publish(d)
}

// activate makes the leader the active controller, once earlier epochs are committed and replayed.
func (c *Controller) activate() error {
	nowMs := c.options.MonotonicMs()
	c.logLeadership("this node is the active controller", zap.Int32("epoch", int32(c.core.Epoch())))
	c.active = &activity{sinceMs: nowMs, exclusionsDue: c.options.Watcher != nil}
	c.machine.Activate(nowMs)
	ops := []metadata.Op{metadata.ActivationRecords(c.bootstrap)}
	if len(c.options.Endpoints) > 0 {
		ops = append(ops, metadata.RegisterController(c.registration()))
	}
	if downMs := c.downtime.lengthMs(c.options.NowMs()); downMs > 0 {
		ops = append(ops, metadata.SkipProducerIDsOfDowntime(downMs))
	}
	for _, op := range ops {
		if err := c.runInternal(op); err != nil {
			return err
		}
	}
	if err := c.skipLostIDs(); err != nil {
		return err
	}
	c.probeLostLeader(nowMs)
	return nil
}

// deactivate rolls the machine back to the committed state. The next leader may still commit the
// rest.
func (c *Controller) deactivate() {
	a := c.active
	if a == nil {
		return
	}
	c.logLeadership("this node is no longer the active controller", zap.Int("aborted_groups", len(a.waiting)))
	c.active = nil
	c.machine.Restore(c.snapshots.committed)
	for _, w := range a.waiting {
		refuse(w.tasks, c.refusal())
	}
}

func (c *Controller) registration() *logrecord.RegisterControllerRecord {
	r := &logrecord.RegisterControllerRecord{
		ControllerID: int32(c.options.Machine.NodeID), IncarnationID: c.options.IncarnationID, EndPoints: c.options.Endpoints,
	}
	for _, f := range metadata.Served(c.options.Machine.Features) {
		r.Features = append(r.Features, logrecord.FeatureRange{Name: f.Name, MinSupportedVersion: f.Min, MaxSupportedVersion: f.Max})
	}
	r.Features = append(r.Features, metadata.ControllerMarks(c.options.Machine.Combined, c.options.Machine.DefaultReplicationFactor)...)
	return r
}

// errNoBootstrap means that a controller has no records to initialize the cluster with.
var errNoBootstrap = errors.New("no bootstrap records: the directory has not been formatted for a controller")

// kraft exposes kraft.version to the machine. It is called on Run's goroutine.
type kraft struct{ c *Controller }

// KRaftVersion implements metadata.KRaft.
func (k kraft) KRaftVersion() int16 { return k.c.core.KRaftVersion() }

// CheckKRaftVersion implements metadata.KRaft.
func (k kraft) CheckKRaftVersion(level int16) error { return k.c.core.UpgradeKRaftVersion(level, true) }

// currentVoters gives the machine the quorum's latest voter set. It is called on Run's goroutine.
func (c *Controller) currentVoters() (voters []metadata.BrokerID) {
	for _, id := range c.core.Voters().IDs() {
		voters = append(voters, metadata.BrokerID(id))
	}
	return voters
}
