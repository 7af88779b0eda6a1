package sim

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/node/diskwatch"
	"sluice/protocol/record"
	"sluice/replication/metadata"
)

// diskWatch mirrors lifecycle.Disks for one directory that always has work. A nil one does nothing.
type diskWatch struct {
	*pulses
	watch    *diskwatch.Watch
	decision diskwatch.Decision
	syncedMs int64
	// leader is the active controller of the latest epoch that a voter has named.
	leader      int32
	leaderEpoch record.LeaderEpoch
}

func (p *pulses) newDiskWatch() *diskWatch {
	dirs := []diskwatch.Dir{{ID: p.dirs[0].ID(), Metadata: true}}
	d := &diskWatch{pulses: p, watch: diskwatch.New(metadata.BrokerID(p.id), dirs, failoverTimeoutMs, p.steadyMs()), syncedMs: p.world.nowMs}
	d.later()
	return d
}

func (d *diskWatch) later() { d.after(d.watch.IntervalMs(), func() { d.event(d.tick) }) }

func (d *diskWatch) tick() {
	defer d.later()
	sample := diskwatch.Sample{Running: true, OldestMs: d.world.nowMs - d.syncedMs}
	if d.stalledMs <= d.world.nowMs {
		sample, d.syncedMs = diskwatch.Sample{Synced: true, FastestMs: 1}, d.world.nowMs
	}
	cluster := diskwatch.Cluster{MinInSync: d.minInSyncOf}
	for _, v := range d.controller.Voters() {
		cluster.Voters = append(cluster.Voters, metadata.BrokerID(v.ID))
	}
	if d.broker != nil && d.broker.handlers != nil {
		cluster.Image = d.controller.Image()
	}
	d.decision = d.watch.Tick([]diskwatch.Sample{sample}, cluster, d.steadyMs())
	if d.decision.Resign {
		d.controller.StepDown(metadata.NoBroker)
	}
	d.act()
	if d.watch.Troubled() && !d.shut {
		d.hurry()
	}
	if d.stalledMs > d.world.nowMs && cluster.Image != nil {
		d.beat()
	}
}

// beat sends a heartbeat, which needs no disk, while the rest of the node waits for one.
func (d *diskWatch) beat() {
	if d.leader == 0 {
		return
	}
	b := d.broker
	d.request(d.id, d.nodes[d.leader-1], viaController, b.heartbeat(false), requestTimeoutMs, func(response kmsg.Response, err error) {
		if r, ok := response.(*kmsg.BrokerHeartbeatResponse); err == nil && ok && r.ErrorCode == 0 {
			b.fenced = r.IsFenced
		}
	})
}

func (d *diskWatch) stance() diskwatch.Stance {
	if d == nil {
		return diskwatch.Serve
	}
	return d.decision.Stance
}

func (d *diskWatch) report() diskwatch.Report {
	if d == nil {
		return diskwatch.Report{}
	}
	return d.watch.Report(d.steadyMs())
}

// exchange takes the report of a pulse, and returns what its sender does with the reply.
func (d *diskWatch) exchange(sender *diskWatch, report diskwatch.Report, sentMs int64) (replied func()) {
	if d == nil || sender == nil {
		return func() {}
	}
	d.watch.Hear(metadata.BrokerID(sender.id), report, d.steadyMs())
	reply := d.watch.Reply(report, d.steadyMs())
	leader, epoch, known := d.controller.Leader()
	return func() {
		sender.watch.Hear(metadata.BrokerID(d.id), reply, sentMs)
		if known && epoch > sender.leaderEpoch {
			sender.leader, sender.leaderEpoch = leader.ID, epoch
		}
	}
}
