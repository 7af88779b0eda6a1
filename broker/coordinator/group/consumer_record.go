package group

import (
	"crypto/sha256"
	"fmt"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
)

// parseStateRecord decodes a record and establishes the invariants that the groups rely on.
func parseStateRecord(key, value []byte) (machine.Record, error) {
	k, v, err := logrecord.ParseGroupState(key, value)
	if err != nil {
		return nil, err
	}
	switch v := v.(type) {
	case *logrecord.ConsumerMember:
		if v.Classic != nil && len(v.Classic.Protocols) == 0 {
			return nil, fmt.Errorf("group %q: classic member %q has no protocol", k.Group, k.Item)
		}
		v.Topics = sortedSet(v.Topics)
	case *logrecord.ShareMember:
		v.Topics = sortedSet(v.Topics)
	case *logrecord.ResolvedRegex:
		v.Topics = sortedSet(v.Topics)
	}
	return &stateRecord{k, v}, nil
}

func (g *consumerGroup) swap(key logrecord.GroupStateKey, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	switch key.Type {
	case logrecord.KeyConsumerGroupEpoch:
		previous = new(g.current)
		g.current = *value.(*logrecord.ConsumerGroupEpoch)
	case logrecord.KeyConsumerGroupTopics:
		previous, g.legacyTopics = g.legacyTopics, value
	case logrecord.KeyConsumerTargetEpoch:
		previous = g.swapTargetEpoch(value)
	case logrecord.KeyConsumerTargetAssignment:
		if target, ok := g.targets[key.Item]; ok {
			previous = targetRecord(target)
		}
		delete(g.targets, key.Item)
		if v, ok := value.(*logrecord.TargetAssignment); ok {
			g.targets[key.Item] = decodeEpochs(v.Topics, 0).sorted()
		}
	case logrecord.KeyConsumerMember:
		previous = g.swapMember(key.Item, value)
	case logrecord.KeyConsumerCurrentAssignment:
		previous = g.swapProgress(key.Item, value)
	case logrecord.KeyConsumerRegex:
		if r := g.resolved[key.Item]; r != nil {
			previous = r
			g.indexTopics(r.Topics, -1)
			delete(g.resolved, key.Item)
		}
		if v, ok := value.(*logrecord.ResolvedRegex); ok {
			g.resolved[key.Item] = v
			g.indexTopics(v.Topics, 1)
		}
	}
	return previous
}

func targetRecord(sorted []topicpartition.Key) *logrecord.TargetAssignment {
	return &logrecord.TargetAssignment{Topics: groupByTopic(sorted)}
}

func (g *consumerGroup) ensureMember(id string) *consumerMember {
	if g.members[id] == nil {
		g.members[id] = &consumerMember{id: id, previousEpoch: leaveEpoch}
	}
	return g.members[id]
}

func (g *consumerGroup) swapMember(id string, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	if m := g.members[id]; m != nil {
		previous = new(m.ConsumerMember)
		g.indexMember(m, -1)
		if value == nil {
			g.indexPartitions(m, -1)
			delete(g.members, id)
		}
	}
	if v, ok := value.(*logrecord.ConsumerMember); ok {
		m := g.ensureMember(id)
		m.ConsumerMember = *v
		m.subscription = sha256.Sum256(logrecord.AppendGroupStateValue(nil, &logrecord.ConsumerMember{Topics: v.Topics, Regex: v.Regex}))
		g.indexMember(m, 1)
	}
	return previous
}

func (g *consumerGroup) swapProgress(id string, value logrecord.GroupStateValue) (previous logrecord.GroupStateValue) {
	if m := g.members[id]; m != nil {
		previous = m.record()
		g.indexPartitions(m, -1)
		m.progress = progress{epoch: leaveEpoch, previousEpoch: leaveEpoch}
	}
	if v, ok := value.(*logrecord.ConsumerAssignment); ok {
		m := g.ensureMember(id)
		m.progress = progress{
			epoch: v.MemberEpoch, previousEpoch: v.PreviousMemberEpoch, state: memberState(v.State),
			assigned: decodeEpochs(v.Assigned, max(v.MemberEpoch, 0)),
			revoking: decodeEpochs(v.PendingRevocation, max(v.MemberEpoch, 0)),
		}
		g.indexPartitions(m, 1)
	}
	return previous
}

func (p progress) record() *logrecord.ConsumerAssignment {
	return &logrecord.ConsumerAssignment{
		MemberEpoch: p.epoch, PreviousMemberEpoch: p.previousEpoch, State: int8(p.state),
		Assigned: p.assigned.encode(), PendingRevocation: p.revoking.encode(),
	}
}

// indexMember adds m's member record to the indexes (n = 1) or removes it (n = -1).
func (g *consumerGroup) indexMember(m *consumerMember, n int) {
	g.indexInstance(m.id, m.InstanceID, n)
	g.indexTopics(m.Topics, n)
	if m.regex() != "" {
		g.regexes.add(m.regex(), n)
	}
	if m.Assignor != nil {
		g.assignors.add(*m.Assignor, n)
	}
	if m.Classic != nil {
		g.classicMembers += n
		for _, p := range decodeProtocols(m.Classic) {
			g.protocols.add(p.name, n)
		}
	}
}

func (g *consumerGroup) indexTopics(names []string, n int) {
	for _, name := range names {
		g.topics.add(name, n)
	}
}

func (g *consumerGroup) indexPartitions(m *consumerMember, n int) {
	for p := range m.assigned {
		g.owners.add(p, n)
	}
	for p := range m.revoking {
		g.owners.add(p, n)
	}
}

// tombstones deletes the members before the target epoch and the group epoch last. Kafka refuses
// to load a log that has another order.
func (g *consumerGroup) tombstones() (records []machine.Record) {
	add := func(recordType int16, item string) {
		records = append(records, &stateRecord{key: g.key(recordType, item)})
	}
	for _, id := range sortedKeys(g.members) {
		for _, recordType := range recordTypesOf[typeConsumer].ofMember() {
			add(recordType, id)
		}
	}
	add(logrecord.KeyConsumerTargetEpoch, "")
	for _, regex := range sortedKeys(g.resolved) {
		add(logrecord.KeyConsumerRegex, regex)
	}
	add(logrecord.KeyConsumerGroupTopics, "")
	add(logrecord.KeyConsumerGroupEpoch, "")
	return records
}
