package metadata

// The operations that rebuild a cluster from a backup. Each only adds, and may be repeated.

import (
	"cmp"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/protocol/logrecord"
	"sluice/protocol/record"
	"sluice/protocol/uuid"
	"sluice/replication/internal/btree"
)

// PartitionsPerStep leaves room for a topic's configs among the changes that a controller makes at once.
const PartitionsPerStep = 9_000

// RestoreTopic creates a topic with the ID that it had, unless it exists with that ID. Its partitions
// begin at a leader epoch, and those listed as offline without a leader. A topic with more than
// PartitionsPerStep gets that many with each call, until it has all.
func RestoreTopic(in kmsg.CreateTopicsRequestTopic, id uuid.UUID, leaderEpoch int32, offline []int32) Op {
	return func(m *Machine, nowMs int64) (Result, error) {
		if t, exists := m.next.topicByID(id); exists {
			if t.Name != in.Topic {
				return Result{}, reject(kerr.TopicAlreadyExists, "Topic '%s' has the ID %s.", t.Name, id)
			}
			// A smaller topic was created whole, so it lacks only partitions that were added later.
			if in.NumPartitions <= PartitionsPerStep || int(in.NumPartitions) <= len(t.Partitions) {
				return Result{}, nil
			}
			count := min(in.NumPartitions, int32(len(t.Partitions))+PartitionsPerStep)
			added, rejected := m.createPartitions(&kmsg.CreatePartitionsRequestTopic{Topic: t.Name, Count: count}, nil)
			if rejected != nil {
				return Result{}, rejected
			}
			m.markRestored(added, id, leaderEpoch, offline)
			return Result{Records: added}, nil
		}
		// A config that only another release of Kafka accepts must not keep the topic from coming back.
		checked := in
		checked.NumPartitions = min(in.NumPartitions, PartitionsPerStep)
		checked.Configs = nil
		var kept []logrecord.ClusterRecord
		for _, c := range in.Configs {
			if c.Value != nil && m.settings.Configs.OfOtherRelease(c.Name, *c.Value) {
				kept = append(kept, &logrecord.ConfigRecord{ResourceType: int8(TopicResource), ResourceName: in.Topic, Name: c.Name, Value: c.Value})
			} else {
				checked.Configs = append(checked.Configs, c)
			}
		}
		created, err := CreateTopics(&kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{checked}})(m, nowMs)
		if err != nil {
			return Result{}, err
		}
		if out := created.Response.(*kmsg.CreateTopicsResponse).Topics[0]; out.ErrorCode != 0 {
			return Result{}, &Error{out.ErrorCode, *cmp.Or(out.ErrorMessage, new(""))}
		}
		m.markRestored(created.Records, id, leaderEpoch, offline)
		return Result{Records: append(created.Records, kept...)}, nil
	}
}

// markRestored changes the records of a new topic or its new partitions as RestoreTopic says.
func (m *Machine) markRestored(records []logrecord.ClusterRecord, id uuid.UUID, leaderEpoch int32, offline []int32) {
	offline = slices.Sorted(slices.Values(offline))
	for _, r := range records {
		switch r := r.(type) {
		case *logrecord.TopicRecord:
			r.TopicID = id
		case *logrecord.PartitionRecord:
			r.TopicID, r.LeaderEpoch = id, leaderEpoch
			if _, listed := slices.BinarySearch(offline, r.PartitionID); listed {
				r.LastKnownELR = m.lastKnownLeader(BrokerID(r.Leader))
				r.Leader = int32(NoBroker)
			}
		}
	}
}

// lastKnownLeader returns the last known ELR of a partition whose leader is taken away. Without it, the
// partition would never get a leader again if all its brokers crashed.
func (m *Machine) lastKnownLeader(leader BrokerID) []int32 {
	if !m.next.elrEnabled() {
		return nil
	}
	return []int32{int32(leader)}
}

// SetOnline takes a partition's leader away and keeps its ISR, or elects the first active member of
// that ISR again. In between, an ordinary election may come first.
func SetOnline(topic uuid.UUID, index int32, online bool) Op {
	return func(m *Machine, _ int64) (Result, error) {
		t, exists := m.next.topicByID(topic)
		if !exists || index < 0 || int(index) >= len(t.Partitions) {
			return Result{}, reject(kerr.UnknownTopicOrPartition, "The partition does not exist.")
		}
		p := &t.Partitions[index]
		if online == (p.Leader != NoBroker) {
			return Result{}, nil
		}
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Leader = topic, index, int32(NoBroker)
		if online {
			i := slices.IndexFunc(p.Replicas, func(id BrokerID) bool { return slices.Contains(p.ISR, id) && m.next.active(id) })
			if i < 0 {
				return Result{}, reject(kerr.EligibleLeadersNotAvailable, "No broker of the ISR is active.")
			}
			change.Leader = int32(p.Replicas[i])
		}
		if !online {
			change.LastKnownELR = m.lastKnownLeader(p.Leader)
		} else if len(p.LastKnownELR) > 0 {
			change.LastKnownELR = []int32{}
		}
		return Result{Records: []logrecord.ClusterRecord{change}}, nil
	}
}

