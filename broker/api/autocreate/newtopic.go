package autocreate

import (
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/broker/config"
	"sluice/protocol/ext/owntopic"
)

// stateSegmentBytes bounds the part of owntopic.ServiceState that is not compacted, which a node replays.
const stateSegmentBytes = 8 << 20

// Template returns the CreateTopics entry of an internal topic, for a cluster of that many brokers.
func Template(name string, b *config.Broker, brokers int) kmsg.CreateTopicsRequestTopic {
	factor, minimum := b.ChosenFor(name).Among(brokers)
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: int16(factor)}
	set := func(key, value string) {
		t.Configs = append(t.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	if name != owntopic.Offsets { // as in Kafka
		set(minISRKey, strconv.Itoa(minimum))
	}
	switch name {
	case owntopic.Schemas, owntopic.ServiceState:
		set("cleanup.policy", "compact")
		set("unclean.leader.election.enable", "false")
		if name == owntopic.ServiceState {
			set(owntopic.SealKey, "true")
			set("segment.bytes", strconv.Itoa(stateSegmentBytes))
			set("max.message.bytes", "1048588") // Kafka's default, whatever the brokers' is
		}
	case owntopic.Offsets:
		t.NumPartitions = b.OffsetsTopicNumPartitions
		set("compression.type", "producer")
		set("cleanup.policy", "compact")
		set("segment.bytes", strconv.Itoa(b.OffsetsTopicSegmentBytes))
	case owntopic.Transactions:
		t.NumPartitions = b.TransactionStateLogNumPartitions
		set("compression.type", "uncompressed")
		set("cleanup.policy", "compact")
		set("segment.bytes", strconv.Itoa(b.TransactionStateLogSegmentBytes))
		set("unclean.leader.election.enable", "false")
	case owntopic.ShareState:
		t.NumPartitions = b.ShareCoordinatorStateTopicNumPartitions
		set("compression.type", "producer")
		set("cleanup.policy", "delete")
		set("segment.bytes", strconv.Itoa(b.ShareCoordinatorStateTopicSegmentBytes))
		set("retention.ms", "-1")
	case owntopic.Catalog:
		t.NumPartitions = b.Remote().MetadataPartitions
		set("cleanup.policy", "delete")
		set("retention.ms", "-1")
		set("retention.bytes", "-1")
		set("unclean.leader.election.enable", "false")
	}
	return t
}

// newTopic returns the CreateTopics entry for a topic that a client has asked for. A user's topic gets this
// broker's explicit defaults, or -1 for the controller's. Without the registry, the schemas topic is a user's.
func newTopic(name string, b *config.Broker, brokers int) kmsg.CreateTopicsRequestTopic {
	if owntopic.Is(name) && (name != owntopic.Schemas || b.SchemaRegistryAddress() != "") {
		return Template(name, b, brokers)
	}
	t := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	if b.NumPartitionsSet {
		t.NumPartitions = b.NumPartitions
	}
	if b.DefaultReplicationFactorSet {
		t.ReplicationFactor = b.DefaultReplicationFactor
	}
	return t
}
