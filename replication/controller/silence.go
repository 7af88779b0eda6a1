package controller

import (
	"slices"

	"go.uber.org/zap"

	"sluice/replication/metadata"
	"sluice/replication/quorum"
	"sluice/replication/transport"
)

// A Watcher finds the brokers that have vanished without refusing connections, which probe.go cannot
// detect. It runs beside the controller, whose goroutine waits for the disk. The controller calls it
// from that goroutine, so its methods must not block.
type Watcher interface {
	// SetVoters reports the quorum's voters, at the start and after each change.
	SetVoters(voters []transport.Node)
	// Silent returns the brokers that a majority of the voters misses at this moment.
	Silent() []metadata.Silence
}

// FenceSilent makes an active controller fence the brokers that Options.Watcher reports. It does not
// block, and does nothing on an overloaded controller, so the watcher must repeat it.
func (c *Controller) FenceSilent() {
	select {
	case c.calls <- func() {
		if c.active != nil {
			c.active.silenceDue = true
		}
	}:
	default:
	}
}

// fenceSilent fences the watcher's silent brokers, unless they have reached this controller in
// another way. That leaves a broker alone whose only fault is in the watcher's connections.
func (c *Controller) fenceSilent(nowMs int64) error {
	c.active.silenceDue = false
	if c.options.Watcher == nil {
		return nil
	}
	for _, s := range c.options.Watcher.Silent() {
		sessions := c.machine.Silent(0, nowMs)
		i := slices.IndexFunc(sessions, func(b metadata.SilentBroker) bool { return b.ID == s.ID && b.Epoch == s.Epoch })
		if i < 0 || c.active == nil || c.heardSince(sessions[i], nowMs-s.ForMs) {
			continue
		}
		c.log.Warn("a majority of the voters misses the broker's pulses; fencing it", zap.Int32("broker", int32(s.ID)), zap.Any("voters", s.Witnesses))
		if err := c.runInternal(metadata.FenceGone(sessions[i])); err != nil {
			return err
		}
	}
	return nil
}

// heardSince reports whether a broker has sent a heartbeat or fetched metadata after sinceMs. The
// session that it got at activation is no sign of life.
func (c *Controller) heardSince(b metadata.SilentBroker, sinceMs int64) bool {
	return b.LastContactMs > max(sinceMs, c.active.sinceMs) || c.core.FetchedSince(quorum.NodeID(b.ID), sinceMs)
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
