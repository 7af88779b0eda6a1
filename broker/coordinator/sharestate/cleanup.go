package sharestate

import (
	"cmp"
	"maps"
	"slices"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/uuid"
)

// Prune asks, in machine.Effects.Outside, for the log below an offset to be deleted.
type Prune struct{ Offset int64 }

// Loaded starts the periodic cleanups.
func (m *Machine) Loaded(nowMs int64) machine.Effects {
	m.snapshotAtMs = nowMs + m.config.ColdSnapshotIntervalMs
	m.pruneAtMs = nowMs + m.config.PruneIntervalMs
	return machine.Effects{}
}

// Deadline returns when the next cleanup is due.
func (m *Machine) Deadline() (atMs int64, ok bool) { return min(m.snapshotAtMs, m.pruneAtMs), true }

// ClockMoved shifts the deadlines.
func (m *Machine) ClockMoved(byMs int64) {
	m.snapshotAtMs += byMs
	m.pruneAtMs += byMs
}

// Expire runs one cleanup that is due.
func (m *Machine) Expire(nowMs int64) (machine.Effects, bool) {
	switch {
	case nowMs >= m.snapshotAtMs:
		m.snapshotAtMs = nowMs + m.config.ColdSnapshotIntervalMs
		return m.snapshotCold(nowMs), true
	case nowMs >= m.pruneAtMs:
		m.pruneAtMs = nowMs + m.config.PruneIntervalMs
		return m.prune(), true
	}
	return machine.Effects{}, false
}

// snapshotCold rewrites old snapshots that keep later records from being pruned. It also removes
// the state of topics that were deleted while the partition had no coordinator.
func (m *Machine) snapshotCold(nowMs int64) machine.Effects {
	effects := machine.Effects{Splittable: true}
	for _, key := range m.keys() {
		switch e := m.entries[key]; {
		case nowMs-e.WrittenMs < m.config.ColdSnapshotIntervalMs:
		case !m.exists(key):
			effects.Records = append(effects.Records, snapshot(key, nil))
		case e.snapshotAt < m.changedAt:
			s := e.State
			s.SnapshotEpoch++
			s.WrittenMs = nowMs // CreatedMs stays, which marks the snapshot as cold
			effects.Records = append(effects.Records, snapshot(key, &s))
		}
	}
	return effects
}

// prune waits for the current snapshots to be committed before it gives up their predecessors.
func (m *Machine) prune() machine.Effects {
	needed := m.endOffset
	for _, e := range m.entries {
		needed = min(needed, e.snapshotAt)
	}
	return machine.Effects{Settled: func(_ int64, err error) machine.Effects {
		if err != nil || needed == 0 {
			return machine.Effects{}
		}
		return machine.Effects{Outside: []any{Prune{needed}}}
	}}
}

// TopicsDeleted removes every group's state for the topics.
func (m *Machine) TopicsDeleted(deleted map[uuid.UUID]bool) machine.Effects {
	effects := machine.Effects{Splittable: true}
	var doomed []Key
	for key := range m.entries {
		if deleted[key.Topic] {
			doomed = append(doomed, key)
		}
	}
	slices.SortFunc(doomed, m.compareInLog)
	for _, key := range doomed {
		effects.Records = append(effects.Records, snapshot(key, nil))
	}
	return effects
}

// keys returns the share partitions in log order.
func (m *Machine) keys() []Key { return slices.SortedFunc(maps.Keys(m.entries), m.compareInLog) }

func (m *Machine) compareInLog(a, b Key) int {
	return cmp.Compare(m.entries[a].snapshotAt, m.entries[b].snapshotAt)
}
