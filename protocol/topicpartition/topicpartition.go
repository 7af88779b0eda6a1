// Package topicpartition identifies a partition: a Name by its topic's name, and a Key by the topic's ID,
// which tells a re-created topic from its predecessor.
//
// The functions are pure.
package topicpartition

import (
	"cmp"
	"strconv"

	"sluice/protocol/uuid"
)

// Name identifies a partition.
type Name struct {
	Topic     string
	Partition int32
}

// Of returns the name of a topic's partition.
func Of(topic string, partition int32) Name { return Name{Topic: topic, Partition: partition} }

// String returns Kafka's form, such as "orders-0".
func (n Name) String() string { return n.Topic + "-" + strconv.Itoa(int(n.Partition)) }

// Compare orders by topic, then by partition.
func (n Name) Compare(other Name) int {
	return cmp.Or(cmp.Compare(n.Topic, other.Topic), cmp.Compare(n.Partition, other.Partition))
}

// Key identifies a partition of one incarnation of a topic.
type Key struct {
	TopicID uuid.UUID
	Index   int32
}

// Compare orders by topic ID, then by index.
func (k Key) Compare(other Key) int {
	return cmp.Or(k.TopicID.Compare(other.TopicID), cmp.Compare(k.Index, other.Index))
}
