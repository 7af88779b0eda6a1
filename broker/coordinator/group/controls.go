package group

import (
	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
)

// ForceRebalance starts a rebalance although nothing has changed. It returns GROUP_ID_NOT_FOUND
// unless the group has members.
func (m *Machine) ForceRebalance(nowMs int64, id string) (machine.Effects, error) {
	if g := m.groups[id]; g == nil || isEmpty(g) {
		return machine.Effects{}, kerr.GroupIDNotFound
	}
	o, why := m.begin(nowMs), cause{event: "forced by a test control"}
	switch g := m.groups[id].(type) {
	case *classicGroup:
		g.rebalanceOrCompleteJoin(o, why)
	case *consumerGroup:
		g.advanceEpoch(o, why)
	case *shareGroup:
		g.advanceEpoch(o, why)
	case *streamsGroup:
		g.bumpEpoch(o, g.current, why)
	}
	return o.effects, nil
}

// ExpireOffsets runs the periodic check for expired offsets now.
func (m *Machine) ExpireOffsets(nowMs int64) machine.Effects {
	o := m.begin(nowMs)
	o.expireOffsets()
	return o.effects
}
