package group

import (
	"sluice/broker/coordinator/internal/streams"
	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
)

func (g *streamsGroup) swap(key logrecord.GroupStateKey, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	switch key.Type {
	case logrecord.KeyStreamsGroupEpoch:
		previous = new(g.current)
		g.current = *value.(*logrecord.StreamsGroupEpoch)
	case logrecord.KeyStreamsTopology:
		if g.topology.record != nil {
			previous = g.topology.record
		}
		record, _ := value.(*logrecord.StreamsTopology)
		g.topology = newTopology(record)
	case logrecord.KeyStreamsTargetEpoch:
		previous = g.swapTargetEpoch(value)
	case logrecord.KeyStreamsTargetAssignment:
		if target, ok := g.targets[key.Item]; ok {
			previous = target.Record()
		}
		delete(g.targets, key.Item)
		if v, ok := value.(*logrecord.StreamsTasks); ok {
			g.targets[key.Item] = streams.Decode(v, 0)
		}
	case logrecord.KeyStreamsMember, logrecord.KeyStreamsCurrentAssignment:
		previous = g.swapMember(key, value)
	}
	return previous
}

// swapMember handles both records of a member. After compaction, either may come first.
func (g *streamsGroup) swapMember(key logrecord.GroupStateKey, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	m := g.members[key.Item]
	switch {
	case m == nil && value == nil:
		return nil
	case m == nil:
		m = &streamsMember{id: key.Item, State: streams.Stable}
		g.members[m.id] = m
	case key.Type == logrecord.KeyStreamsMember:
		previous = new(m.StreamsMember)
	default:
		previous = m.Record()
	}
	g.index(m, -1)
	switch v := value.(type) {
	case *logrecord.StreamsMember:
		m.StreamsMember = *v
		m.ClientTags = sortedByKey(v.ClientTags)
	case *logrecord.StreamsAssignment:
		m.Progress = streams.DecodeProgress(v)
	default:
		if key.Type == logrecord.KeyStreamsMember {
			delete(g.members, m.id)
			return previous
		}
		m.Progress = streams.Progress{Epoch: leaveEpoch, PreviousEpoch: leaveEpoch, State: streams.Stable}
	}
	g.index(m, 1)
	return previous
}

// index adds m to the indexes (n = 1) or removes it (n = -1).
func (g *streamsGroup) index(m *streamsMember, n int) {
	g.indexInstance(m.id, m.InstanceID, n)
	for _, held := range []streams.Set{m.Assigned, m.Revoking} {
		for r := range held {
			if g.hosted.add(hostedTask{r.Task, m.ProcessID}, n); r.Role == streams.Active {
				g.active.add(r.Task, n)
			}
		}
	}
}

// tombstones has no member records, because only an empty group is deleted or replaced.
func (g *streamsGroup) tombstones() (records []machine.Record) {
	for _, recordType := range []int16{logrecord.KeyStreamsTargetEpoch, logrecord.KeyStreamsGroupEpoch, logrecord.KeyStreamsTopology} {
		records = append(records, &stateRecord{key: g.key(recordType, "")})
	}
	return records
}
