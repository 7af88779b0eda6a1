package group

import (
	"iter"

	"sluice/protocol/ext/losswire"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
)

// Environment is the machine's view of the cluster. Its functions must not block.
type Environment struct {
	// Topics returns the current topics. Each operation calls it once.
	Topics func() *Topics
	// Streams returns the configuration of a streams group. Nil means Kafka's defaults.
	Streams func(groupID string) StreamsConfig
	// Consumer returns the configuration of a consumer group. Nil means Kafka's defaults.
	Consumer func(groupID string) ConsumerConfig
	// Share is Consumer for a share group.
	Share func(groupID string) ShareConfig
	// DeadLetterTopic returns a share group's dead-letter topic, or "". Nil means that no group has one.
	DeadLetterTopic func(groupID string) string
	// Admit returns the error for the first commit of a group, or nil if the node has room for another. Nil
	// admits all.
	Admit func() error
	// HasRoomForMember reports whether the node admits a new member, whose subscription takes so much
	// memory. Nil admits all.
	HasRoomForMember func(subscriptionBytes int64) bool
	// RejoinLostGroups tells a member whose group does not exist to join again, where Kafka returns
	// GROUP_ID_NOT_FOUND. It suits a broker that often restarts without its data.
	RejoinLostGroups bool
	// LostEpochEnd returns the takeover that has ended a leader epoch of a partition, if that epoch may have
	// lost records. Effects.Outside reports a commit that is beyond its end. Nil means that none has.
	LostEpochEnd func(topic uuid.UUID, partition int32, epoch record.LeaderEpoch) (t losswire.Takeover, found bool)
}

// Topics is an immutable snapshot of the cluster's topics, safe for concurrent use.
type Topics struct {
	// Version is the metadata offset of the last change to the topics, their sizes or the ACLs.
	Version int64
	ByName  func(name string) (TopicLayout, bool)
	ByID    func(id uuid.UUID) (TopicLayout, bool)
	Names   iter.Seq[string] // ascending
}

// TopicLayout is the part of a topic's metadata that assignments depend on.
type TopicLayout struct {
	Name       string
	ID         uuid.UUID
	Partitions int32
}

var noTopics = &Topics{
	ByName: func(string) (TopicLayout, bool) { return TopicLayout{}, false },
	ByID:   func(uuid.UUID) (TopicLayout, bool) { return TopicLayout{}, false },
	Names:  func(func(string) bool) {},
}

// withDefaults fills in the functions that are nil.
func (e Environment) withDefaults() Environment {
	if e.Topics == nil {
		e.Topics = func() *Topics { return noTopics }
	}
	if e.Streams == nil {
		e.Streams = defaultStreamsConfig
	}
	if e.Consumer == nil {
		e.Consumer = defaultConsumerConfig
	}
	if e.Share == nil {
		e.Share = defaultShareConfig
	}
	if e.Admit == nil {
		e.Admit = func() error { return nil }
	}
	if e.HasRoomForMember == nil {
		e.HasRoomForMember = func(int64) bool { return true }
	}
	if e.DeadLetterTopic == nil {
		e.DeadLetterTopic = func(string) string { return "" }
	}
	return e
}
