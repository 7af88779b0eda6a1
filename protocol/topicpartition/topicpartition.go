// Package topicpartition identifies a partition by its topic's name and its index. Code that must tell a
// re-created topic from its predecessor uses the topic ID instead. The storage layer has the released type
// checkpoint.TopicPartition, which converts to and from a Name.
//
// The functions are pure.
package topicpartition

import (
	"cmp"
	"strconv"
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
