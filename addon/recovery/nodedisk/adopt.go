package nodedisk

// This file describes, as metadata records, the topics and partitions that only the data directories know.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"sluice/addon/bucket/backup"
	"sluice/addon/recovery/plan"
	"sluice/broker/api/autocreate"
	"sluice/broker/config"
	"sluice/protocol/ext/owntopic"
	"sluice/protocol/logrecord"
	"sluice/protocol/topicpartition"
	"sluice/protocol/uuid"
	"sluice/replication/metadata"
	"sluice/replication/partition"
	"sluice/replication/replica"
)

// epochMargin is far more leaders than a partition can have had since its last batch. Clients would ignore the
// metadata of an epoch that they have already seen.
const epochMargin = 1000

// An adoption collects the logs that the metadata lacks.
type adoption struct {
	plan.Adoption // set by records

	config  *config.Broker
	known   *metadata.Image
	brokers []metadata.BrokerID // that can take a replica, ascending
	logs    map[metadata.BrokerID]map[topicpartition.Key]replica.Copy
	topics  map[uuid.UUID]*foundTopic
	// stored and outdated supply configs. stored may be nil.
	stored   *backup.Survey
	outdated *metadata.Image
}

// foundTopic is a topic with at least one log that the metadata lacks.
type foundTopic struct {
	name       string
	id         uuid.UUID
	partitions int32 // one more than the highest index
	logs       int
}

func (s *Survey) newAdoption(known *metadata.Image, reports map[metadata.BrokerID]*Report) *adoption {
	a := &adoption{
		config: s.node.Config, known: known, outdated: new(metadata.Image),
		logs: map[metadata.BrokerID]map[topicpartition.Key]replica.Copy{}, topics: map[uuid.UUID]*foundTopic{},
	}
	for _, id := range slices.Sorted(maps.Keys(reports)) {
		a.logs[id] = byPartition(reports[id].Copies)
		if reports[id].Broker || len(reports[id].Copies) > 0 {
			a.brokers = append(a.brokers, id)
		}
	}
	return a
}

// add notes the unknown logs of some reports, and reports whether there are any.
func (a *adoption) add(reports map[metadata.BrokerID]*Report) bool {
	for _, r := range reports {
		for _, c := range r.Copies {
			if t, exists := a.known.TopicByID(c.TopicID); exists && int(c.Partition) < len(t.Partitions) {
				continue
			}
			if a.topics[c.TopicID] == nil {
				a.topics[c.TopicID] = &foundTopic{name: c.Topic, id: c.TopicID}
			}
			t := a.topics[c.TopicID]
			t.partitions = max(t.partitions, c.Partition+1)
			t.logs++
		}
	}
	return len(a.topics) > 0
}

// records returns the topics with partitions that have neither a leader nor an ISR. No client can write to
// them before an election has compared their logs with each other and with the bucket.
func (a *adoption) records() (records []logrecord.ClusterRecord) {
	// Of two topics with one name, the first wins: the one that the bucket knows, or else the one with more logs.
	topics := slices.SortedFunc(maps.Values(a.topics), func(x, y *foundTopic) int {
		return cmp.Or(cmp.Compare(x.name, y.name), a.rank(y)-a.rank(x), y.logs-x.logs, slices.Compare(x.id[:], y.id[:]))
	})
	for i, t := range topics {
		existing, exists := a.known.Topic(t.name)
		if exists && existing.ID != t.id || !exists && i > 0 && topics[i-1].name == t.name {
			a.Superseded = append(a.Superseded, t.name)
			continue
		}
		a.Topics++
		shape := a.shapeOf(t)
		first := int32(0)
		if exists {
			first = int32(len(existing.Partitions))
		} else {
			records = append(records, &logrecord.TopicRecord{Name: t.name, TopicID: t.id})
			records = append(records, configRecords(t.name, a.configsOf(t))...)
		}
		for index := first; index < shape.Partitions; index++ {
			records = append(records, a.partitionRecord(t, index, shape))
		}
	}
	return records
}

func (a *adoption) rank(t *foundTopic) int {
	if a.storedTopic(t) != nil {
		return 1
	}
	return 0
}

func (a *adoption) storedTopic(t *foundTopic) *backup.Topic {
	if a.stored == nil {
		return nil
	}
	for _, stored := range a.stored.Topics {
		if stored.ID == t.id {
			return &stored.Topic
		}
	}
	return nil
}

