package group

import (
	"errors"
	"iter"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"

	"sluice/broker/coordinator/machine"
	"sluice/protocol/ext/losswire"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
)

// ShareChange is work for the share coordinator: to initialize or delete the state of partitions.
// The operation that returns a change has recorded the intent. Once that is committed, the caller
// does the work. Whatever the outcome, it then calls FinishShareChange.
//
// A group has one change in flight, so that a deletion cannot overtake an initialization. Meanwhile
// other changes fail with COORDINATOR_LOAD_IN_PROGRESS.
type ShareChange struct {
	Group      string
	StateEpoch int32 // fences partition leaders that loaded an earlier state
	Delete     bool
	Topics     []logrecord.ShareTopic
	// StartOffsets is for initialization. Other partitions follow share.auto.offset.reset.
	StartOffsets map[logrecord.ShareKey]int64
	// Awaited is set if a member is joining an eager group and should get the new partitions at once.
	Awaited bool
}

func wholeTopic(t TopicLayout) logrecord.ShareTopic {
	whole := logrecord.ShareTopic{ID: t.ID, Name: t.Name, Partitions: make([]int32, t.Partitions)}
	for i := range t.Partitions {
		whole.Partitions[i] = i
	}
	return whole
}

func (g *shareGroup) beginChange(o *op, c *ShareChange) *ShareChange {
	c.Group, c.StateEpoch = g.id, g.current.Epoch
	next := g.partitions.clone()
	for _, t := range c.Topics {
		if c.Delete {
			next.forget(t.ID)
			next.deleting.add(logrecord.ShareTopic{ID: t.ID, Name: t.Name})
		} else {
			delete(next.deleting, t.ID)
			next.initializing.add(t)
		}
	}
	o.write(g, logrecord.KeySharePartitions, "", next.record())
	o.startTimer(&g.busy, o.env.Share(g.id).InitializeRetryMs)
	g.change = c
	o.onRollback(func() { g.change = nil })
	return c
}

// initializeSubscribed begins a change for the subscribed partitions without state, if any.
func (g *shareGroup) initializeSubscribed(o *op) *ShareChange {
	if g.busy.Scheduled() {
		return nil
	}
	return o.initializeMissing(g, maps.Keys(g.topics))
}

// GrowQueue begins a change for the partitions that were added to a queue's topics, if there are
// any. A heartbeat does the same, but a queue counts and expires records without members too.
func (m *Machine) GrowQueue(nowMs int64, id string) (*ShareChange, machine.Effects, error) {
	o := m.begin(nowMs)
	g, ok := o.groups[id].(*shareGroup)
	if !ok || !o.env.Share(id).Queue {
		return nil, o.effects, nil
	}
	var grown []string
	for _, known := range g.partitions.initialized.list() {
		if t, exists := o.topics.ByID(known.ID); exists && g.partitions.initialized.prefix(t.ID) < t.Partitions {
			grown = append(grown, t.Name)
		}
	}
	switch {
	case len(grown) == 0:
		return nil, o.effects, nil
	case g.busy.Scheduled():
		return nil, o.effects, kerr.CoordinatorLoadInProgress
	}
	change := o.initializeMissing(g, slices.Values(grown))
	return change, o.effects, nil
}

// initializeMissing begins a change for the partitions of some topics that have no state, if any.
func (o *op) initializeMissing(g *shareGroup, names iter.Seq[string]) *ShareChange {
	topics, offsets := shareTopics{}, map[logrecord.ShareKey]int64{}
	for name := range names {
		t, _ := o.topics.ByName(name)
		if g.partitions.initialized.prefix(t.ID) >= t.Partitions {
			continue
		}
		topics.add(g.partitions.initialized.missing(wholeTopic(t)))
		if _, expanded := g.partitions.initialized[t.ID]; expanded {
			// A partition added to a topic that the group already consumes is read in full.
			for _, index := range topics[t.ID].Partitions {
				offsets[logrecord.ShareKey{Group: g.id, Topic: t.ID, Partition: index}] = 0
			}
		}
	}
	if len(topics) == 0 {
		return nil
	}
	return g.beginChange(o, &ShareChange{Topics: topics.list(), StartOffsets: offsets})
}

// checkIdle reports why an administrator may not change the group's offsets now.
func (g *shareGroup) checkIdle() error {
	switch {
	case len(g.members) > 0:
		return kerr.NonEmptyGroup
	case g.change != nil && g.busy.Scheduled():
		return kerr.CoordinatorLoadInProgress
	}
	return nil
}

