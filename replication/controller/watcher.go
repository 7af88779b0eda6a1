package controller

import (
	"slices"

	"go.uber.org/zap"

	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
)

// A Watcher finds the brokers that do not reach each other. It runs beside the controller, whose goroutine
// waits for the disk. The controller calls it from that goroutine, so its methods must not block.
type Watcher interface {
	// SetVoters reports the quorum's voters, at the start and after each change.
	SetVoters(voters []transport.Node)
	// Excluded returns the brokers that must be fenced at this moment.
	Excluded() []metadata.Exclusion
	// Hears reports whether a run of a broker has shown lately that it goes on.
	Hears(metadata.BrokerID, metadata.BrokerEpoch) bool
}

// FenceExcluded makes an active controller fence the brokers that Options.Watcher reports. It does not
// block, and does nothing on an overloaded controller, so the watcher must repeat it.
func (c *Controller) FenceExcluded() {
	select {
	case c.calls <- func() {
		if c.active != nil {
			c.active.exclusionsDue = true
		}
	}:
	default:
	}
}

func (c *Controller) fenceExcluded() error {
	c.active.exclusionsDue = false
	if c.options.Watcher == nil {
		return nil
	}
	for _, e := range c.options.Watcher.Excluded() {
		err := c.runInternal(func(m *metadata.Machine, nowMs int64) (metadata.Result, error) {
			result, err := metadata.FenceExcluded(e)(m, nowMs)
			if len(result.Records) > 0 {
				c.log.Warn("fencing a broker, so that the others all reach each other", zap.Int32("broker", int32(e.ID)), zap.String("cause", e.Reason))
			}
			return result, err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// hasEnded needs both signs. A heartbeat is overdue after a pause of a quarter of a second, and Kafka sends no pulses.
func (c *Controller) hasEnded(b *metadata.Broker, silentMs int64) bool {
	return c.options.ProbeAfterMs > 0 && silentMs >= c.options.ProbeAfterMs && !c.options.Watcher.Hears(b.ID, b.Epoch)
}

// reportVoters tells the watcher if the voters or their addresses have changed.
func (c *Controller) reportVoters() {
	if c.options.Watcher == nil {
		return
	}
	voters := make([]transport.Node, 0, len(c.watchedVoters))
	for _, v := range c.core.Voters() {
		address, _ := quorum.EndpointOf(v.Endpoints, c.options.Listener) // a voter without one still counts
		voters = append(voters, transport.Node{ID: v.ID, Host: address.Host, Port: int(address.Port)})
	}
	if !slices.Equal(voters, c.watchedVoters) {
		c.watchedVoters = voters
		c.options.Watcher.SetVoters(voters)
	}
}