// shapeOf returns the partitions, replicas and leader epoch of a topic. The last partitions may have had
// their only logs on lost disks, and fewer partitions would send keys and groups to other ones.
func (a *adoption) shapeOf(t *foundTopic) backup.Topic {
	shape := backup.Topic{Partitions: t.partitions}
	if stored := a.storedTopic(t); stored != nil {
		shape = *stored
	} else if old, exists := a.outdated.TopicByID(t.id); exists {
		shape.Partitions = int32(len(old.Partitions))
		shape.Replicas = int16(len(old.Partitions[0].Replicas))
	} else if owntopic.Is(t.name) {
		template := autocreate.Template(t.name, a.config, len(a.brokers))
		shape.Partitions = template.NumPartitions
		shape.Replicas = min(template.ReplicationFactor, int16(len(a.brokers))) // a small cluster may have capped it
	}
	shape.Partitions = max(shape.Partitions, t.partitions)
	for index := range shape.Partitions {
		holders := a.holders(t, index)
		shape.Replicas = max(shape.Replicas, int16(len(holders)))
		for _, id := range holders {
			shape.LeaderEpoch = max(shape.LeaderEpoch, int32(a.logs[id][topicpartition.Key{TopicID: t.id, Index: index}].Last.LeaderEpoch))
		}
	}
	if int(shape.Replicas) > len(a.brokers) {
		a.Reduced = append(a.Reduced, t.name)
		shape.Replicas = int16(len(a.brokers))
	}
	return shape
}

// holders returns the brokers that have a log of a partition, the most complete first.
func (a *adoption) holders(t *foundTopic, index int32) (ids []metadata.BrokerID) {
	var positions []partition.Position
	key := topicpartition.Key{TopicID: t.id, Index: index}
	for _, id := range a.brokers {
		if c, held := a.logs[id][key]; held {
			ids = append(ids, id)
			positions = append(positions, c.Position())
		}
	}
	compare := partition.Completeness(positions)
	slices.SortStableFunc(ids, func(x, y metadata.BrokerID) int { return compare(a.logs[y][key].Position(), a.logs[x][key].Position()) })
	return ids
}

func (a *adoption) partitionRecord(t *foundTopic, index int32, shape backup.Topic) *logrecord.PartitionRecord {
	r := &logrecord.PartitionRecord{
		TopicID: t.id, PartitionID: index, Leader: int32(metadata.NoBroker), LeaderEpoch: shape.LeaderEpoch + epochMargin,
	}
	replicas := a.holders(t, index)
	if len(replicas) == 0 {
		a.Empty = append(a.Empty, fmt.Sprintf("%s-%d", t.name, index))
	}
	for i := range a.brokers {
		id := a.brokers[(i+int(index))%len(a.brokers)] // another one first for each partition
		if len(replicas) < int(shape.Replicas) && !slices.Contains(replicas, id) {
			replicas = append(replicas, id)
		}
	}
	for _, id := range replicas {
		r.Replicas = append(r.Replicas, int32(id))
		r.Directories = append(r.Directories, metadata.DirectoryUnassigned)
	}
	return r
}

// configsOf returns the best known configs of a topic.
func (a *adoption) configsOf(t *foundTopic) map[string]string {
	configs := map[string]string{}
	if owntopic.Is(t.name) {
		for _, c := range autocreate.Template(t.name, a.config, len(a.brokers)).Configs {
			configs[c.Name] = *c.Value
		}
		return configs
	}
	if stored := a.storedTopic(t); stored != nil {
		return stored.Configs
	}
	if _, exists := a.outdated.TopicByID(t.id); exists {
		maps.Copy(configs, a.outdated.Configs(metadata.ConfigResource{Type: metadata.TopicResource, Name: t.name}))
	}
	// The topic may have had a longer retention than any default, which would delete its records at once.
	configs["retention.ms"] = "-1"
	configs["retention.bytes"] = "-1"
	a.Unconfigured = append(a.Unconfigured, t.name)
	return configs
}

func configRecords(topic string, configs map[string]string) (records []logrecord.ClusterRecord) {
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		records = append(records, &logrecord.ConfigRecord{ResourceType: int8(kmsg.ConfigResourceTypeTopic), ResourceName: topic, Name: name, Value: new(configs[name])})
	}
	return records
}