// AlterShareOffsets begins to set the start offsets of existing partitions. It creates a missing
// group.
func (m *Machine) AlterShareOffsets(nowMs int64, id string, offsets map[logrecord.ShareKey]int64) (*ShareChange, machine.Effects, error) {
	o := m.begin(nowMs)
	g, err := o.ensureShare(id)
	if err == nil {
		err = g.checkIdle()
	}
	if err != nil {
		return nil, o.effects, err
	}
	// Without a new state epoch, a leader that still has the old state would overwrite the reset.
	// No leader has state of a group that has had neither members nor partitions.
	if g.current.Epoch > initialGroupEpoch || len(g.partitions.initialized) > 0 || o.env.Share(id).Queue {
		o.write(g, logrecord.KeyShareGroupEpoch, "", &logrecord.ShareGroupEpoch{Epoch: g.current.Epoch + 1, MetadataHash: g.current.MetadataHash})
	}
	byTopic, topics := map[uuid.UUID][]int32{}, shareTopics{}
	for key := range offsets {
		byTopic[key.Topic] = append(byTopic[key.Topic], key.Partition)
	}
	for topic, partitions := range byTopic {
		t, _ := o.topics.ByID(topic)
		topics.add(logrecord.ShareTopic{ID: topic, Name: t.Name, Partitions: partitions})
	}
	change := g.beginChange(o, &ShareChange{Topics: topics.list(), StartOffsets: offsets})
	return change, o.effects, nil
}

// DeleteShareOffsets begins to delete the group's state for the selected topics. The change lists
// those that have any.
func (m *Machine) DeleteShareOffsets(nowMs int64, id string, selected func(topic string) bool) (*ShareChange, machine.Effects, error) {
	o := m.begin(nowMs)
	g, err := o.share(id)
	if err == nil {
		err = g.checkIdle()
	}
	if err != nil {
		return nil, o.effects, err
	}
	change := &ShareChange{Delete: true}
	for _, known := range g.partitions.all().list() {
		if t, exists := o.topics.ByID(known.ID); exists && selected(t.Name) {
			change.Topics = append(change.Topics, wholeTopic(t))
		}
	}
	g.beginChange(o, change)
	return change, o.effects, nil
}

// FinishShareChange records that a change has succeeded for all of its topics but the failed ones.
func (m *Machine) FinishShareChange(nowMs int64, c *ShareChange, failed map[uuid.UUID]error) (machine.Effects, error) {
	o := m.begin(nowMs)
	g, err := o.share(c.Group)
	if err != nil || g.change != c {
		return o.effects, kerr.CoordinatorNotAvailable // reloaded, or the change timed out
	}
	g.change = nil
	o.timers.Schedule(&g.busy, nowMs+writeRetryMs)
	if len(failed) == 0 {
		o.stopTimer(&g.busy)
	}
	g.catchUpEpoch(o, failed)
	next := g.partitions.clone()
	for _, t := range c.Topics {
		switch pending, ok := next.initializing[t.ID]; {
		case failed[t.ID] != nil:
		case c.Delete:
			next.forget(t.ID)
		case ok: // otherwise the topic has been deleted
			next.initialized.add(t)
			next.initializing[t.ID] = next.initialized.missing(pending)
			if len(next.initializing[t.ID].Partitions) == 0 {
				delete(next.initializing, t.ID)
			}
		}
	}
	if len(failed) < len(c.Topics) {
		o.write(g, logrecord.KeySharePartitions, "", next.record())
	}
	return o.effects, nil
}

// catchUpEpoch raises the group epoch to a state epoch that has fenced a change. Every state epoch was once
// the group's, so this log has lost records, and each later change would be fenced too.
func (g *shareGroup) catchUpEpoch(o *op, failed map[uuid.UUID]error) {
	epoch := g.current.Epoch
	for _, err := range failed {
		if fenced, ok := errors.AsType[*losswire.StateEpochAhead](err); ok {
			epoch = max(epoch, fenced.Epoch)
		}
	}
	if epoch > g.current.Epoch {
		o.write(g, logrecord.KeyShareGroupEpoch, "", &logrecord.ShareGroupEpoch{Epoch: epoch, MetadataHash: g.current.MetadataHash})
	}
}

// SharePartitions returns the initialized partitions of a share group. The caller must not modify
// them.
func (m *Machine) SharePartitions(id string) []logrecord.ShareTopic {
	g, ok := m.groups[id].(*shareGroup)
	if !ok {
		return nil
	}
	topics := g.partitions.initialized.list()
	for i, t := range topics {
		if t.Name == "" { // AlterShareOffsets has stored it before this coordinator knew of it.
			known, _ := m.env.Topics().ByID(t.ID)
			topics[i].Name = known.Name
		}
	}
	return slices.DeleteFunc(topics, func(t logrecord.ShareTopic) bool { return t.Name == "" })
}

// HasShareState reports whether the share coordinator may hold state of the group. That state must
// be deleted before the group is.
func (m *Machine) HasShareState(id string) bool {
	g, ok := m.groups[id].(*shareGroup)
	return ok && slices.ContainsFunc(g.partitions.all().list(), func(t logrecord.ShareTopic) bool {
		_, exists := m.env.Topics().ByID(t.ID)
		return exists
	})
}

// forgetShareTopics adds the records that remove deleted topics from every share group. The share
// coordinator deletes its own state for them.
func (o *op) forgetShareTopics(deleted []DeletedTopic) {
	for _, id := range sortedKeys(o.shareGroups) {
		g := o.shareGroups[id]
		if !slices.ContainsFunc(deleted, func(t DeletedTopic) bool { return g.partitions.has(t.ID) }) {
			continue
		}
		next := g.partitions.clone()
		for _, t := range deleted {
			next.forget(t.ID)
		}
		o.effects.Records = append(o.effects.Records, &stateRecord{g.key(logrecord.KeySharePartitions, ""), next.record()})
	}
}
