package restore

// Where the cluster's partitions end, and whether they still have the records that they had for a state.

import (
	"context"
	"iter"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/bucket/restore/plan"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logread"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
)

// stateTopics are the internal topics whose contents a state holds.
var stateTopics = []string{owntopic.Offsets, owntopic.ShareState, owntopic.Schemas}

// A ledPartition is a partition that has a leader.
type ledPartition struct {
	*metadata.Partition
	topic *metadata.Topic
	index int32
}

func (p ledPartition) key() topicpartition.Key {
	return topicpartition.Key{TopicID: p.topic.ID, Index: p.index}
}

func ledPartitions(topics iter.Seq[*metadata.Topic]) (led []ledPartition) {
	for t := range topics {
		for index := range t.Partitions {
			if p := &t.Partitions[index]; p.Leader != metadata.NoBroker {
				led = append(led, ledPartition{p, t, int32(index)})
			}
		}
	}
	return led
}

// existing returns those of the named topics that exist.
func existing(image *metadata.Image, names ...string) iter.Seq[*metadata.Topic] {
	var topics []*metadata.Topic
	for _, name := range names {
		if t, exists := image.Topic(name); exists {
			topics = append(topics, t)
		}
	}
	return slices.Values(topics)
}

// partitionOffsets has an offset for each partition whose leader has responded.
type partitionOffsets map[topicpartition.Key]int64

// askLeaders calls ask for each broker, with the partitions that it leads. Unlike a client, it neither
// waits for an election nor retries.
func askLeaders(ctx context.Context, partitions []ledPartition,
	ask func(context.Context, metadata.BrokerID, []ledPartition, func(topic string, index int32, offset int64)),
) partitionOffsets {
	ctx, cancel := context.WithTimeout(ctx, lookInterval)
	defer cancel()
	byLeader, ids := map[metadata.BrokerID][]ledPartition{}, map[string]uuid.UUID{}
	for _, p := range partitions {
		byLeader[p.Leader] = append(byLeader[p.Leader], p)
		ids[p.topic.Name] = p.topic.ID
	}
	var mu sync.Mutex // guards offsets
	offsets := partitionOffsets{}
	var all sync.WaitGroup
	for leader, led := range byLeader {
		all.Go(func() {
			ask(ctx, leader, led, func(topic string, index int32, offset int64) {
				mu.Lock()
				defer mu.Unlock()
				offsets[topicpartition.Key{TopicID: ids[topic], Index: index}] = offset
			})
		})
	}
	all.Wait()
	return offsets
}

// listOffsets takes the partitions of each topic together.
func (s *Service) listOffsets(ctx context.Context, partitions []ledPartition, timestamp int64) partitionOffsets {
	return askLeaders(ctx, partitions, func(ctx context.Context, leader metadata.BrokerID, led []ledPartition, found func(string, int32, int64)) {
		var lookups logread.Lookups
		for _, p := range led {
			lookups = append(lookups, logread.Lookup{Topic: p.topic.Name, Partition: p.index, Timestamp: timestamp, LeaderEpoch: &p.LeaderEpoch})
		}
		listed, err := lookups.Send(ctx, logread.Broker(s.Brokers.Request, leader))
		if err != nil {
			return
		}
		for _, p := range listed {
			if p.Err == nil {
				found(p.Topic, p.Partition, p.Offset)
			}
		}
	})
}

// readEnds returns a state's ends. A partition that does not respond keeps its previous one.
func (s *Service) readEnds(ctx context.Context, image *metadata.Image, state, previous *backup.State) map[uuid.UUID][]backup.LogEnd {
	names := slices.Clone(stateTopics)
	for _, t := range state.Topics {
		names = append(names, t.Name)
	}
	topics := existing(image, names...)
	ends := map[uuid.UUID][]backup.LogEnd{}
	for t := range topics {
		ends[t.ID] = make([]backup.LogEnd, len(t.Partitions))
		copy(ends[t.ID], previous.Ends[t.ID])
	}
	partitions := ledPartitions(topics)
	offsets := s.listOffsets(ctx, partitions, logread.Latest)
	for _, p := range partitions {
		if offset, known := offsets[p.key()]; known {
			ends[p.topic.ID][p.index] = backup.LogEnd{Offset: offset, LeaderEpoch: int32(p.LeaderEpoch)}
		}
	}
	return ends
}

// surviving returns up to which offset each partition has the records that it had at its end in a state, at
// most that end. New records at the same offsets do not count, since they have a later leader epoch.
func (s *Service) surviving(ctx context.Context, topics iter.Seq[*metadata.Topic], ends map[uuid.UUID][]backup.LogEnd) partitionOffsets {
	partitions := slices.DeleteFunc(ledPartitions(topics), func(p ledPartition) bool { return int(p.index) >= len(ends[p.topic.ID]) })
	offsets := askLeaders(ctx, partitions, func(ctx context.Context, leader metadata.BrokerID, led []ledPartition, found func(string, int32, int64)) {
		request := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1}
		for i, p := range led {
			if i == 0 || p.topic != led[i-1].topic {
				request.Topics = append(request.Topics, kmsg.OffsetForLeaderEpochRequestTopic{Topic: p.topic.Name})
			}
			// A cluster with older metadata may not have reached the state's epoch.
			epoch := min(ends[p.topic.ID][p.index].LeaderEpoch, int32(p.LeaderEpoch))
			t := &request.Topics[len(request.Topics)-1]
			t.Partitions = append(t.Partitions, kmsg.OffsetForLeaderEpochRequestTopicPartition{Partition: p.index, CurrentLeaderEpoch: int32(p.LeaderEpoch), LeaderEpoch: epoch})
		}
		response, err := s.Brokers.Request(ctx, leader, request)
		if err != nil {
			return
		}
		for _, t := range response.(*kmsg.OffsetForLeaderEpochResponse).Topics {
			for _, p := range t.Partitions {
				if p.ErrorCode == 0 && p.EndOffset >= 0 {
					found(t.Topic, p.Partition, p.EndOffset)
				}
			}
		}
	})
	for k, offset := range offsets {
		offsets[k] = min(offset, ends[k.TopicID][k.Index].Offset)
	}
	return offsets
}

func (s *Service) checkInternalLogs(ctx context.Context, image *metadata.Image, state *backup.State) plan.InternalLogs {
	return plan.InternalLogs{Topic: image.Topic, State: state, Surviving: s.surviving(ctx, existing(image, stateTopics...), state.Ends)}
}
