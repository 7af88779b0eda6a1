package node

import (
	"time"

	"sluice/broker/metrics"
	"sluice/broker/node/diskwatch"
	"sluice/protocol/ext/report"
)

func (n *Node) diskMetrics() (m metrics.Disks) {
	for i, t := range n.timed.Timers() {
		condition, _ := n.disks.Condition(i)
		m.Dirs = append(m.Dirs, metrics.Disk{Path: t.Dir(), Oldest: t.Oldest(), Slow: condition >= diskwatch.Troubled})
	}
	stance, _ := n.disks.Stance()
	m.HandedOver, m.Blocked = stance != diskwatch.Serve, n.diskBlocked()
	return m
}

// diskBlocked reports whether a disk has had work for a second, and completed no sync.
func (n *Node) diskBlocked() bool {
	for i := range n.timed.Timers() {
		if _, silent := n.disks.Condition(i); silent >= time.Second {
			return true
		}
	}
	return false
}

// maxSlowDisks keeps the reports of several nodes within the limit of a config's value.
const maxSlowDisks = 4

func (n *Node) reportDisks(self *report.Node) {
	for i, t := range n.timed.Timers() {
		if condition, _ := n.disks.Condition(i); condition >= diskwatch.Troubled && len(self.SlowDisks) < maxSlowDisks {
			self.SlowDisks = append(self.SlowDisks, report.SlowDisk{Dir: t.Dir(), Stalled: condition == diskwatch.Stalled, OldestMs: t.Oldest().Milliseconds()})
		}
	}
	if stance, cause := n.disks.Stance(); stance != diskwatch.Serve {
		self.HandedOver = cause
	}
}
