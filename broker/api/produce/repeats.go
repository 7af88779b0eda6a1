package produce

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/uuid"
)

// dropRepeatedPartitions keeps the last entry of each repeated partition, at the position of its
// first, and drops empty topics.
func dropRepeatedPartitions(request *kmsg.ProduceRequest) {
	if !mayRepeatPartitions(request) {
		return
	}
	type topicKey struct {
		name string
		id   uuid.UUID
	}
	type partitionKey struct {
		topic int
		index int32
	}
	var topics []kmsg.ProduceRequestTopic
	topicAt, partitionAt := map[topicKey]int{}, map[partitionKey]int{}
	for i := range request.Topics {
		t := &request.Topics[i]
		for _, q := range t.Partitions {
			key := topicKey{t.Topic, t.TopicID}
			n, ok := topicAt[key]
			if !ok {
				n = len(topics)
				topicAt[key] = n
				topics = append(topics, kmsg.ProduceRequestTopic{Topic: t.Topic, TopicID: t.TopicID})
			}
			at, ok := partitionAt[partitionKey{n, q.Partition}]
			if ok {
				topics[n].Partitions[at] = q
				continue
			}
			partitionAt[partitionKey{n, q.Partition}] = len(topics[n].Partitions)
			topics[n].Partitions = append(topics[n].Partitions, q)
		}
	}
	request.Topics = topics
}

// mayRepeatPartitions reports whether dropRepeatedPartitions may be needed. It does not allocate,
// and is exact for typical requests: few topics, with partitions ascending or below 1,024.
func mayRepeatPartitions(request *kmsg.ProduceRequest) bool {
	const fewTopics, lowPartitions = 32, 1024
	if len(request.Topics) > fewTopics {
		return true
	}
	for i := range request.Topics {
		t := &request.Topics[i]
		if len(t.Partitions) == 0 {
			return true
		}
		for j := range request.Topics[:i] {
			if earlier := &request.Topics[j]; earlier.Topic == t.Topic && earlier.TopicID == t.TopicID {
				return true
			}
		}
		var seen [lowPartitions / 64]uint64
		highest := int32(-1)
		for j := range t.Partitions {
			p := t.Partitions[j].Partition
			if p <= highest && (uint32(p) >= lowPartitions || seen[p/64]&(1<<(p%64)) != 0) {
				return true
			}
			highest = max(highest, p)
			if p < lowPartitions {
				seen[p/64] |= 1 << (p % 64)
			}
		}
	}
	return false
}
