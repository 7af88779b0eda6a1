package autocreate

import (
	"cmp"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/broker/coordinator/group"
	"sluice/broker/coordinator/txn"
	"sluice/protocol/ext/owntopic"
	"sluice/replication/isr"
)

// stateSegmentBytes bounds the part of owntopic.ServiceState that is not compacted, which a node replays.
const stateSegmentBytes = 8 << 20

// followedTopic returns the CreateTopics entry for a topic that package topiclog writes.
func followedTopic(name string, b *config.Broker) kmsg.CreateTopicsRequestTopic {
	replicas := b.OffsetsTopicReplicationFactor
	return kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: replicas, Configs: []kmsg.CreateTopicsRequestTopicConfig{
		{Name: "cleanup.policy", Value: new("compact")},
		{Name: minISRKey, Value: new(strconv.Itoa(int(replicas+1) / 2))},
		{Name: "unclean.leader.election.enable", Value: new("false")},
	}}
}

// Template returns the partitions and configs with which a broker creates an internal topic.
func Template(name string, b *config.Broker) kmsg.CreateTopicsRequestTopic {
	if name == owntopic.Schemas { // it exists, so some node has served the registry
		return followedTopic(name, b)
	}
	return newTopic(name, b)
}

// newTopic returns the CreateTopics entry for a topic. An internal topic gets its coordinator's
// settings. Any other gets this broker's explicit defaults, or -1 for the controller's.
func newTopic(name string, b *config.Broker) kmsg.CreateTopicsRequestTopic {
	t := kmsg.NewCreateTopicsRequestTopic()
	t.Topic = name
	set := func(key, value string) {
		c := kmsg.NewCreateTopicsRequestTopicConfig()
		c.Name, c.Value = key, &value
		t.Configs = append(t.Configs, c)
	}
	switch {
	case name == owntopic.Schemas && b.SchemaRegistryAddress() != "": // also if a client asks for it first
		return followedTopic(name, b)
	case name == owntopic.ServiceState:
		t = followedTopic(name, b)
		set(owntopic.SealKey, "true")
		set("segment.bytes", strconv.Itoa(stateSegmentBytes))
		set("max.message.bytes", "1048588") // Kafka's default, whatever the brokers' is
	case name == group.Topic:
		t.NumPartitions, t.ReplicationFactor = b.OffsetsTopicNumPartitions, b.OffsetsTopicReplicationFactor
		set("compression.type", "producer")
		set("cleanup.policy", "compact")
		set("segment.bytes", strconv.Itoa(b.OffsetsTopicSegmentBytes))
	case name == txn.Topic:
		t.NumPartitions, t.ReplicationFactor = b.TransactionStateLogNumPartitions, b.TransactionStateLogReplicationFactor
		set("compression.type", "uncompressed")
		set("cleanup.policy", "compact")
		set(minISRKey, strconv.Itoa(b.TransactionStateLogMinISR))
		set("segment.bytes", strconv.Itoa(b.TransactionStateLogSegmentBytes))
		set("unclean.leader.election.enable", "false")
	case name == owntopic.ShareState:
		t.NumPartitions, t.ReplicationFactor = b.ShareCoordinatorStateTopicNumPartitions, b.ShareCoordinatorStateTopicReplicationFactor
		set("compression.type", "producer")
		set("cleanup.policy", "delete")
		set(minISRKey, strconv.Itoa(b.ShareCoordinatorStateTopicMinISR))
		set("segment.bytes", strconv.Itoa(b.ShareCoordinatorStateTopicSegmentBytes))
		set("retention.ms", "-1")
	case name == owntopic.Catalog:
		remote := b.Remote()
		t.NumPartitions = remote.MetadataPartitions
		t.ReplicationFactor = cmp.Or(remote.MetadataReplicationFactor, b.OffsetsTopicReplicationFactor)
		set("cleanup.policy", "delete")
		set("retention.ms", "-1")
		set("retention.bytes", "-1")
		set(minISRKey, strconv.Itoa(int(cmp.Or(remote.MetadataMinISR, min(max(t.ReplicationFactor-1, 1), isr.SafeMinimum)))))
		set("unclean.leader.election.enable", "false")
	default:
		t.NumPartitions, t.ReplicationFactor = -1, -1
		if b.NumPartitionsSet {
			t.NumPartitions = b.NumPartitions
		}
		if b.DefaultReplicationFactorSet {
			t.ReplicationFactor = b.DefaultReplicationFactor
		}
	}
	return t
}
