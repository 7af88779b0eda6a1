package controller

import (
	"math"

	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"sluice/replication/metadata"
)

// Kafka fences a dead broker only when its session expires (nine seconds by default), and its
// partitions are unavailable until then. Here the active controller probes a broker's listeners
// when a heartbeat is overdue, or when another process registers with its id, usually after a
// restart. If all listeners refuse connections, it fences the broker.
//
// A paused process or packet loss causes no refusal, and is left to the Watcher. Fencing too
// early costs leader elections but no data.

// probeIntervalMs is also the timeout of a probe.
const probeIntervalMs = 500

// nextProbeMs returns when silent brokers are next probed, or math.MaxInt64.
func (c *Controller) nextProbeMs() int64 {
	if c.options.ProbeAfterMs == 0 {
		return math.MaxInt64
	}
	return max(c.machine.NextSilentMs(c.options.ProbeAfterMs), c.active.probedMs+probeIntervalMs)
}

// probe connects to the listeners of the silent brokers.
func (c *Controller) probe(nowMs int64) {
	c.active.probedMs = nowMs
	for _, silent := range c.machine.Silent(c.options.ProbeAfterMs, nowMs) {
		c.probeBroker(silent)
	}
}

// probeLostLeader probes the previous leader's broker on activation, if that node's controller
// listener refused connections. The refusal stands in for the overdue heartbeat.
func (c *Controller) probeLostLeader(nowMs int64) {
	lost := c.lostLeader
	c.lostLeader = nil
	if lost == nil || c.options.ProbeAfterMs == 0 {
		return
	}
	for _, silent := range c.machine.Silent(0, nowMs) {
		if silent.ID == metadata.BrokerID(*lost) {
			c.probeBroker(silent)
		}
	}
}

// probeBroker fences a broker if all its listeners refuse connections.
func (c *Controller) probeBroker(silent metadata.SilentBroker) {
	c.network.Probe(silent, func() {
		c.log.Info("broker's listeners refuse connections; fencing it", zap.Int32("broker", int32(silent.ID)), zap.Int64("silent_ms", c.options.MonotonicMs()-silent.LastContactMs))
		c.Begin(metadata.FenceGone(silent), func(_ kmsg.Response, err error) {
			if err != nil {
				c.log.Debug("failed to fence unreachable broker", zap.Int32("broker", int32(silent.ID)), zap.Error(err))
			}
		})
	})
}
