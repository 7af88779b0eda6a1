package metadata

// The rules for the configs of mirrors, and the operations with which the brokers mark their topics. They
// keep one invariant: the mirror that a mark names exists, so no topic stays read-only for ever.

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/ext/mirror"
	"sluice/protocol/logrecord"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// CreateMarkedTopic creates a topic that is read-only from the start, unless it exists with that ID.
func CreateMarkedTopic(in kmsg.CreateTopicsRequestTopic, id uuid.UUID, mark mirror.Mark) Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		if rejected := m.checkNewMark(mark); rejected != nil {
			return Result{}, rejected
		}
		created, err := RestoreTopic(in, id, 0, nil)(m, nowMs)
		if len(created.Records) > 0 {
			created.Records = append(created.Records, markRecord(in.Topic, mark))
		}
		return created, err
	}
}

// GrowMarkedTopic gives a topic that is being copied a number of partitions, unless it has so many.
func GrowMarkedTopic(topic uuid.UUID, partitions int32) Op {
	return func(m *Machine, _ int64) (Result, error) {
		t, exists := m.next.topicByID(topic)
		switch {
		case !exists || m.markOf(t).Phase != mirror.Copying || int(partitions) <= len(t.Partitions):
			return Result{}, nil
		case int(partitions)-len(t.Partitions) > maxPartitionsPerOp:
			return Result{}, errTooLarge
		}
		records, rejected := m.createPartitions(&kmsg.CreatePartitionsRequestTopic{Topic: t.Name, Count: partitions}, nil)
		if rejected != nil {
			return Result{}, rejected
		}
		return Result{Records: records}, nil
	}
}

// SwapMark replaces a topic's mark if it is old, where the zero Mark stands for none. It returns
// INVALID_UPDATE_VERSION otherwise.
func SwapMark(topic uuid.UUID, old, next mirror.Mark) Op {
	return func(m *Machine, _ int64) (Result, error) {
		t, exists := m.next.topicByID(topic)
		if !exists {
			return Result{}, reject(kerr.UnknownTopicOrPartition, "The topic does not exist.")
		}
		switch m.markOf(t) {
		case next:
			return Result{}, nil
		case old:
		default:
			return Result{}, reject(kerr.InvalidUpdateVersion, "The topic has another mark.")
		}
		if old == (mirror.Mark{}) {
			if rejected := m.checkNewMark(next); rejected != nil {
				return Result{}, rejected
			}
		}
		return Result{Records: []logrecord.ClusterRecord{markRecord(t.Name, next)}}, nil
	}
}

// ForgetMirror removes the configs of a mirror that the operator has deleted, once it has no topics.
func ForgetMirror(name string) Op {
	return func(m *Machine, _ int64) (result Result, _ error) {
		if m.goalOf(name) != mirror.Delete {
			return Result{}, nil
		}
		for t := range btree.Values(m.next.topics) {
			if m.markOf(t).Mirror == name {
				return Result{}, reject(kerr.InvalidUpdateVersion, "Topic %s is still read-only.", t.Name)
			}
		}
		for _, key := range mirror.Keys(name) {
			result.Records = append(result.Records, &logrecord.ConfigRecord{ResourceType: int8(BrokerResource), Name: key})
		}
		return result, nil
	}
}

func (m *Machine) markOf(t *Topic) mirror.Mark {
	return mirror.MarkIn(m.next.configsOf(ConfigResource{TopicResource, t.Name}))
}

func (m *Machine) goalOf(name string) mirror.Goal { return mirror.GoalIn(m.clusterConfigs(), name) }

func markRecord(topic string, mark mirror.Mark) logrecord.ClusterRecord {
	r := &logrecord.ConfigRecord{ResourceType: int8(TopicResource), ResourceName: topic, Name: mirror.MarkKey}
	if text := mark.String(); text != "" {
		r.Value = &text
	}
	return r
}

// checkNewMark refuses a supervisor whose metadata is old, and any mark that a leader might ignore.
func (m *Machine) checkNewMark(mark mirror.Mark) *Error {
	if !m.goalOf(mark.Mirror).Contacts() {
		return reject(kerr.InvalidUpdateVersion, "Mirror %s is not running.", mark.Mirror)
	}
	return m.next.CheckMirrorSupport()
}

// CheckMirrorSupport refuses while a registered broker does not support mirrors.
func (s *state) CheckMirrorSupport() *Error {
	if id, found := s.BrokerWithout(mirror.Feature); found {
		return reject(kerr.PolicyViolation, "Broker %d does not support mirrors: upgrade or unregister it.", id)
	}
	return nil
}

// checkMirrorEdits judges a client's change of a resource's configs from before to after.
func (m *Machine) checkMirrorEdits(r ConfigResource, edits []configEdit, before, after map[string]string) *Error {
	if r.Type == TopicResource && before[mirror.MarkKey] != after[mirror.MarkKey] {
		return reject(kerr.PolicyViolation, "Only the brokers change %s. `sluice mirror stop` makes a mirror's topics writable.", mirror.MarkKey)
	}
	if r.Type != BrokerResource || !slices.ContainsFunc(edits, func(e configEdit) bool { return mirror.IsKey(e.name) }) {
		return nil
	}
	if r.Name != "" {
		return reject(kerr.InvalidConfig, "A mirror belongs to the cluster, not to one broker.")
	}
	for _, name := range mirror.Names(before) {
		switch was, goal := mirror.GoalIn(before, name), mirror.GoalIn(after, name); {
		case goal == "":
			return reject(kerr.PolicyViolation, "Only the brokers remove mirror %s: run `sluice mirror delete %s`.", name, name)
		case was == mirror.Delete && goal != was:
			return reject(kerr.PolicyViolation, "Mirror %s is being deleted.", name)
		}
	}
	if len(mirror.Names(after)) > len(mirror.Names(before)) {
		if rejected := m.next.CheckMirrorSupport(); rejected != nil {
			return rejected
		}
	}
	return invalidConfig(m.settings.Configs.ValidateMirrors(after))
}

// keptForMirrors reports whether AlterConfigs leaves a config that the request omits. Its callers can
// neither read a mirror's configs nor set its marks.
func keptForMirrors(key string) bool { return key == mirror.MarkKey || mirror.IsKey(key) }