// RecreateLost assigns some brokers' replicas from missing directories to online ones, where the brokers
// then create empty logs. AssignReplicasToDirs would also elect one of them before it has been filled.
func RecreateLost(topic uuid.UUID, index int32, brokers []BrokerID) Op {
	return func(m *Machine, _ int64) (Result, error) {
		t, exists := m.next.topicByID(topic)
		if !exists || index < 0 || int(index) >= len(t.Partitions) {
			return Result{}, reject(kerr.UnknownTopicOrPartition, "The partition does not exist.")
		}
		p := &t.Partitions[index]
		directories := slices.Clone(p.Directories)
		for i, directory := range p.Directories {
			b, registered := m.next.broker(p.Replicas[i])
			// A directory that has returned since the caller looked keeps its replica.
			if registered && slices.Contains(brokers, b.ID) && !b.Online(directory) && len(b.Directories) > 0 {
				choices := slices.Clone(b.Directories)
				if b.HasUncordonedDirectory() {
					choices = slices.DeleteFunc(choices, b.isCordoned)
				}
				directories[i] = choices[int(index)%len(choices)]
			}
		}
		if slices.Equal(directories, p.Directories) {
			return Result{}, nil
		}
		change := logrecord.NewPartitionChangeRecord()
		change.TopicID, change.PartitionID, change.Directories = topic, index, directories
		return Result{Records: []logrecord.ClusterRecord{change}}, nil
	}
}

// ElectRestored makes a replica the leader of a partition that has none, in an unclean election.
func ElectRestored(topic uuid.UUID, index int32, leader BrokerID) Op {
	return func(m *Machine, _ int64) (Result, error) {
		t, exists := m.next.topicByID(topic)
		if !exists {
			return Result{}, reject(kerr.UnknownTopicOrPartition, "The partition does not exist.")
		}
		change, rejected := m.electLeader(t.Name, index, electUnclean, leader)
		switch {
		case rejected == nil:
			return Result{Records: []logrecord.ClusterRecord{change}}, nil
		case rejected.Code == kerr.ElectionNotNeeded.Code:
			return Result{}, nil
		}
		return Result{}, rejected
	}
}

// RaiseLeaderEpoch gives a partition that has no leader at least a leader epoch. A log from a backup can have
// later epochs than metadata that has been recovered from an old copy.
func RaiseLeaderEpoch(topic uuid.UUID, index int32, least record.LeaderEpoch) Op {
	return func(m *Machine, _ int64) (Result, error) {
		t, exists := m.next.topicByID(topic)
		if !exists || index < 0 || int(index) >= len(t.Partitions) {
			return Result{}, reject(kerr.UnknownTopicOrPartition, "The partition does not exist.")
		}
		p := t.Partitions[index]
		if p.Leader != NoBroker || p.LeaderEpoch >= least {
			return Result{}, nil
		}
		p.LeaderEpoch = least
		p.PartitionEpoch++
		return Result{Records: []logrecord.ClusterRecord{(&Image{state: m.next}).partitionRecord(topic, index, &p)}}, nil
	}
}

// SwapTopicConfig sets a config of a topic to next if its value is old, where "" stands for none. It
// returns INVALID_UPDATE_VERSION otherwise.
func SwapTopicConfig(topic, key, old, next string) Op {
	return func(m *Machine, _ int64) (Result, error) {
		present := &Image{state: m.next}
		if _, exists := present.Topic(topic); !exists {
			return Result{}, reject(kerr.UnknownTopicOrPartition, "The topic does not exist.")
		}
		switch value := present.Configs(ConfigResource{Type: TopicResource, Name: topic})[key]; value {
		case next:
			return Result{}, nil
		case old:
			return Result{Records: []logrecord.ClusterRecord{&logrecord.ConfigRecord{ResourceType: int8(TopicResource), ResourceName: topic, Name: key, Value: &next}}}, nil
		}
		return Result{}, reject(kerr.InvalidUpdateVersion, "The config %s has another value.", key)
	}
}

// RestoreRecords adds the SCRAM credentials, ACLs, quotas and configs that the cluster lacks, and raises
// the next producer ID. What the cluster has set itself stays. The records must differ from each other.
func RestoreRecords(records []logrecord.ClusterRecord) Op {
	return func(m *Machine, _ int64) (Result, error) {
		if len(records) > maxRecordsPerOp {
			return Result{}, errTooLarge
		}
		present := &Image{state: m.next}
		return Result{Records: slices.DeleteFunc(slices.Clone(records), func(r logrecord.ClusterRecord) bool { return !present.lacks(r) }), Splittable: true}, nil
	}
}

func (i *Image) lacks(r logrecord.ClusterRecord) bool {
	switch r := r.(type) {
	case *logrecord.UserScramCredentialRecord:
		return i.ScramCredential(r.Name, r.Mechanism) == nil
	case *logrecord.AccessControlEntryRecord:
		_, known := i.ACL(r.ID)
		return !known && !i.ACLIndex().Contains(ACLOf(r))
	case *logrecord.ClientQuotaRecord:
		quota, _ := btree.Get(i.security.quotas, quotaKey(r.Entity))
		return !r.Remove && (quota == nil || !hasKey(quota.Values, r.QuotaKey))
	case *logrecord.ConfigRecord:
		resource := ConfigResource{Type: ResourceType(r.ResourceType), Name: r.ResourceName}
		if _, exists := i.Topic(r.ResourceName); resource.Type == TopicResource && !exists {
			return false
		}
		return r.Value != nil && !hasKey(i.Configs(resource), r.Name)
	case *logrecord.ProducerIDsRecord:
		return r.NextProducerID > i.nextProducerID
	}
	return false
}

func hasKey[V any](m map[string]V, key string) bool {
	_, has := m[key]
	return has
}
